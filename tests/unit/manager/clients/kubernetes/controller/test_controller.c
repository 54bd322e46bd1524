// The parts of the controller that need no server: its configuration, its patches, and its reading of the muxes' answers.
#include "common/model/conditions/conditions.h"
#include "tests/support/suite.h"

#include <string.h>

#include "manager/clients/kubernetes/controller/served_check.h"
#include "manager/clients/kubernetes/controller/service_json.h"

#define SITE "'managers': ['10.0.0.11:7400'], 'cluster': 'prod'"

// An object's members, with ' for ".
static json_t *json_of(const char *members)
{
	char text[1024];
	ck_assert(text_format(text, sizeof text, "{%s}", members));
	for (char *quote; (quote = strchr(text, '\'')) != NULL;)
		*quote = '"';
	json_t *object = json_loads(text, 0, NULL);
	ck_assert_ptr_nonnull(object);
	return object;
}

static struct ip_addr addr_of(uint8_t last)
{
	struct ip_addr addr;
	ck_assert_int_eq(ip_addr_parse("203.0.113.0", &addr, NULL), 0);
	addr.bytes[15] = last;
	return addr;
}

// ---- configuration ----

static struct kube_config config;

static const char *read_config(const char *members)
{
	static struct error err;
	json_t *root = json_of(members);
	const int code = kube_config_read(root, &config, &err);
	json_decref(root);
	return code == 0 ? "" : err.text;
}

START_TEST(the_configuration_names_as_many_pools_as_a_site_can_have)
{
	struct error err;
	char name[NAME_BYTES];
	json_t *root = json_of(SITE ", 'pools': {}");
	for (int i = 1; i <= LIMIT_POOLS + 1; i++) {
		(void)text_format(name, sizeof name, "p%d", i);
		json_object_set_new(json_object_get(root, "pools"), name, json_object());
		if (i >= LIMIT_POOLS)
			ck_assert_int_eq(kube_config_read(root, &config, &err), i == LIMIT_POOLS ? 0 : ERR_INVALID);
	}
	json_decref(root);
}
END_TEST

START_TEST(the_cluster_names_the_tenant_and_the_owner)
{
	ck_assert_str_eq(read_config(SITE ", 'tenant': null"), "");
	ck_assert_str_eq(config.mapping.tenant, "prod");
	ck_assert_str_eq(config.mapping.owner, "kubernetes/prod");
	ck_assert_str_eq(config.class, "ananta.io/load-balancer");
	ck_assert(!config.is_default_class && !config.is_rebuilt && config.listen.port == 0);
	ck_assert_str_eq(read_config(SITE ", 'tenant': 'shop', 'listen': ':65535', 'lease': {'duration_s': 3600}"), "");
	ck_assert_str_eq(config.mapping.tenant, "shop");
	ck_assert(config.listen.is_everywhere && config.listen.port == 65535 && config.lease_s == 3600);
	ck_assert_str_eq(read_config(SITE ", 'class': 'a,b/c', 'pool_namespaces': {'p': ['a', 'b-*'], 'q': ['a']}"), "");
	ck_assert(config.mapping.pools.n_patterns == 3 && strcmp(config.mapping.pools.patterns[1], "b-*") == 0);
}
END_TEST

