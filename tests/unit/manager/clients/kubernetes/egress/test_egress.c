#include "common/base/memory.h"
#include "common/packet/headers.h"
#include "manager/clients/kubernetes/core/egress/plan.h"
#include "tests/support/suite.h"

static struct egress_facts facts = { .config = { .node = "here", .class = KUBE_CLASS } };
static struct egress_plan plan;

static struct ip_prefix prefix(const char *text)
{
	struct ip_prefix p;
	ck_assert_int_eq(ip_prefix_parse(text, &p, NULL), 0);
	return p;
}

// Odd numbers are IPv6.
static struct ip_addr addr(int number)
{
	char text[32];
	snprintf(text, sizeof text, number % 2 ? "2001:db8::%d" : "192.0.2.%d", number);
	return prefix(text).addr;
}

static void make_plan(void)
{
	egress_plan_fini(&plan);
	ck_assert_int_eq(egress_plan_make(&facts, &plan), 0);
}

// The model has N objects of each kind, in two namespaces.
enum { N = 6, N_ADDRS = 4, FIRST_VIP = 100 };

static struct object {
	bool exists;
	bool counts; // a Service has the annotation; a slice names this node
	bool is_foreign; // a Service has another class
	bool is_unclear;
	bool is_in_force;
	int age;
	int addr;
	int service;
} model[EGRESS_KINDS][N];

static struct kube_meta meta_of(int i)
{
	return (struct kube_meta){ .namespace = { (char)('a' + i % 2) }, .name = { (char)('0' + i / 2) } };
}

static void put(enum egress_kind kind, int i, struct object o)
{
	struct kube_ingress ingress = { .addr = addr(FIRST_VIP + o.addr) };
	struct kube_endpoint endpoint = { .addr = addr(o.addr), .node = o.counts ? "here" : "there" };
	const struct kube_service service = { .meta = meta_of(i),
		                                  .created_ms = 1000 - o.age,
		                                  .is_load_balancer = true,
		                                  .class = o.is_foreign ? "other" : KUBE_CLASS,
		                                  .options = { .values[KUBE_OPTION_EGRESS] = o.counts,
		                                               .is_unclear[KUBE_OPTION_EGRESS] = o.is_unclear },
		                                  .n_ingress = 1,
		                                  .ingress = &ingress };
	const struct kube_slice slice = {
		.meta = meta_of(i), .service = { (char)('0' + o.service) }, .n_endpoints = 1, .endpoints = &endpoint
	};
	const struct egress_pod pod = { meta_of(i), 1000 - o.age, 1, { addr(o.addr) } };
	if (kind == EGRESS_SERVICES)
		ck_assert_int_eq(egress_facts_put_service(&facts, &service, o.is_in_force), 0);
	else
		ck_assert_int_eq(
			kind == EGRESS_SLICES ? egress_facts_put_slice(&facts, &slice) : egress_facts_put_pod(&facts, &pod), 0);
	model[kind][i] = o;
	model[kind][i].exists = true;
}

static const struct object *expected_service(int pod_addr)
{
	const struct object *pods = model[EGRESS_PODS];
	const struct object *best = NULL;
	int owner = -1;
	for (int i = 0; i < N; i++)
		if (pods[i].exists && pods[i].addr == pod_addr && (owner < 0 || pods[i].age < pods[owner].age))
			owner = i;
	for (int i = owner % 2; owner >= 0 && i < N; i += 2) {
		const struct object *slice = &model[EGRESS_SLICES][i];
		const struct object *s = &model[EGRESS_SERVICES][slice->service * 2 + i % 2];
		if (slice->exists && slice->counts && slice->addr == pod_addr && s->exists && s->counts && !s->is_foreign &&
		    s->addr % 2 == pod_addr % 2 && (best == NULL || s->age > best->age || (s->age == best->age && s < best)))
			best = s;
	}
	return best;
}

static void list_again(enum egress_kind kind, int missing, bool fails)
{
	egress_facts_begin_list(&facts, kind, NULL);
	for (int i = 0; i < N; i++)
		if (i != missing && model[kind][i].exists)
			put(kind, i, model[kind][i]);
	ck_assert(!facts.has_changed);
	if (!fails)
		egress_facts_end_list(&facts, kind, NULL);
	model[kind][missing].exists &= fails;
}

static int roll(int n)
{
	return (int)(random() % n);
}

