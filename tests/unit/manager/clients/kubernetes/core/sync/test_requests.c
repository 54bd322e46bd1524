// Freed addresses, swaps, namespaces, and Services that come from other load balancers.
#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"

#define FIRST "198.18.0.1"
#define SECOND "198.18.0.2"
#define THIRD "198.18.0.3"
#define OTHER "198.19.0.1"

static struct service *draft(uint32_t number, const char *namespace, const char *key)
{
	struct service *v = api_draft(number);
	ck_assert(text_copy(v->object.meta.namespace, NAME_BYTES, namespace));
	ck_assert(text_copy(v->object.options.share, KUBE_SHARE_BYTES, key));
	return v;
}

static struct service *requesting(struct service *v, const char *addr)
{
	v->object.options.addresses[KUBE_IPV4] = addr_of(addr);
	return v;
}

static struct service *in_pool(struct service *v, const char *pool)
{
	ck_assert(text_copy(v->object.options.pool, NAME_BYTES, pool));
	return v;
}

static struct service *saved(struct service *v)
{
	world_save(v);
	return v;
}

// As MetalLB has left it. `addr` is NULL for a new Service.
static struct service *from_metallb(uint32_t number, const char *namespace, const char *key, const char *addr)
{
	struct service *v = draft(number, namespace, key);
	v->class = NULL;
	v->object.options.is_share_optional = key[0] != '\0';
	if (addr != NULL)
		v->ingress[v->object.n_ingress++].addr = addr_of(addr);
	api_save(v);
	return v;
}

static void serve_default_class(void)
{
	world.config.is_default_class = true;
	world_restart();
	world_run(0);
}

static void limit_pool(const char *pool, const char *namespaces)
{
	struct kube_pool_policies *all = &world.mapping.pools;
	all->n = all->n_patterns = all->items[0].n_patterns = 1;
	ck_assert(text_copy(all->items[0].pool, NAME_BYTES, pool) && text_copy(all->patterns[0], NAME_BYTES, namespaces));
}

// ---- freed addresses ----

START_TEST(a_renamed_service_has_its_address_at_once)
{
	world_begin(POD_NODES);
	struct service *old = saved(requesting(api_draft(0), THIRD));
	const struct service *renamed = saved(requesting(api_draft(1), THIRD));
	ASSERT_SERVED(renamed, "", "AddressInUse");
	api_delete(old);
	world_run(0);
	ASSERT_SERVED(renamed, THIRD, "Ready");
	ck_assert(!old->exists);
	world_end();
}
END_TEST

START_TEST(a_freed_address_goes_to_its_requester_and_else_to_a_service_that_waits_for_its_pool)
{
	world_begin(POD_NODES);
	managers_set_pool("public", FIRST "-" SECOND, "prod");
	struct service *v[] = { world_add(0), world_add(1), saved(in_pool(api_draft(2), "missing")) };
	world_run(100);
	const struct service *any = world_add(3);
	const struct service *fixed = saved(requesting(api_draft(4), FIRST));
	world_run(100);
	api_delete(v[0]);
	world_run(0);
	ASSERT_SERVED(fixed, FIRST, "Ready");
	saved(in_pool(v[1], "other"));
	ASSERT_SERVED(any, SECOND, "Ready");
	world_end();
}
END_TEST

START_TEST(a_pool_leaves_an_address_to_a_request_that_comes_before_it_is_published)
{
	world_begin(POD_NODES);
	world.has_no_mux = true;
	const struct service *any = world_add(0);
	ck_assert_ptr_nonnull(managers_vip(FIRST));
	const struct service *fixed = saved(requesting(api_draft(1), FIRST));
	world.has_no_mux = false;
	world_run(1);
	ASSERT_SERVED(fixed, FIRST, "Ready");
	ASSERT_SERVED(any, SECOND, "Ready");
	world_end();
}
END_TEST

START_TEST(three_services_rotate_their_addresses_in_one_command)
{
	world_begin(POD_NODES);
	struct service *v[] = { world_add(0), world_add(1), world_add(2) };
	saved(requesting(v[0], SECOND));
	saved(requesting(v[1], THIRD));
	ASSERT_SERVED(v[0], FIRST, "AddressInUse");
	world.counts.commands = 0;
	saved(requesting(v[2], FIRST));
	ASSERT_SERVED(v[0], SECOND, "Ready");
	ASSERT_SERVED(v[1], THIRD, "Ready");
	ASSERT_SERVED(v[2], FIRST, "Ready");
	ck_assert_uint_eq(world.counts.commands, 1);
	world_end();
}
END_TEST

START_TEST(a_refused_swap_leaves_both_services_where_they_are)
{
	world_begin(POD_NODES);
	struct service *v[] = { world_add(0), world_add(1) };
	managers_set_verbs(GRANT_ALL_VERBS & ~GRANT_APPLY);
	saved(requesting(v[0], SECOND));
	saved(requesting(v[1], FIRST));
	world_run(100);
	ASSERT_SERVED(v[0], FIRST, "AddressInUse");
	ASSERT_SERVED(v[1], SECOND, "AddressInUse");
	ck_assert_uint_lt(world.counts.commands, 40);
	world_end();
}
END_TEST

