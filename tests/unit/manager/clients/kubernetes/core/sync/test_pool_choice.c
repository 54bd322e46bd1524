// The pool of a Service that requests none, and the labels that its VIP gets there.
#include "manager/clients/kubernetes/decode/pool_policy.h"
#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"

#define AUTO "'auto_assign':true"
#define GOLD "[{'matchLabels':{'tier':'gold'}}]"
#define ASSERT_POOLS(v, names)                                                                    \
	do {                                                                                          \
		const struct service *v_ = (v);                                                           \
		ck_assert_msg(strcmp(pools_of(v_), names) == 0, "\"%s\": %s", pools_of(v_), v_->message); \
	} while (0)
#define ASSERT_SAYS(v, words) ck_assert_msg(strstr((v)->message, words) != NULL, "%s", (v)->message)

static struct label gold[] = { { "ananta.io/cluster-uid", "x" }, { "app", "web" }, { "tier", "gold" } };
static const struct kube_labels golden = { 3, gold };

// Restarts the controller with these members of its configuration, written with ' in place of ".
static void configure(const char *members)
{
	char text[1024];
	struct json_reader r;
	struct error err = { 0 };
	ck_assert(text_format(text, sizeof text, "{%s}", members));
	for (char *c; (c = strchr(text, '\'')) != NULL;)
		*c = '"';
	json_t *root = json_loads(text, 0, NULL);
	json_reader_init(&r, root, "", &err);
	kube_pool_policies_fini(&world.mapping.pools);
	kube_pool_policies_read(&r, &world.mapping.pools);
	ck_assert_msg(json_reader_finish(&r) == 0, "%s", err.text);
	json_decref(root);
	world_restart();
	world_run(0);
}

// The default pool "public" and the pools "a" and "b" have one IPv4 address each.
static void begin(const char *members)
{
	world_begin(POD_NODES);
	managers_set_pool("public", "198.18.0.1", "prod");
	managers_set_pool("a", "198.18.1.1", "prod");
	managers_set_pool("b", "198.18.2.1", "prod");
	managers_set_pool("six", "2001:db8:6::1-2001:db8:6::9", "prod");
	configure(members);
}

static const struct vip_config *vip_at(const struct service *v, uint32_t i)
{
	return store_lookup_vip(managers_store(), &v->ingress[i].addr);
}

static const char *pools_of(const struct service *v)
{
	static char text[2 * NAME_BYTES];
	assert_leads_to_pods(v);
	if (v->object.n_ingress < 2)
		return v->object.n_ingress == 1 ? vip_at(v, 0)->pool : "";
	(void)text_format(text, sizeof text, "%s %s", vip_at(v, 0)->pool, vip_at(v, 1)->pool);
	return text;
}

enum trait { PLAIN = 0, SIX = 1, REQUIRES = 2, PREFERS = 4, IS_GOLD = 8, MAY_SHARE = 16 };

static struct service *draft(unsigned traits, const char *pool)
{
	struct service *v = api_draft(api.n_services);
	struct kube_service *s = &v->object;
	s->families[0] = traits & SIX ? KUBE_IPV6 : KUBE_IPV4;
	s->families[1] = 1 - s->families[0];
	s->n_families = traits & (REQUIRES | PREFERS) ? 2 : 1;
	s->prefers_dual_stack = traits & PREFERS;
	s->options.is_share_optional = traits & MAY_SHARE;
	if (traits & IS_GOLD)
		s->labels = golden;
	(void)text_copy(s->options.share, KUBE_SHARE_BYTES, traits & MAY_SHARE ? "key" : "");
	(void)text_copy(s->options.pool, NAME_BYTES, pool);
	return v;
}

static struct service *add_in(unsigned traits, const char *pool)
{
	struct service *v = draft(traits, pool);
	world_save(v);
	return v;
}

static struct service *add(unsigned traits)
{
	return add_in(traits, "");
}

static void assert_at_rest(void)
{
	world_restart();
	world_run(2 * RELIST_S);
	ck_assert_uint_eq(world.counts.writes + kube_sync_stats(world.sync).vips_applied, 0);
}

// ---- spilling over ----

START_TEST(a_service_spills_over_only_with_consent_and_names_the_value)
{
	begin("");
	struct service *first = add(PLAIN);
	const struct service *second = add(PLAIN);
	ASSERT_SERVED(second, "", "Refused");
	ASSERT_SAYS(second, "pools.a.autoAssign=true");
	add_in(PLAIN, "a");
	world_run(RELIST_S);
	ASSERT_SAYS(second, "pools.b.autoAssign=true");
	configure("'pools':{'b':{" AUTO "},'other':{" AUTO "}}");
	ASSERT_SERVED(second, "198.18.2.1", "Ready");
	ck_assert_uint_eq(kube_sync_stats(world.sync).spills, 1);
	const struct service *named = add_in(PLAIN, "b");
	ASSERT_POOLS(named, "");
	ASSERT_SAYS(named, "ananta.io/pool: other");
	api_delete(first);
	world_run(RELIST_S);
	ASSERT_POOLS(second, "b");
	ASSERT_POOLS(add(PLAIN), "public"); // its address is resting
	world_run(RELIST_S);
	assert_at_rest();
	world_end();
}
END_TEST