static void change_something(void)
{
	const enum egress_kind kind = (enum egress_kind[]){ EGRESS_SERVICES, EGRESS_SLICES, EGRESS_PODS }[roll(3)];
	const int i = roll(N);
	const struct kube_meta meta = meta_of(i);
	if (roll(10) == 0) {
		egress_facts_remove(&facts, kind, &meta);
		model[kind][i].exists = false;
	} else if (roll(10) == 0) {
		list_again(kind, i, roll(2));
	} else {
		put(kind, i,
		    (struct object){ .counts = roll(6) > 0,
		                     .is_foreign = roll(8) == 0,
		                     .age = kind == EGRESS_PODS ? roll(3) * N + i : roll(3),
		                     .addr = roll(N_ADDRS),
		                     .service = roll(N / 2) });
	}
}

START_TEST(the_plan_follows_a_naive_model)
{
	uint32_t n_contested = 0;
	srandom(test_seed());
	for (int step = 0; step < 40000; step++) {
		change_something();
		if (facts.has_changed)
			make_plan();
		facts.has_changed = false;
		n_contested += plan.n_contested;
		uint32_t n = 0;
		for (int i = 0; i < N_ADDRS; i++) {
			const int pod = (int[]){ 0, 2, 1, 3 }[i]; // in the order of addresses
			const struct object *service = expected_service(pod);
			if (service == NULL)
				continue;
			const struct egress_rule rule = { addr(pod), addr(FIRST_VIP + service->addr) };
			ck_assert_uint_lt(n, plan.n_rules);
			ck_assert_mem_eq(&plan.rules[n++], &rule, sizeof rule);
		}
		ck_assert_uint_eq(n, plan.n_rules);
	}
	ck_assert_uint_gt(n_contested, 0);
}
END_TEST

static uint32_t count_rules_with(struct object service)
{
	put(EGRESS_PODS, 0, (struct object){ 0 });
	put(EGRESS_SLICES, 0, (struct object){ .counts = true });
	put(EGRESS_SERVICES, 0, service);
	make_plan();
	return plan.n_rules;
}

START_TEST(an_unclear_annotation_keeps_what_is_in_force)
{
	ck_assert_uint_eq(count_rules_with((struct object){ .is_unclear = true }), 0);
	ck_assert_uint_eq(count_rules_with((struct object){ .counts = true }), 1);
	ck_assert_uint_eq(count_rules_with((struct object){ .is_unclear = true }), 1);
	ck_assert_uint_eq(count_rules_with((struct object){ .is_unclear = true, .age = 1 }), 0);
	ck_assert_uint_eq(count_rules_with((struct object){ .is_unclear = true, .age = 2, .is_in_force = true }), 1);
}
END_TEST

START_TEST(the_cluster_is_exempt_and_the_node_is_never_translated)
{
	const struct ip_prefix configured[] = { prefix("10.1.0.0/16"), prefix("::/0"), prefix("10.0.0.0/8") };
	const struct ip_prefix expected[] = { configured[2], prefix("192.0.2.50"), prefix("192.0.2.100"),
		                                  prefix("198.18.0.0/24"), configured[1] };
	struct ip_addr addresses[] = { addr(50), addr(51) };
	const struct kube_node node = {
		.meta.name = "here", .n_addresses = 2, .addresses = addresses, .n_pod_cidrs = 1, .pod_cidrs = { expected[3] }
	};
	facts.config.exempt = configured;
	facts.config.n_exempt = 3;
	ck_assert_int_eq(egress_facts_put_node(&facts, &node), 0);
	ck_assert_uint_eq(count_rules_with((struct object){ .counts = true }), 1);
	ck_assert_uint_eq(plan.n_exempt, 5);
	ck_assert_mem_eq(plan.exempt, expected, sizeof expected);
	for (int i = 0; i < 3; i++) {
		memory_fail_after(i);
		ck_assert_int_eq(egress_plan_make(&facts, &plan), ERR_NO_MEMORY);
	}
	addresses[0] = addr(0);
	ck_assert_int_eq(egress_facts_put_node(&facts, &node), 0);
	make_plan();
	ck_assert_uint_eq(plan.n_rules + plan.n_exempt, 0);
}
END_TEST

START_TEST(the_list_of_one_namespace_removes_only_its_own_pods)
{
	const char *namespaces[] = { "blog", "shop" };
	for (int i = 0; i < 2; i++) {
		struct egress_pod pod = { .meta.name = "web", .n_addrs = 1, .addrs = { ip_addr_from_v4(10) } };
		(void)text_copy(pod.meta.namespace, NAME_BYTES, namespaces[i]);
		ck_assert_int_eq(egress_facts_put_pod(&facts, &pod), 0);
		egress_facts_begin_list(&facts, EGRESS_PODS, namespaces[i]);
	}
	egress_facts_end_list(&facts, EGRESS_PODS, "shop");
	ck_assert_ptr_null(egress_facts_lookup(&facts, EGRESS_PODS, "shop", "web"));
	ck_assert_ptr_nonnull(egress_facts_lookup(&facts, EGRESS_PODS, "blog", "web"));
}
END_TEST

