// Changes of hosts and addresses that are bound to what their author has read.
#include "common/model/schema.h"
#include "manager/core/tags/object_tag.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/grants.h"

#define OPERATOR "operator/admin"
#define DIP "10.1.1.11"

static struct object_key dip_key;

static void begin(void)
{
	struct state_command first = command_of(0, "cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22");
	first.terms.schema = SCHEMA_KNOWN;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(apply("", &first));
	ALLOWED(say(OPERATOR, "dip " DIP " host1 vm1 if1 02:00:00:00:00:01"));
	dip_key = (struct object_key){ .kind = OBJECT_DIP, .addr = addr_of(DIP) };
}

// Takes the changes.
static int put_if(struct vip_expect read, struct change *changes, uint32_t n)
{
	struct state_command command = { .terms.expects = { 1, 1, memory_copy(&read, sizeof read) } };
	for (uint32_t i = 0; i < n; i++)
		ck_assert_int_eq(change_list_append(&command.changes, &changes[i]), 0);
	return apply(OPERATOR, &command);
}

static struct change step(const char *host, enum move_step which)
{
	struct change c = change_of_step(store_lookup(&state.store, &dip_key), host, which);
	if (which == MOVE_PREPARE || which == MOVE_START)
		(void)text_copy(c.dip.interface, sizeof c.dip.interface, "if1");
	return c;
}

static struct change limit(uint64_t pps)
{
	const struct dip_policy p = { .dip = dip_key.addr, .egress_pps = pps };
	return (struct change){ .key = object_key_of(OBJECT_DIP_POLICY, &p),
		                    .policy = fields_clone(&dip_policy_record, &p, sizeof p) };
}

