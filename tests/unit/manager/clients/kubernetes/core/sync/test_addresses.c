// Which address a Service gets, and when it may change.
#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"

#define FIRST "198.18.0.1"
#define SECOND "198.18.0.2"
#define THIRD "198.18.0.3"

static void share(struct service *v, const char *key)
{
	ck_assert(text_copy(v->object.options.share, KUBE_SHARE_BYTES, key));
	world_save(v);
}

static void request(struct service *v, const char *addr)
{
	v->object.options.addresses[KUBE_IPV4] = addr_of(addr);
	world_save(v);
}

static void add_pod(struct service *v)
{
	v->pods[1]++;
	api_save_pods(v);
	world_run(0);
}

// As another load balancer has left it.
static struct service *inherit(uint32_t number, const char *addr)
{
	struct service *v = api_draft(number);
	v->ingress[v->object.n_ingress++].addr = addr_of(addr);
	api_save(v);
	return v;
}

START_TEST(an_inherited_address_stays_if_a_pool_has_it)
{
	world_begin(POD_NODES);
	api_save(api_draft(0));
	const struct service *v[] = { inherit(1, FIRST), inherit(2, "198.19.0.9"), inherit(3, "192.0.2.1"),
		                          inherit(4, FIRST) };
	world_run(0);
	ASSERT_SERVED(v[0], FIRST, "Ready");
	ASSERT_SERVED(v[1], "198.19.0.9", "Ready");
	assert_leads_to_pods(v[2]);
	assert_leads_to_pods(v[3]);
	ck_assert_str_ne(address(v[3]), FIRST);
	ck_assert_uint_eq(kube_sync_stats(world.sync).vips_applied, 5);
	world_end();
}
END_TEST

START_TEST(the_status_wins_over_a_backup)
{
	world_begin(POD_NODES);
	struct service *moved = world_add(0);
	managers_back_up();
	request(moved, "198.18.0.9");
	request(moved, "::");
	const struct service *later = world_add(2);
	managers_restore();
	api_save(api_draft(1));
	kube_sync_on_managers_lost(world.sync);
	world_run(0);
	ASSERT_SERVED(moved, "198.18.0.9", "Ready");
	ASSERT_SERVED(later, SECOND, "Ready");
	ASSERT_VIPS(3);
	world_end();
}
END_TEST

START_TEST(an_address_that_a_pool_gives_away_by_mistake_returns)
{
	world_begin(POD_NODES);
	const struct service *old = world_add(0);
	managers_restore();
	const struct service *young = world_add(1);
	ASSERT_SERVED(old, FIRST, "Ready");
	ASSERT_SERVED(young, SECOND, "Ready");
	world_end();
}
END_TEST

START_TEST(a_passing_refusal_costs_no_address)
{
	world_begin(POD_NODES);
	world_add(0);
	managers_set_quota(QUOTA_VIPS, 1);
	const struct service *v = inherit(1, "198.18.0.9");
	world_run(0);
	ck_assert_str_eq(address(v), "198.18.0.9");
	world.now = kube_sync_due(world.sync);
	world_run_until_command();
	world_end_request(FATE_DONE);
	managers_set_quota(QUOTA_VIPS, 0);
	world_run(0);
	ASSERT_SERVED(v, "198.18.0.9", "Ready");
	world_end();
}
END_TEST

START_TEST(a_lone_service_keeps_its_address_with_any_share_key)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	static const char *const keys[] = { "a", "b", "" };
	for (int i = 0; i < 6; i++) {
		if (i == 3)
			request(v, FIRST);
		share(v, keys[i % 3]);
		ASSERT_SERVED(v, FIRST, "Ready");
	}
	ck_assert_str_eq(managers_vip(FIRST)->name, "prod/shop/s0");
	ck_assert(world.counts.writes == 1 && kube_sync_stats(world.sync).vips_deleted == 0);
	world_end();
}
END_TEST