START_TEST(udp_ports_are_closed_while_no_pod_serves_them_here)
{
	struct kube_ingress ingress[] = { { .addr = addr(FIRST_VIP) }, { .addr = addr(FIRST_VIP + 1) } };
	struct kube_port ports[] = { { "a", IP_PROTO_TCP, 80, 30080 },
		                         { "b", IP_PROTO_UDP, 53, 30053 },
		                         { "c", IP_PROTO_UDP, 514, 0 } };
	const struct egress_closed_port closed[] = { { .port = 30053 },
		                                         { ingress[0].addr, 53 },
		                                         { ingress[1].addr, 53 },
		                                         { ingress[0].addr, 514 },
		                                         { ingress[1].addr, 514 } };
	struct kube_service service = {
		.meta = meta_of(0), .is_load_balancer = true, .n_ingress = 2, .ingress = ingress, .n_ports = 3, .ports = ports
	};
	struct kube_endpoint pod = { .addr = addr(2), .node = "here", .is_serving = true, .is_terminating = true };
	struct kube_slice slice = { .meta = meta_of(1), .service = "0", .n_endpoints = 1, .endpoints = &pod };
	ck_assert_int_eq(egress_facts_put_slice(&facts, &slice), 0); // of another namespace
	slice.meta = meta_of(0);
	for (int i = 0; i < 500; i++) {
		const bool is_ours = roll(4) != 0;
		const bool is_here = roll(4) != 0;
		service.class = is_ours ? KUBE_CLASS : "other";
		service.is_local = roll(4) != 0;
		ingress[0].is_proxy = roll(4) == 0;
		const uint32_t n_closed = ingress[0].is_proxy ? 1 : 5;
		pod.node = is_here ? "here" : "there";
		pod.is_serving = roll(2) != 0;
		ck_assert(egress_facts_put_service(&facts, &service, false) == 0 &&
		          egress_facts_put_slice(&facts, &slice) == 0);
		if (facts.has_changed)
			make_plan();
		facts.has_changed = false;
		ck_assert_uint_eq(plan.n_closed, is_ours && service.is_local && !(is_here && pod.is_serving) ? n_closed : 0);
		ck_assert(memcmp(plan.closed, closed, plan.n_closed * sizeof *closed) == 0);
		ck_assert(egress_plan_equal(&plan, &(struct egress_plan){ 0 }) == (plan.n_closed == 0));
	}
}
END_TEST

START_TEST(a_service_without_a_class_counts_once_the_controller_serves_it)
{
	struct kube_ingress ingress = { .addr = addr(FIRST_VIP) };
	struct kube_service service = { .meta = meta_of(0),
		                            .is_load_balancer = true,
		                            .options.values[KUBE_OPTION_EGRESS] = 1,
		                            .n_ingress = 1,
		                            .ingress = &ingress };
	for (int is_served = 0; is_served <= 1; is_served++) {
		service.has_finalizer = is_served;
		ck_assert_int_eq(egress_facts_put_service(&facts, &service, false), 0);
		ck_assert_int_eq(facts.lists[EGRESS_SERVICES].items[0]->has_egress, is_served);
	}
}
END_TEST

START_TEST(a_port_is_redirected_while_only_its_target_has_a_listener)
{
	struct ip_addr own[] = { addr(2), addr(3) };
	const struct kube_node node = { .meta.name = "here", .n_addresses = 2, .addresses = own };
	const struct egress_redirects configured = { 1, { { .port = 179, .target = 7409 } } };
	struct listener sockets[] = { { own[0], 179, IP_PROTO_UDP },
		                          { own[0], 7409, IP_PROTO_TCP },
		                          { .port = 7409, .protocol = IP_PROTO_TCP },
		                          { ip_addr_from_v4(0), 179, IP_PROTO_TCP },
		                          { own[1], 179, IP_PROTO_TCP } };
	const uint32_t n_expected[] = { 0, 0, 1, 2, 1, 0 };
	ck_assert_int_eq(egress_facts_put_node(&facts, &node), 0);
	for (uint32_t n = 0; n < sizeof n_expected / sizeof *n_expected; n++)
		ck_assert_uint_eq(egress_redirects_choose(&facts, &configured, &(struct listeners){ n, sockets }).n,
		                  n_expected[n]);
}
END_TEST

SUITE_MAIN("kubernetes-egress", a_port_is_redirected_while_only_its_target_has_a_listener,
           a_service_without_a_class_counts_once_the_controller_serves_it,
           udp_ports_are_closed_while_no_pod_serves_them_here, the_plan_follows_a_naive_model,
           an_unclear_annotation_keeps_what_is_in_force, the_cluster_is_exempt_and_the_node_is_never_translated,
           the_list_of_one_namespace_removes_only_its_own_pods)
