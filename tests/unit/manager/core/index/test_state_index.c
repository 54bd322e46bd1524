// The index says what a scan of the store would.
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/generations.h"
#include "tests/support/cloud_state.h"
#include "tests/unit/manager/core/trust/owners.h"

static void check_same_sets(const struct addr_index *a, const struct addr_index *b)
{
	ck_assert_uint_eq(a->pairs.n, b->pairs.n);
	for (uint32_t i = 0; i < a->pairs.n; i++)
		CHECK(addr_index_has(b, addr_index_pair(a, i)->key, &addr_index_pair(a, i)->addr));
}

static void check_as_restored(void)
{
	struct cluster_state copy;
	copy_by_snapshot(&state, &copy);
	const struct state_index *a = &state.index;
	const struct state_index *b = &copy.index;
	check_same_sets(&a->holders, &b->holders);
	check_same_sets(&a->in_history, &b->in_history);
	check_same_sets(&a->attached, &b->attached);
	check_same_sets(&a->vms, &b->vms);
	check_same_sets(&a->vips, &b->vips);
	check_same_sets(&a->groups, &b->groups);
	check_same_sets(&a->expiries, &b->expiries);
	ck_assert_uint_eq(a->vias.entries.n, b->vias.entries.n);
	ck_assert_uint_eq(a->n_disowned, b->n_disowned);
	ck_assert_uint_eq(a->tenants.n, b->tenants.n);
	ck_assert_mem_eq(&a->total, &b->total, sizeof a->total);
	cluster_state_fini(&copy);
}

static void check_as_scanned(const char *tenant)
{
	const struct ip_addr group = security_group_id(tenant, "servers");
	uint32_t of_tenant = 0;
	uint32_t of_group = 0;
	for (uint32_t i = 0; i < state.store.policies.n; i++) {
		const struct dip_policy *p = store_policy(&state.store, i);
		if (strcmp(p->tenant, tenant) == 0)
			CHECK(cluster_state_next_policy_of(&state, tenant, &of_tenant) == p &&
			      cluster_state_next_member(&state, &group, &of_group) == p);
	}
	ck_assert_uint_eq(addr_index_count(&state.index.members, addr_index_key_of_addr(&group)), of_group);
	ck_assert_uint_eq(cluster_state_next_expire_ms(&state), generations_next_expire_ms(&state.store));
}

START_TEST(the_index_follows_changes_and_their_roll_back)
{
	struct cloud c = cloud_default(3);
	unsigned seed = test_seed();
	c.vms_per_host = c.vms_per_tenant = 4;
	c.vms_per_vip = 2;
	c.has_ip6 = c.has_vias = true;
	c.has_snat = false;
	cloud_state_init(&state, &c);
	for (uint64_t step = 0; step < 1000; step++) {
		struct state_command command = { .time_ms = CLOUD_TIME_MS + step * 100000 };
		struct apply_result result = { 0 };
		const uint32_t r = (uint32_t)rand_r(&seed);
		const uint32_t k = (uint32_t)rand_r(&seed);
		struct change document =
			k % 5 == 0 ? cloud_put_group(k / 5 % 4) : cloud_put_vip(&c, k / 5 % 6, k / 30 % 2, 1 + k / 60 % 3);
		const struct object_key key = document.key;
		if (k / 180 % 4 == 0) {
			change_fini(&document);
			document = (struct change){ .key = key, .is_delete = true };
		}
		cloud_add_event(&c, (struct cloud_vm){ r % 12, r / 12 % 3, r / 36 % 3 }, r / 108 % 4, &command.changes);
		ck_assert_int_eq(change_list_append(&command.changes, &document), 0);
		if (cluster_state_apply(&state, &command, &result, &err) == 0)
			apply_result_fini(&result);
		state_command_fini(&command);
		check_as_scanned("tenant00001");
		if (step % 20 == 0)
			check_as_restored();
	}
	ck_assert_uint_gt(state.store.version, 100);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(one_command_expires_a_bounded_number_of_histories_once_all_replicas_do_so)
{
	for (uint32_t schema = SCHEMA_OWNERS; schema <= SCHEMA_SCALE; schema++) {
		struct cloud c = cloud_default(EXPIRIES_PER_COMMAND + 1);
		struct change_list changes = { 0 };
		struct apply_result result;
		c.vms_per_host = c.vms_per_vip = 2;
		c.has_snat = false;
		cloud_state_init(&state, &c);
		state.store.schema = schema;
		for (uint32_t i = 0; i < cloud_n_vips(&c); i++)
			CHECK(change_list_append(&changes, (struct change[]){ cloud_put_vip(&c, i, false, 2) }) == 0);
		cloud_state_apply(&state, &changes);
		struct state_command empty = { .time_ms = cluster_state_next_expire_ms(&state) };
		ck_assert_int_eq(cluster_state_apply(&state, &empty, &result, NULL), 0);
		ck_assert_uint_eq(state.index.expiries.pairs.n, schema == SCHEMA_SCALE);
		apply_result_fini(&result);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(the_address_that_a_host_gives_up_is_free)
{
	begin("schema 6");
	ck_assert_int_eq(say(OPERATOR, "host host3 10.0.0.102"), ERR_CONFLICT);
	ALLOWED(say(OPERATOR, "host host2 10.0.0.103 ; host host3 10.0.0.102"));
	ck_assert_int_eq(say(OPERATOR, "mux mux1 10.0.0.103"), ERR_CONFLICT);
	ck_assert_uint_eq(state.index.hosts.entries.n, 3);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_raise_from_schema_5_binds_no_address)
{
	struct state_snapshot backup;
	begin("schema 5");
	ALLOWED(say(OPERATOR, "vip " VIP " shop web tcp 80 10.1.9.9:80"));
	ck_assert_int_eq(cluster_state_get_snapshot(&state, &backup), 0);
	ALLOWED(say(OPERATOR, "schema 6"));
	ck_assert_uint_eq(state.store.bindings.n, 0);
	ALLOWED(say(OPERATOR, "-vip " VIP));
	ck_assert_int_eq(cluster_state_adopt(&state, &backup, now_ms, NULL), 0);
	ck_assert_uint_eq(state.store.bindings.n, 0);
	state_snapshot_fini(&backup);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("state index", the_index_follows_changes_and_their_roll_back,
           one_command_expires_a_bounded_number_of_histories_once_all_replicas_do_so,
           the_address_that_a_host_gives_up_is_free, a_raise_from_schema_5_binds_no_address)