START_TEST(the_old_address_works_until_the_status_has_the_shared_one)
{
	world_begin(POD_NODES);
	share(api_draft(0), "a");
	struct service *v = world_add(1);
	world.has_no_mux = true;
	share(v, "a");
	add_pod(v);
	ASSERT_SERVED(v, SECOND, "NotServed");
	world.has_no_mux = false;
	world_run(1);
	ASSERT_SERVED(v, FIRST, "Ready");
	ASSERT_VIPS(1);
	world_end();
}
END_TEST

START_TEST(a_service_that_cannot_leave_a_shared_address_is_served_there)
{
	world_begin(POD_NODES);
	managers_set_pool("public", FIRST, "prod");
	share(api_draft(0), "a");
	struct service *v = api_draft(1);
	share(v, "a");
	share(v, "");
	world_restart();
	add_pod(v);
	ASSERT_SERVED(v, FIRST, "Refused");
	managers_set_pool("public", PUBLIC_RANGES, "prod");
	world_run(1);
	ASSERT_SERVED(v, SECOND, "Ready");
	ck_assert_uint_eq(managers_vip(FIRST)->n_endpoints, 1);
	world_end();
}
END_TEST

START_TEST(services_that_swap_their_share_keys_do_not_wait_for_each_other)
{
	world_begin(POD_NODES);
	struct service *v[] = { api_draft(0), api_draft(1) };
	share(v[0], "a");
	share(v[1], "b");
	v[0]->object.options.share[0] = 'b';
	api_save(v[0]);
	share(v[1], "a");
	ASSERT_SERVED(v[0], SECOND, "Ready");
	ASSERT_SERVED(v[1], FIRST, "Ready");
	world_end();
}
END_TEST

START_TEST(an_address_that_an_unanswered_write_may_have_published_stays)
{
	world_begin(POD_NODES);
	struct service *first = api_draft(0);
	share(first, "a");
	struct service *v = world_add(1);
	world.fate_of_writes = FATE_LOST;
	share(v, "a");
	world.has_no_mux = true;
	share(api_draft(2), "a"); // the check is repeated and fails, so the next writes keep the old address
	world_run(1);
	world_relist(KUBE_SOURCE_SERVICES);
	api_delete(first);
	world_run(0);
	ck_assert_ptr_nonnull(managers_vip(FIRST));
	world_end();
}
END_TEST

START_TEST(a_mistyped_share_key_moves_nothing)
{
	world_begin(POD_NODES);
	struct service *v = api_draft(0);
	share(v, "a");
	v->object.options.is_unclear[KUBE_OPTION_SHARE] = true;
	share(v, "");
	world_restart();
	add_pod(v);
	ASSERT_SERVED(v, FIRST, "Ready");
	ck_assert_str_eq(managers_vip(FIRST)->name, "prod/shop/_a");
	world_end();
}
END_TEST

START_TEST(a_refused_move_leaves_a_vip_that_follows_its_pods)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	strcpy(v->object.options.pool, "later");
	world_save(v);
	add_pod(v);
	ASSERT_SERVED(v, FIRST, "Refused");
	managers_set_pool("later", "203.0.113.7", "prod");
	world_run(1);
	ASSERT_SERVED(v, "203.0.113.7", "Ready");
	ASSERT_VIPS(1);
	world_end();
}
END_TEST

START_TEST(a_request_takes_no_address_from_another_service_and_a_countdown_is_no_news)
{
	world_begin(POD_NODES);
	struct service *owner = world_add(0);
	struct service *v = world_add(1);
	request(v, FIRST);
	ASSERT_SERVED(v, SECOND, "AddressInUse");
	struct vip_config *by_hand = vip_config_clone(managers_vip(address(owner)));
	by_hand->vip = addr_of(THIRD);
	by_hand->owner[0] = '\0';
	ck_assert(text_copy(by_hand->name, sizeof by_hand->name, "by-hand"));
	managers_put(by_hand);
	managers_delete(addr_of(THIRD));
	request(v, THIRD);
	world_run(5);
	ck_assert_ptr_nonnull(strstr(v->message, "is resting"));
	world_restart();
	world_run(100);
	ck_assert_uint_eq(world.counts.writes, 0);
	world_end();
}
END_TEST