START_TEST(a_waiting_service_gets_an_address_that_is_freed_in_any_of_its_pools)
{
	begin("'pools':{'a':{" AUTO "},'b':{" AUTO "}}");
	add(PLAIN);
	struct service *middle = add(PLAIN);
	add(PLAIN);
	add_in(PLAIN, "b");
	const struct service *waiting = add(PLAIN);
	ASSERT_SERVED(waiting, "", "Refused");
	api_delete(middle);
	world_run(0);
	ASSERT_POOLS(waiting, "a");
	world_end();
}
END_TEST

START_TEST(many_services_fill_the_pools_in_order_and_in_batches)
{
	begin("'pools':{'a':{" AUTO "},'other':{" AUTO "}}");
	for (uint32_t i = 0; i < 300; i++)
		api_save(draft(PLAIN, ""));
	world_run(0);
	ASSERT_VIPS(300);
	ck_assert(managers_vip("198.18.0.1") != NULL && managers_vip("198.18.1.1") != NULL &&
	          managers_vip("198.18.2.1") == NULL);
	ck_assert_uint_lt(world.counts.commands, 40);
	assert_at_rest();
	world_end();
}
END_TEST

static void interrupt_request(uint32_t number, enum fate fate, bool restarts)
{
	begin("'pools':{'a':{" AUTO "},'b':{" AUTO "}}");
	for (uint32_t i = 0; i < 4; i++)
		api_save(draft(PLAIN, ""));
	world_deliver();
	for (uint32_t i = 0; i <= number && world_take() && world.request != NULL; i++)
		world_end_request(i == number ? fate : FATE_DONE);
	if (restarts)
		world_restart();
	world_run(1);
	world_land_late();
	world_run(RELIST_S);
	uint32_t n_ready = 0;
	for (uint32_t i = 0; i < 4; i++)
		n_ready += pools_of(&api.services[i])[0] != '\0';
	ck_assert_uint_eq(n_ready, 3);
	ASSERT_VIPS(3);
	world_end();
}

START_TEST(a_failure_or_restart_at_any_request_wastes_no_address)
{
	for (uint32_t i = 0; i < 20 * 8; i++)
		interrupt_request(i / 8, i % 4, i % 8 >= 4);
}
END_TEST

START_TEST(a_spilled_address_is_shared_and_comes_back_after_an_uninstallation)
{
	begin("'pools':{'a':{" AUTO "},'b':{" AUTO "}}");
	struct service *returning = draft(PLAIN, "");
	returning->object.last_addrs[KUBE_IPV4] = addr_of("198.18.2.1");
	world_save(returning);
	ASSERT_POOLS(returning, "b");
	add(PLAIN);
	world.has_no_mux = true;
	const struct service *first = add(MAY_SHARE);
	const struct service *named = add_in(MAY_SHARE, "public");
	world.has_no_mux = false;
	world_run(5);
	ASSERT_POOLS(first, "a");
	ASSERT_POOLS(named, "");
	ASSERT_POOLS(add(MAY_SHARE), "a");
	world_end();
}
END_TEST

// ---- priorities and selectors ----

START_TEST(pools_go_by_priority_then_limited_ones_then_open_ones)
{
	static const char *const order[] = { "b", "a", "z", "public", "other" };
	begin("'pool_namespaces':{'a':['shop'],'z':['sh*']},'pools':{'a':{" AUTO ",'priority':20},'b':{" AUTO
	      ",'priority':10},"
	      "'z':{" AUTO "},'other':{" AUTO "},'public':{" AUTO "},'missing':{" AUTO ",'priority':1}}");
	managers_set_pool("z", "198.18.3.1", "prod");
	world_run(RELIST_S);
	for (size_t i = 0; i < sizeof order / sizeof *order; i++)
		ASSERT_POOLS(add(PLAIN), order[i]);
	world_end();
}
END_TEST

START_TEST(a_selected_service_has_its_own_pool_and_keeps_it_without_the_label)
{
	begin("'pools':{'a':{'service_selectors':" GOLD "},'b':{'priority':1}}");
	const struct service *barred = add_in(PLAIN, "a");
	ASSERT_SERVED(barred, "", "PoolNotAllowed");
	struct service *v = add(IS_GOLD);
	ASSERT_POOLS(add(IS_GOLD), ""); // the default pool has not consented either
	ASSERT_POOLS(add(PLAIN), "public");
	v->object.labels.n = 0;
	world_save(v);
	ASSERT_SERVED(v, "198.18.1.1", "Ready");
	world_end();
}
END_TEST