START_TEST(a_cancellation_that_the_switch_overtakes_does_not_delete_the_address)
{
	begin();
	ALLOWED(put(OPERATOR, step("host2", MOVE_PREPARE)));
	const struct vip_expect read = object_tag_of(&state.store, &dip_key);
	struct change leave = step("host2", MOVE_LEAVE);
	ALLOWED(put(OPERATOR, step("host2", MOVE_SWITCH)));
	REFUSED(put_if(read, &leave, 1), ERR_CONFLICT, "DIP " DIP " has changed since it was read");
	ck_assert_str_eq(store_lookup_dip(&state.store, &dip_key.addr)->host, "host2");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_command_of_several_steps_passes_and_may_be_repeated)
{
	begin();
	const struct vip_expect read = object_tag_of(&state.store, &dip_key);
	const uint64_t version = state.store.version;
	for (int i = 0; i < 2; i++) {
		struct change steps[] = { step("host2", MOVE_PREPARE), step("host2", MOVE_SWITCH), step("host1", MOVE_LEAVE),
			                      limit(5) };
		ALLOWED(put_if(read, steps, 4));
		ck_assert_uint_eq(state.store.version, version + 1);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_start_that_only_stops_a_stale_neighbour_passes)
{
	begin();
	struct change start = step("host1", MOVE_START);
	start.dip.move.takes_interface = true;
	ALLOWED(put(OPERATOR, start));
	ALLOWED(say(OPERATOR, "dip 2001:db8:1::12 host1 vm2 if1 02:00:00:00:00:01"));
	ALLOWED(put_if(object_tag_of(&state.store, &dip_key), &start, 1));
	ck_assert_uint_eq(state.store.stopped.n, 1);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_host_and_its_grant_have_one_tag)
{
	begin();
	const struct object_key key = object_key_of_name(OBJECT_HOST, "host1");
	const struct vip_expect read = object_tag_of(&state.store, &key);
	struct change grants[] = { test_put_grant("agent/host1", "shop", 0), test_put_grant("agent/host1", "bank", 0) };
	struct change drain = { .key = key, .node = *store_lookup_host(&state.store, "host1") };
	drain.node.drain = HOST_DRAINED;
	ALLOWED(say(OPERATOR, "host host2 10.0.0.99"));
	ALLOWED(put_if(read, &grants[0], 1));
	REFUSED(put_if(read, &grants[1], 1), ERR_CONFLICT, "host host1 has changed");
	REFUSED(put_if(read, &drain, 1), ERR_CONFLICT, "host host1 has changed");
	cluster_state_fini(&state);
}
END_TEST

// Replicas of different releases must agree.
START_TEST(the_hash_of_a_tag_is_fixed)
{
	begin();
	const struct object_key host = object_key_of_name(OBJECT_HOST, "host1");
	ALLOWED(put(OPERATOR, limit(5)));
	ALLOWED(put(OPERATOR, test_put_grant("agent/host1", "shop", 0)));
	ck_assert_uint_eq(object_tag_of(&state.store, &dip_key).version ^ object_tag_of(&state.store, &host).version,
	                  5755618585639926);
	cluster_state_fini(&state);
}
END_TEST

// Stored logs hold such tags.
START_TEST(the_tags_of_pools_and_quotas_are_fixed)
{
	struct addr_range range = { ip_addr_from_v4(be32_from(0xcb007101)), ip_addr_from_v4(be32_from(0xcb007109)) };
	struct grant_tenant tenant = { "shop" };
	const struct pool pool = { "public", 1, &range, 1, &tenant, .rest_s = 300 };
	const struct object_key pool_key = object_key_of(OBJECT_POOL, &pool);
	const struct object_key quota_key = object_key_of_name(OBJECT_QUOTA, "shop");
	struct change quota = { .key = quota_key, .quota = { "shop", { 1, 2, 3, 4 }, .max_mb = 5 } };
	struct change_list changes = { 0 };
	struct store store;
	store_init(&store);
	ck_assert_int_eq(change_list_append_copy(&changes, OBJECT_POOL, &pool), 0);
	ck_assert_int_eq(change_list_append(&changes, &quota), 0);
	ck_assert_int_eq(store_apply_update(&store, &changes, false, 1), 0);
	const struct vip_expect of_pool = object_tag_of(&store, &pool_key);
	const struct vip_expect of_quota = object_tag_of(&store, &quota_key);
	const struct ip_addr ids[] = { vip_name_id("pool", "public"), vip_name_id("quota", "shop") };
	ck_assert(ip_addr_equal(&of_pool.vip, &ids[0]) && ip_addr_equal(&of_quota.vip, &ids[1]));
	ck_assert_uint_eq(of_pool.version, 5936427245385191);
	ck_assert_uint_eq(of_quota.version, 950274134572909);
	change_list_fini(&changes);
	store_fini(&store);
}
END_TEST

START_TEST(writers_in_any_order_pass_only_with_what_is_current)
{
	struct {
		struct vip_expect tag;
		uint64_t pps;
	} seen[3];
	unsigned seed = test_seed();
	uint64_t pps = 0;
	begin();
	for (int i = 0; i < 600; i++) {
		const int who = i < 3 ? i : rand_r(&seed) % 3;
		if (i < 3 || rand_r(&seed) % 2 == 0) {
			seen[who].tag = object_tag_of(&state.store, &dip_key);
			seen[who].pps = pps;
			continue;
		}
		const uint64_t wanted = 1 + (uint64_t)rand_r(&seed) % 5;
		const bool passes = seen[who].pps == pps || wanted == pps;
		struct change c = limit(wanted);
		ck_assert_int_eq(put_if(seen[who].tag, &c, 1), passes ? 0 : ERR_CONFLICT);
		pps = passes ? wanted : pps;
		ck_assert_uint_eq(store_lookup_policy(&state.store, &dip_key.addr)->egress_pps, pps);
		if (i % 50 == 0)
			replace_by_snapshot(&state);
	}
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("api-tags", a_cancellation_that_the_switch_overtakes_does_not_delete_the_address,
           a_command_of_several_steps_passes_and_may_be_repeated, a_start_that_only_stops_a_stale_neighbour_passes,
           a_host_and_its_grant_have_one_tag, the_hash_of_a_tag_is_fixed, the_tags_of_pools_and_quotas_are_fixed,
           writers_in_any_order_pass_only_with_what_is_current)