START_TEST(a_bad_field_is_named)
{
	static const char *const rows[][2] = {
		{ "", "managers: " },
		{ "'managers': ['10.0.0.11:7400']", "cluster: " },
		{ "'managers': ['mgr1'], 'cluster': 'prod'", "managers: " },
		{ "'join': '/j', 'pool': 'public'", "pool: comes from the Secret" },
		{ "'jion': '/j'", "either this or \"join\"" },
		{ SITE ", 'tenant': 'a/b'", "tenant: must be" },
		{ SITE ", 'class': ''", "class: must not be empty" },
		{ SITE ", 'class': 'a,,b'", "class: " },
		{ SITE ", 'pools': {'p': {'autoAssign': true}}", "pools.p.autoAssign: unknown" },
		{ SITE ", 'pools': {'p': {'priority': -1}}", "pools.p.priority: must" },
		{ SITE ", 'pools': {'p': {'service_selectors': [{'a': 'b'}]}}", "pools.p.service_selectors[0].a: unknown" },
		{ SITE ", 'pools': {'p q': {}}", "pools: p q: must" },
		{ SITE ", 'pool_namespaces': ['a']", "pool_namespaces: must be" },
		{ SITE ", 'pool_namespaces': {'p': []}", "pool_namespaces: p: must be" },
		{ SITE ", 'pool_namespaces': {'p': 'shop'}", "pool_namespaces: p: must be" },
		{ SITE ", 'pool_namespaces': {'p': ['Shop']}", "pool_namespaces: p: must list namespaces" },
		{ SITE ", 'context': 'c'", "context: needs \"kubeconfig\"" },
		{ SITE ", 'namespace': 'a/../b'", "namespace: must consist" },
		{ SITE ", 'lease': {'name': 'a-'}", "lease.name: must consist" },
		{ SITE ", 'lease': {'duration_s': 3601}", "lease.duration_s: must be 1 to 3600" },
		{ SITE ", 'listen': ':0'", "listen: must be ADDRESS:PORT" },
		{ SITE ", 'listen': ':65536'", "listen: must be ADDRESS:PORT" },
		{ SITE ", 'max_nodes': 0", "max_nodes: must be 1 to" },
		{ SITE ", 'node_selector': 'a=b&watch=1'", "node_selector: must be labels" },
		{ SITE ", 'node_selector': 'a=b, c=d'", "node_selector: must be labels" },
		{ SITE ", 'defaultclass': true", "default_class" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_msg(strstr(read_config(rows[i][0]), rows[i][1]) != NULL, "%s: %s", rows[i][0],
		              read_config(rows[i][0]));
}
END_TEST

// ---- patches ----

static void check_patch(const struct kube_write *w, const char *members)
{
	json_t *patch = service_json_patch(w, 1000);
	json_t *want = json_of(members);
	ck_assert_msg(json_equal(patch, want), "%s", json_dumps(patch, 0));
	json_decref(patch);
	json_decref(want);
}

#define META "'metadata': {'uid': 'u', 'resourceVersion': '7'"
#define CONDITION "'conditions': [{'type': 'ananta.io/Ready', 'reason': 'R', 'message': 'm', "

START_TEST(a_patch_is_conditional_and_names_only_what_is_ours)
{
	struct kube_service s = { .meta = { .uid = "u", .version = "7" },
		                      .condition = { .is_present = true, .since = "then" } };
	struct kube_write w = {
		.service = &s, .has_finalizer = true, .has_condition = true, .reason = "R", .message = "m"
	};
	check_patch(&w, META ", 'finalizers': ['ananta.io/load-balancer']}, 'status': {'loadBalancer': {}, " CONDITION
	                     "'status': 'False', 'lastTransitionTime': 'then'}]}");
	s.has_finalizer = w.is_ready = w.sets_ingress = w.is_proxy = true;
	w.addrs[w.n_addrs++] = addr_of(1);
	check_patch(&w,
	            META "}, 'status': {'loadBalancer': {'ingress': [{'ip': '203.0.113.1', 'ipMode': 'Proxy'}]}, " CONDITION
	                 "'status': 'True', 'lastTransitionTime': '1970-01-01T00:00:01.000Z'}]}");
	check_patch(&(struct kube_write){ .service = &s },
	            META ", '$deleteFromPrimitiveList/finalizers': ['ananta.io/load-balancer']}, 'status': "
	                 "{'loadBalancer': {}, 'conditions': [{'type': 'ananta.io/Ready', '$patch': 'delete'}]}");
}
END_TEST

// ---- muxes ----

// One letter for each of four VIPs: y is served, n is not, and ? needs an answer of its own.
static const char *judge(const struct node_status *first, const struct node_status *second)
{
	static char verdicts[5];
	static struct kube_check check;
	struct served_check c = { .check = &check };
	check = (struct kube_check){ .version = 5, .n_vips = 4 };
	for (uint8_t i = 0; i < 4; i++)
		check.vips[i].vip = addr_of(i);
	served_check_on_mux(&c, first);
	served_check_on_mux(&c, second);
	for (int i = 0; i < 4; i++)
		verdicts[i] = "?ny"[check.vips[i].is_served ? 2 : !c.is_possible[i]];
	return verdicts;
}

START_TEST(one_mux_that_is_up_to_date_and_announces_is_enough)
{
	const struct node_status down = { .state = "down" };
	struct ip_addr held[] = { addr_of(0), addr_of(2) };
	struct vip_run runs[] = { { addr_of(1), addr_of(1), .is_on_segment = false },
		                      { addr_of(2), addr_of(2), .is_on_segment = true } };
	const struct node_status drained = { .state = "drained", .version = 5 };
	const struct node_status unable = { .state = "announcing",
		                                .version = 6,
		                                .announce = { .n_unannounced = 2, .unannounced = runs } };
	struct node_status mux = { .state = "announcing", .version = 5, .announce = { .n_held = 2, .held = held } };
	ck_assert_str_eq(judge(&down, &drained), "nnnn");
	ck_assert_str_eq(judge(&unable, &drained), "?nn?");
	ck_assert_str_eq(judge(&mux, &unable), "y?y?");
	ck_assert_str_eq(judge(&unable, &mux), "y?y?");
	mux.version = 4;
	ck_assert_str_eq(judge(&mux, &drained), "nnnn");
}
END_TEST

START_TEST(a_vip_gets_the_verdict_of_status)
{
	struct ip_addr vips[] = { addr_of(0), addr_of(1), addr_of(2) };
	struct unreached_vip unreached = { .vip = vips[1], .n_dips = 2, .n_unreached = 2 };
	struct node_status mux = {
		.role = ROLE_MUX,
		.state = "announcing",
		.announce = { .routing = ROUTING_BGP,
		              .n_unreached = 1,
		              .unreached = &unreached,
		              .n_undelivered = 1,
		              .undelivered = &vips[2] },
	};
	const struct served_check c = { .muxes = { 1, &mux } };
	ck_assert_ptr_null(served_check_find_fault(&c, &vips[0]));
	ck_assert_ptr_eq(served_check_find_fault(&c, &vips[1]), &fault_rows[FAULT_DIPS_UNREACHED]);
	ck_assert_ptr_eq(served_check_find_fault(&c, &vips[2]), &fault_rows[FAULT_VIP_UNDELIVERED]);
}
END_TEST

SUITE_MAIN("Kubernetes controller", a_vip_gets_the_verdict_of_status, the_cluster_names_the_tenant_and_the_owner,
           the_configuration_names_as_many_pools_as_a_site_can_have, a_bad_field_is_named,
           a_patch_is_conditional_and_names_only_what_is_ours, one_mux_that_is_up_to_date_and_announces_is_enough)