START_TEST(a_service_waits_for_its_namespace_and_follows_its_labels)
{
	begin("'pools':{'other':{'namespace_selectors':" GOLD "},'a':{'priority':1,'namespace_selectors':" GOLD
	      ",'service_selectors':" GOLD "}}");
	const struct service *first = add(PLAIN);
	ASSERT_SERVED(first, "", "NoAddress");
	api_save_namespace(&(struct kube_labels){ 0 });
	world_run(0);
	const struct service *second = add(PLAIN);
	ASSERT_POOLS(second, "");
	api_save_namespace(&golden);
	world_run(0);
	ASSERT_POOLS(first, "public");
	ASSERT_POOLS(second, "other");
	ASSERT_POOLS(add(IS_GOLD), "a");
	world_relist(KUBE_SOURCE_NAMESPACES); // without it
	world_run(0);
	ASSERT_SERVED(second, "198.19.0.1", "Ready");
	world_end();
}
END_TEST

START_TEST(a_pool_that_refuses_automatic_assignment_serves_only_requests)
{
	begin("'pool_namespaces':{'a':['shop']},'pools':{'a':{'auto_assign':false},'public':{'auto_assign':false},'six':{'"
	      "auto_assign':false}}");
	const struct service *six = add(SIX);
	ASSERT_SERVED(six, "", "NoAddress");
	ASSERT_SAYS(six, "pools.six.autoAssign=true");
	ASSERT_POOLS(add(PLAIN), "");
	ASSERT_POOLS(add(PREFERS), "");
	ASSERT_POOLS(add_in(PLAIN, "public"), "public");
	struct service *migrated = draft(PLAIN, "");
	migrated->ingress[migrated->object.n_ingress++].addr = addr_of("198.18.1.1");
	world_save(migrated);
	ASSERT_SERVED(migrated, "198.18.1.1", "Ready");
	world_end();
}
END_TEST

// ---- families ----

START_TEST(a_new_service_finds_its_family_but_a_published_one_needs_consent)
{
	begin("'pools':{'six':{'auto_assign':false}}");
	managers_set_pool("public", "198.18.0.1-198.18.0.4", "prod");
	const struct service *requiring = add(REQUIRES);
	const struct service *preferring = add(PREFERS | SIX);
	configure("");
	ASSERT_POOLS(requiring, "public");
	ASSERT_SAYS(requiring, "pools.six.autoAssign=true");
	ASSERT_POOLS(add(SIX), "six");
	ASSERT_POOLS(add_in(SIX, "public"), "");
	ASSERT_POOLS(add(REQUIRES), "public six");
	ASSERT_POOLS(add(PREFERS), "public");
	ASSERT_POOLS(add(REQUIRES), "");
	configure("'pools':{'six':{" AUTO "}}");
	ASSERT_POOLS(requiring, "public six");
	ASSERT_SERVED(preferring, "198.18.0.2", "Ready");
	ASSERT_POOLS(preferring, "public");
	world_end();
}
END_TEST

START_TEST(dual_stack_prefers_one_pool_with_both_families_and_then_the_primary_family)
{
	begin("'pools':{'public':{" AUTO "},'six':{" AUTO "},'other':{" AUTO "},'x':{" AUTO "},'y':{" AUTO "}}");
	const struct service *six = add(PREFERS | SIX);
	const struct service *four = add(PREFERS);
	managers_set_pool("x", "198.18.4.1,2001:db8:7::1-2001:db8:7::9", "prod");
	managers_set_pool("y", "198.18.5.1,2001:db8:8::1-2001:db8:8::9", "prod");
	world_run(RELIST_S);
	ASSERT_POOLS(six, "six");
	ASSERT_POOLS(four, "public");
	ASSERT_POOLS(add(PREFERS), "x x");
	ASSERT_POOLS(add(REQUIRES), "y y");
	ASSERT_POOLS(add(PREFERS), "other");
	ASSERT_POOLS(add(REQUIRES), "other six");
	managers_set_pool("public", "198.18.0.1,2001:db8:5::1", "prod");
	world_run(RELIST_S);
	ASSERT_POOLS(four, "public public");
	ASSERT_SERVED(four, "198.18.0.1", "Ready");
	assert_at_rest();
	world_end();
}
END_TEST

START_TEST(the_defaults_of_a_namespace_and_the_cluster_complete_each_other)
{
	begin("'pool_namespaces':{'six':['shop']}");
	ASSERT_POOLS(add(PREFERS), "public six");
	world_end();
}
END_TEST