// ---- shared addresses ----

START_TEST(a_shared_address_moves_only_when_all_its_services_ask)
{
	world_begin(POD_NODES);
	struct service *v[] = { saved(draft(0, "shop", "a")), saved(draft(1, "shop", "a")) };
	saved(requesting(v[0], THIRD));
	ASSERT_SERVED(v[0], FIRST, "SharingConflict");
	ASSERT_SERVED(v[1], FIRST, "Ready");
	ck_assert_ptr_nonnull(strstr(v[0]->message, "shop/s1"));
	saved(requesting(v[1], THIRD));
	ASSERT_SERVED(v[0], THIRD, "Ready");
	ASSERT_SERVED(v[1], THIRD, "Ready");
	world_end();
}
END_TEST

START_TEST(two_members_do_not_move_their_address_back_and_forth)
{
	world_begin(POD_NODES);
	struct service *old = requesting(draft(0, "shop", "a"), FIRST);
	struct service *young = saved(draft(1, "shop", "a"));
	api_save(old);
	saved(requesting(young, THIRD));
	ASSERT_SERVED(old, FIRST, "Ready");
	ASSERT_SERVED(young, FIRST, "SharingConflict");
	world_end();
}
END_TEST

START_TEST(an_older_service_takes_no_port_by_joining_or_by_an_edit)
{
	for (int joins_first = 0; joins_first <= 1; joins_first++) {
		world_begin(POD_NODES);
		struct service *old = world_add(0);
		const struct service *young = saved(draft(1, "shop", "a"));
		strcpy(old->object.options.share, "a");
		if (joins_first)
			world_save(old);
		old->ports[1] = (struct kube_port){ "b", young->ports[0].protocol, young->ports[0].port, 31000 };
		old->object.n_ports = 2;
		world_save(old);
		world_restart();
		world_run(0);
		ASSERT_SERVED(young, SECOND, "Ready");
		ASSERT_SERVED(old, SECOND, "SharingConflict");
		world_end();
	}
}
END_TEST

static void consent(struct service *v, const char *namespaces)
{
	ck_assert(text_copy(v->object.options.share_with, KUBE_SHARE_WITH_BYTES, namespaces));
	world_save(v);
}

START_TEST(namespaces_share_an_address_while_both_agree)
{
	world_begin(POD_NODES);
	struct service *outsider = draft(0, "team-a", "web");
	strcpy(outsider->object.options.share_namespace, "shop");
	world_save(outsider);
	ASSERT_SERVED(outsider, "", "SharingConflict");
	ASSERT_VIPS(0);
	struct service *host = saved(draft(1, "shop", "web"));
	const struct service *namesake = saved(draft(2, "team-b", "web"));
	ASSERT_SERVED(outsider, "", "SharingConflict");
	consent(host, "blog, team-*");
	ASSERT_SERVED(outsider, FIRST, "Ready");
	ASSERT_SERVED(namesake, SECOND, "Ready");

	outsider->object.options.is_unclear[KUBE_OPTION_SHARE] = true; // which is no way around the host's refusal
	outsider->object.options.share_namespace[0] = '\0';
	world_save(outsider);
	consent(host, "blog");
	ck_assert_str_eq(address(outsider), "");
	ck_assert_uint_eq(managers_vip(FIRST)->n_endpoints, 1);

	outsider->object.options.is_unclear[KUBE_OPTION_SHARE] = false;
	strcpy(outsider->object.options.share_namespace, "shop");
	world_save(outsider);
	consent(host, "*");
	api_delete(host);
	world_restart();
	world_run(0);
	ASSERT_SERVED(outsider, FIRST, "Ready");
	world_end();
}
END_TEST

START_TEST(a_limited_pool_is_the_default_of_its_namespaces_and_closed_to_others)
{
	world_begin(POD_NODES);
	const struct service *earlier = saved(requesting(draft(0, "blog", ""), "198.19.0.9"));
	limit_pool("other", "team-*");
	world_restart();
	const struct service *barred = saved(requesting(draft(1, "blog", ""), OTHER));
	ASSERT_SERVED(barred, "", "PoolNotAllowed");
	ASSERT_SERVED(earlier, "198.19.0.9", "Ready");
	struct service *host = saved(draft(2, "team-a", "web"));
	ASSERT_SERVED(host, OTHER, "Ready");
	struct service *v = world_add(3);
	saved(in_pool(v, "other"));
	ASSERT_SERVED(v, FIRST, "PoolNotAllowed");
	consent(host, "*");
	v = draft(4, "blog", "web");
	strcpy(v->object.options.share_namespace, "team-a");
	world_save(v);
	ASSERT_SERVED(v, "", "PoolNotAllowed");
	world_end();
}
END_TEST

// ---- other load balancers ----