START_TEST(the_address_of_another_load_balancer_is_given_back)
{
	world_begin(POD_NODES);
	managers_ignore_reserved();
	struct service *theirs = inherit(0, FIRST);
	theirs->class = "example.com/other";
	api_save(theirs);
	const struct service *v = world_add(1);
	world_run(100);
	ASSERT_SERVED(v, "", "AddressInUse");
	ASSERT_VIPS(0);
	ck_assert_uint_eq(world.counts.commands, 4);
	api_delete(theirs);
	world_run(4);
	ASSERT_SERVED(v, FIRST, "Ready");
	world_end();
}
END_TEST

START_TEST(one_family_is_enough_only_if_two_are_merely_preferred)
{
	world_begin(POD_NODES);
	managers_set_quota(QUOTA_VIPS, 1);
	struct service *v = api_draft(0);
	v->object.n_families = 2;
	world_save(v);
	ASSERT_SERVED(v, FIRST, "Refused");
	v->object.prefers_dual_stack = true;
	world_save(v);
	ASSERT_SERVED(v, FIRST, "Ready");
	managers_set_quota(QUOTA_VIPS, 0);
	world_run(1);
	ck_assert_uint_eq(v->object.n_ingress, 2);
	world_end();
}
END_TEST

static struct service *left_by_uninstallation(uint32_t number, const char *addr)
{
	struct service *v = api_draft(number);
	v->object.last_addrs[KUBE_IPV4] = addr_of(addr);
	api_save(v);
	return v;
}

START_TEST(a_service_returns_to_its_last_address_but_gains_no_right_by_naming_one)
{
	world_begin(POD_NODES);
	api_save(api_draft(0));
	const struct service *returned[] = { left_by_uninstallation(1, SECOND), left_by_uninstallation(5, FIRST) };
	const struct service *holder = inherit(4, "198.18.0.9");
	const struct service *others[] = { left_by_uninstallation(2, "198.18.0.9"),
		                               left_by_uninstallation(3, "198.19.0.9") };
	world_run(0);
	ASSERT_SERVED(returned[0], SECOND, "Ready");
	ASSERT_SERVED(returned[1], FIRST, "Ready");
	ASSERT_SERVED(holder, "198.18.0.9", "Ready");
	for (int i = 0; i < 2; i++)
		ck_assert(others[i]->object.condition.is_true &&
		          !ip_addr_equal(status_addr(others[i], KUBE_IPV4), others[i]->object.last_addrs));
	world_end();
}
END_TEST

SUITE_MAIN("kubernetes-sync-addresses", an_inherited_address_stays_if_a_pool_has_it, the_status_wins_over_a_backup,
           an_address_that_a_pool_gives_away_by_mistake_returns, a_passing_refusal_costs_no_address,
           a_lone_service_keeps_its_address_with_any_share_key,
           the_old_address_works_until_the_status_has_the_shared_one,
           a_service_that_cannot_leave_a_shared_address_is_served_there,
           services_that_swap_their_share_keys_do_not_wait_for_each_other,
           an_address_that_an_unanswered_write_may_have_published_stays, a_mistyped_share_key_moves_nothing,
           a_refused_move_leaves_a_vip_that_follows_its_pods,
           a_request_takes_no_address_from_another_service_and_a_countdown_is_no_news,
           the_address_of_another_load_balancer_is_given_back, one_family_is_enough_only_if_two_are_merely_preferred,
           a_service_returns_to_its_last_address_but_gains_no_right_by_naming_one)