// ---- labels ----

static bool has_label(const struct vip_config *vip, const char *key)
{
	return labels_lookup(vip->labels, vip->n_labels, key) != NULL;
}

static void advertise(const char *pool, const char *selector)
{
	managers_advertise(pool, selector);
	world_run(RELIST_S);
}

START_TEST(a_vip_has_just_the_labels_that_its_pool_selects_by)
{
	begin("");
	advertise("public", "tier notin (gold,tin),!zone,ananta.io/cluster-uid");
	advertise("a", "app");
	struct service *v = draft(IS_GOLD, "");
	api_save(v);
	world_run_until_command();
	const struct vip_config *first = world.request->changes.items[0].vip;
	ck_assert(first->n_labels == 2 && has_label(first, "tier") && strcmp(first->labels[0].value, "first") == 0);
	advertise("public", "app,tier");
	ck_assert_uint_eq(vip_at(v, 0)->n_labels, 3);
	(void)text_copy(v->object.options.pool, NAME_BYTES, "a");
	api_save(v);
	world_run_until_command();
	const struct vip_config *moved = world.request->changes.items[1].vip;
	ck_assert(moved->n_labels == 2 && has_label(moved, "app"));
	world_run(0);
	v->object.labels.n = 0;
	world_save(v);
	ck_assert_uint_eq(vip_at(v, 0)->n_labels, 1);

	managers_set_pool("new", "198.18.9.1", "prod");
	v = add_in(IS_GOLD, "new");
	ck_assert(has_label(vip_at(v, 0), "tier"));
	world_run(RELIST_S);
	ck_assert_uint_eq(vip_at(v, 0)->n_labels, 1);
	managers_set_pool("new", "198.18.9.1", "another");
	assert_at_rest();
	world_end();
}
END_TEST

START_TEST(a_shared_address_is_announced_otherwise_only_if_all_its_services_agree)
{
	begin("");
	advertise("public", "tier=gold");
	struct service *older = add(MAY_SHARE);
	struct service *younger = add(MAY_SHARE);
	older->object.labels = golden;
	world_save(older);
	ASSERT_SERVED(older, "198.18.0.1", "SharingConflict");
	ck_assert(!has_label(vip_at(older, 0), "tier"));
	assert_at_rest();
	younger->object.labels = golden;
	world_save(younger);
	ASSERT_SERVED(older, "198.18.0.1", "Ready");
	ck_assert(has_label(vip_at(older, 0), "tier"));
	world_end();
}
END_TEST

START_TEST(a_service_with_too_many_selected_labels_gets_no_vip)
{
	struct label labels[LIMIT_LABELS] = { 0 };
	char selector[4 * LIMIT_LABELS + 1];
	for (size_t i = 0; i < LIMIT_LABELS; i++) {
		(void)text_format(labels[i].key, LABEL_KEY_BYTES, "k%02zu", i);
		(void)text_format(selector + 4 * i, 5, ",%s", labels[i].key);
	}
	begin("");
	advertise("public", selector + 1);
	struct service *v = draft(PLAIN, "");
	v->object.labels = (struct kube_labels){ LIMIT_LABELS, labels };
	world_save(v);
	ASSERT_SERVED(v, "", "InvalidAddress");
	ASSERT_SAYS(v, "labels");
	v->object.labels.n--;
	world_save(v);
	ck_assert_uint_eq(vip_at(v, 0)->n_labels, LIMIT_LABELS);
	world_end();
}
END_TEST

SUITE_MAIN("kubernetes-sync-pool-choice", a_service_spills_over_only_with_consent_and_names_the_value,
           a_waiting_service_gets_an_address_that_is_freed_in_any_of_its_pools,
           many_services_fill_the_pools_in_order_and_in_batches, a_failure_or_restart_at_any_request_wastes_no_address,
           a_spilled_address_is_shared_and_comes_back_after_an_uninstallation,
           pools_go_by_priority_then_limited_ones_then_open_ones,
           a_selected_service_has_its_own_pool_and_keeps_it_without_the_label,
           a_service_waits_for_its_namespace_and_follows_its_labels,
           a_pool_that_refuses_automatic_assignment_serves_only_requests,
           a_new_service_finds_its_family_but_a_published_one_needs_consent,
           dual_stack_prefers_one_pool_with_both_families_and_then_the_primary_family,
           the_defaults_of_a_namespace_and_the_cluster_complete_each_other,
           a_vip_has_just_the_labels_that_its_pool_selects_by,
           a_shared_address_is_announced_otherwise_only_if_all_its_services_agree,
           a_service_with_too_many_selected_labels_gets_no_vip)