START_TEST(metallbs_keys_keep_every_address_in_every_namespace)
{
	static const char *const rows[][3] = {
		{ "shop", "true", THIRD }, { "blog", "true", THIRD }, { "shop", "true", FIRST },
		{ "shop", "dns", OTHER },  { "shop", "dns", OTHER },  { "shop", "", SECOND },
	};
	world_begin(POD_NODES);
	for (uint32_t i = 0; i < 6; i++)
		from_metallb(i, rows[i][0], rows[i][1], rows[i][2]);
	for (int restarts = 0; restarts < 2; restarts++) {
		serve_default_class();
		for (uint32_t i = 0; i < 6; i++)
			ASSERT_SERVED(&api.services[i], rows[i][2], "Ready");
	}
	ck_assert_uint_eq(world.counts.commands, 0);
	saved(requesting(&api.services[0], "198.18.0.9"));
	ASSERT_SERVED(&api.services[0], "198.18.0.9", "Ready");
	ASSERT_SERVED(&api.services[1], THIRD, "Ready");
	world_end();
}
END_TEST

START_TEST(new_services_with_metallbs_key_share_where_their_ports_allow)
{
	world_begin(POD_NODES);
	struct service *v[] = { from_metallb(0, "shop", "a", THIRD), from_metallb(1, "blog", "a", NULL),
		                    from_metallb(2, "shop", "a", NULL), from_metallb(3, "shop", "b", NULL),
		                    from_metallb(4, "shop", "b", NULL) };
	v[2]->ports[0].port = v[0]->ports[0].port;
	serve_default_class();
	ASSERT_SERVED(v[1], THIRD, "Ready");
	ck_assert(v[2]->object.condition.is_true && v[3]->object.condition.is_true);
	ck_assert(ip_addr_equal(status_addr(v[3], KUBE_IPV4), status_addr(v[4], KUBE_IPV4)));
	ASSERT_VIPS(3);
	world_end();
}
END_TEST

START_TEST(an_inherited_address_stays_although_a_new_service_could_get_none)
{
	world_begin(POD_NODES);
	managers_set_pool("public", FIRST "-" THIRD, "prod");
	managers_set_pool("six", "2001:db8:6::/120", "prod");
	limit_pool("other", "blog");
	struct service *v[] = { from_metallb(0, "shop", "a", "2001:db8:6::5"), from_metallb(1, "shop", "a", FIRST),
		                    from_metallb(2, "shop", "", SECOND),
		                    requesting(from_metallb(3, "shop", "", OTHER), OTHER) };
	v[0]->object.families[0] = KUBE_IPV6;
	v[1]->object.n_families = 2;
	v[1]->ingress[v[1]->object.n_ingress++].addr = addr_of("2001:db8:6::5");
	v[2]->object.options.is_unclear[KUBE_OPTION_ADDRESSES] = true;
	serve_default_class();
	ASSERT_SERVED(v[0], "2001:db8:6::5", "Ready");
	ASSERT_SERVED(v[1], FIRST, "Ready");
	ck_assert_uint_eq(managers_vip("2001:db8:6::5")->n_endpoints, 2);
	ASSERT_SERVED(v[2], SECOND, "Ready");
	ASSERT_SERVED(v[3], OTHER, "Ready");
	world_end();
}
END_TEST

START_TEST(a_pool_skips_the_addresses_of_another_load_balancer)
{
	world_begin(POD_NODES);
	from_metallb(0, "shop", "", FIRST);
	const struct service *v = world_add(1);
	ASSERT_SERVED(v, SECOND, "Ready");
	ck_assert_uint_eq(world.counts.commands, 1);
	world_end();
}
END_TEST

START_TEST(a_service_that_waits_without_a_class_gets_events_and_stays_untouched)
{
	world_begin(POD_NODES);
	struct service *served = from_metallb(0, "shop", "", NULL);
	struct service *waiting = from_metallb(1, "shop", "", NULL);
	world_run(1);
	served->ingress[served->object.n_ingress++].addr = addr_of(FIRST);
	api_save(served);
	const uint64_t version = api.version;
	world_run(600);
	ck_assert(world.counts.events == 1 && api.version == version);
	world_run(1800);
	ck_assert_uint_eq(world.counts.events, 2);
	api_delete(waiting);
	world_run(3600);
	ck_assert_uint_eq(world.counts.events, 2);
	world_end();
}
END_TEST

SUITE_MAIN("kubernetes-sync-requests", a_renamed_service_has_its_address_at_once,
           a_freed_address_goes_to_its_requester_and_else_to_a_service_that_waits_for_its_pool,
           a_pool_leaves_an_address_to_a_request_that_comes_before_it_is_published,
           three_services_rotate_their_addresses_in_one_command, a_refused_swap_leaves_both_services_where_they_are,
           a_shared_address_moves_only_when_all_its_services_ask, two_members_do_not_move_their_address_back_and_forth,
           an_older_service_takes_no_port_by_joining_or_by_an_edit, namespaces_share_an_address_while_both_agree,
           a_limited_pool_is_the_default_of_its_namespaces_and_closed_to_others,
           metallbs_keys_keep_every_address_in_every_namespace,
           new_services_with_metallbs_key_share_where_their_ports_allow,
           an_inherited_address_stays_although_a_new_service_could_get_none,
           a_pool_skips_the_addresses_of_another_load_balancer,
           a_service_that_waits_without_a_class_gets_events_and_stays_untouched)
