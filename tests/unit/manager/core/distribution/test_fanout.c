// In a cloud with tenants, groups and SNAT, a change reaches the hosts that it concerns, as a delta, and no others.
#include "tests/support/suite.h"

#include "manager/core/distribution/distribution.h"
#include "manager/core/distribution/fanout.h"
#include "tests/support/cloud_state.h"
#include "tests/unit/manager/objects.h"

#define HOSTS_MAX (FANOUT_WIDE_HOSTS + 1)

static struct cloud cloud;
static struct cluster_state state;
static struct fanout fanout;
static struct distribution agents[HOSTS_MAX];

struct sent {
	uint32_t n_updates;
	uint32_t n_snapshots;
	uint32_t n_changes;
	uint32_t n_hosts; // among the changes
};

static struct sent serve_all(void)
{
	struct sent sent = { 0 };
	struct distribution_update u;
	for (struct distribution *d = agents; d < agents + cloud.n_hosts; d++) {
		if (!distribution_is_due(d, &state, LEASE_FLOOR_NONE))
			continue;
		CHECK(distribution_take_update(d, &state, LEASE_FLOOR_NONE, &u) == 0 &&
		      distribution_on_ack(d, u.to_version, u.lease_version, NULL) == 0);
		sent.n_updates++;
		sent.n_snapshots += u.from_version == 0;
		sent.n_changes += u.changes.n;
		for (uint32_t i = 0; i < u.changes.n; i++)
			sent.n_hosts += u.changes.items[i].key.kind == OBJECT_HOST;
		distribution_update_fini(&u);
	}
	return sent;
}

static struct sent subscribe_all(uint64_t version)
{
	for (uint32_t i = 0; i < cloud.n_hosts; i++)
		distribution_init(&agents[i], AUDIENCE_AGENT, store_host(&state.store, i)->name, CLOUD_CLUSTER_ID, version, 0,
		                  &state);
	return serve_all();
}

static void begin(uint32_t n_hosts, uint32_t vms_per_tenant)
{
	cloud = cloud_default(n_hosts);
	cloud.vms_per_host = 1;
	cloud.vms_per_vip = vms_per_tenant;
	cloud.vms_per_tenant = vms_per_tenant;
	cloud.has_snat = n_hosts < FANOUT_WIDE_HOSTS;
	cloud_state_init(&state, &cloud);
	fanout = fanout_begin(&state);
}

static void put(struct change c)
{
	struct change_list list = { 0 };
	CHECK(change_list_append(&list, &c) == 0);
	cloud_state_apply(&state, &list);
}

// Of a further VM on the first host.
static void vm_event(uint32_t vm, uint32_t tenant, enum cloud_event event)
{
	struct change_list list = { 0 };
	cloud_add_event(&cloud, (struct cloud_vm){ .number = 1000 + vm, .tenant = tenant }, event, &list);
	cloud_state_apply(&state, &list);
}

// A host counts once for each of its topics.
static uint32_t count_woken(uint64_t now_us)
{
	uint32_t n = 0;
	for (const struct topic *t; (t = fanout_next(&fanout, &state, mono_from_us(now_us))) != NULL;)
		n += fanout_n_hosts(&state, t);
	return n;
}

START_TEST(a_tenant_comes_to_a_host_and_leaves_it_by_deltas_to_its_own_hosts)
{
	begin(40, 4);
	(void)subscribe_all(0);
	for (enum cloud_event event = CLOUD_ATTACH; event <= CLOUD_DETACH; event++) {
		vm_event(0, 3, event);
		ck_assert_uint_le(count_woken(0), 6);
		const struct sent sent = serve_all();
		ck_assert_uint_eq(sent.n_updates, 5);
		ck_assert_uint_eq(sent.n_snapshots, 0);
		ck_assert_uint_eq(sent.n_changes, 4 + 7); // the first host: the DIP, the group and five policies
	}
	put(cloud_put_vip(&cloud, 2, false, 5));
	ck_assert_uint_eq(count_woken(0), 4);
	ck_assert_uint_eq(serve_all().n_updates, 4);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_host_within_the_prefixes_is_news_to_no_agent)
{
	begin(40, 4);
	ck_assert_uint_eq(subscribe_all(0).n_hosts, 40);
	put(cloud_put_host(&cloud, 40));
	ck_assert_uint_eq(serve_all().n_updates, 0);
	must_apply(&state, "host outlier 10.9.0.1");
	ck_assert_uint_eq(serve_all().n_hosts, 40);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_agent_is_up_to_date_until_the_first_version_that_concerns_it)
{
	begin(40, 4);
	(void)subscribe_all(0);
	const uint64_t version = state.store.version;
	put(cloud_put_vip(&cloud, 1, false, 2));
	put(cloud_put_vip(&cloud, 0, false, 2));
	put(cloud_put_vip(&cloud, 0, false, 3));
	ck_assert_uint_eq(distribution_version(&agents[4], &state), version);
	ck_assert_uint_eq(distribution_version(&agents[0], &state), version + 1);
	ck_assert_uint_eq(distribution_version(&agents[8], &state), version + 3);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_agent_with_many_topics_is_behind_only_after_a_change_that_concerns_it)
{
	cloud = cloud_default(2);
	cloud.vms_per_host = 64;
	cloud.vms_per_vip = cloud.vms_per_tenant = 1;
	cloud_state_init(&state, &cloud);
	for (int step = 0; step < 3; step++) {
		(void)subscribe_all(0);
		const uint64_t version = state.store.version;
		if (step == 0)
			put(cloud_put_vip(&cloud, 0, false, 2));
		else if (step == 1)
			vm_event(0, 0, CLOUD_ATTACH);
		else
			must_apply(&state, "host outlier 10.9.0.1");
		ck_assert_uint_eq(distribution_version(&agents[0], &state), version);
		ck_assert_uint_eq(distribution_version(&agents[1], &state), version + (step < 2));
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(beyond_the_ring_only_agents_that_missed_something_get_a_snapshot)
{
	begin(40, 4);
	const uint64_t version = state.store.version;
	const uint32_t n_topics = state.audiences.topics.n;
	put(cloud_put_group(99)); // no host follows this tenant
	while (state.audiences.topics.last_seq <= fanout.seq + TOPICS_LOG_CAPACITY + 2) {
		vm_event(0, 3, CLOUD_ATTACH);
		vm_event(0, 3, CLOUD_DETACH);
	}
	ck_assert_uint_eq(state.audiences.topics.n, n_topics);
	ck_assert_uint_eq(count_woken(0), 40);
	ck_assert_uint_eq(subscribe_all(version).n_snapshots, 5);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_hour_later_the_ring_is_empty_and_only_agents_that_missed_something_get_a_snapshot)
{
	begin(40, 4);
	const uint64_t version = state.store.version;
	const uint32_t n_topics = state.audiences.topics.n;
	vm_event(0, 3, CLOUD_ATTACH);
	put(cloud_put_group(99)); // no host follows this tenant
	put((struct change){
		.key = object_key_of_addr(OBJECT_GROUP, (struct ip_addr[]){ security_group_id("tenant00099", "servers") }),
		.is_delete = true });
	const uint64_t now_ms = state.audiences.topics.now_s * 1000ULL;
	topics_expire(&state.audiences.topics, now_ms + (TOPICS_LOG_AGE_S - 1) * 1000ULL);
	ck_assert_uint_eq(subscribe_all(version).n_snapshots, 0);
	topics_expire(&state.audiences.topics, now_ms + TOPICS_LOG_AGE_S * 1000ULL);
	ck_assert_uint_eq(state.audiences.topics.n_entries, 0);
	ck_assert_uint_eq(state.audiences.topics.n, n_topics);
	ck_assert_uint_eq(subscribe_all(version).n_snapshots, 5);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(neither_expiry_nor_a_clock_that_goes_back_gives_a_connected_agent_a_snapshot)
{
	begin(40, 4);
	(void)subscribe_all(0);
	struct topics *topics = &state.audiences.topics;
	for (enum cloud_event event = CLOUD_ATTACH; event <= CLOUD_DETACH; event++) {
		topics_expire(topics, (topics->now_s + TOPICS_LOG_AGE_S) * 1000ULL);
		ck_assert_uint_eq(topics->n_entries, 0);
		ck_assert_uint_eq(serve_all().n_updates, 0);
		vm_event(0, 3, event);
		topics_expire(topics, (topics->now_s - 10) * 1000ULL);
		topics->now_s += 10;
		const struct sent sent = serve_all();
		ck_assert_uint_eq(sent.n_updates, 5);
		ck_assert_uint_eq(sent.n_snapshots, 0);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_ipv6_address_reaches_all_hosts_once_and_not_with_each_start)
{
	for (int has_vias = 0; has_vias < 2; has_vias++) {
		cloud = cloud_default(40);
		cloud.vms_per_host = 1;
		cloud.vms_per_vip = cloud.vms_per_tenant = 4;
		cloud.has_ip6 = true;
		cloud.has_vias = has_vias;
		cloud.has_prefixes = false;
		cloud_state_init(&state, &cloud);
		(void)subscribe_all(0);
		ck_assert_uint_eq(audiences_count_address_followers(&state), 40);
		const enum cloud_event events[] = { CLOUD_START, CLOUD_STOP, CLOUD_START, CLOUD_STOP, CLOUD_DETACH };
		const uint32_t n_updates[] = { 40, 5, 5, 5, 40 };
		for (size_t i = 0; i < sizeof events / sizeof *events; i++) {
			vm_event(0, 3, events[i]);
			ck_assert_uint_le(serve_all().n_updates, n_updates[i]);
		}
		cloud.has_prefixes = true;
		put(cloud_put_settings(&cloud));
		ck_assert_uint_eq(audiences_count_address_followers(&state), 0);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_restarted_leader_sends_deltas_from_the_version_of_its_snapshot_on)
{
	begin(40, 4);
	const uint64_t version = state.store.version;
	replace_by_snapshot(&state);
	ck_assert_uint_eq(subscribe_all(version).n_changes, 0);
	vm_event(0, 3, CLOUD_START);
	ck_assert_uint_eq(subscribe_all(version).n_changes, 4 + 7);
	ck_assert_uint_eq(subscribe_all(version - 1).n_snapshots, 40);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_agent_that_is_ahead_of_a_restored_backup_gets_a_snapshot)
{
	struct state_snapshot backup;
	begin(40, 4);
	const uint64_t version = state.store.version;
	ck_assert_int_eq(cluster_state_get_snapshot(&state, &backup), 0);
	cluster_state_fini(&state);
	ck_assert_int_eq(cluster_state_init(&state), 0);
	state.store.schema = SCHEMA_KNOWN;
	ck_assert_int_eq(cluster_state_adopt(&state, &backup, CLOUD_TIME_MS, NULL), 0);
	ck_assert_uint_eq(subscribe_all(version + 1).n_snapshots, 40);
	ck_assert_uint_eq(subscribe_all(state.store.version).n_snapshots, 0);
	state_snapshot_fini(&backup);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(changes_of_a_wide_tenant_are_gathered_and_those_of_its_vip_are_not)
{
	for (uint32_t n = FANOUT_WIDE_HOSTS; n <= HOSTS_MAX; n++) {
		const bool is_wide = n > FANOUT_WIDE_HOSTS;
		const uint64_t pause_us = (uint64_t)n * FANOUT_HOST_US;
		begin(n, n);
		vm_event(0, 0, CLOUD_START);
		ck_assert_uint_eq(count_woken(0), n + 1);
		const uint64_t version = state.store.version;
		for (uint32_t vm = 1; vm < 4; vm++) {
			vm_event(vm, 0, CLOUD_START);
			ck_assert_uint_eq(count_woken(vm), is_wide ? 1 : n + 1);
		}
		put(cloud_put_vip(&cloud, 0, false, 2));
		ck_assert_uint_eq(count_woken(pause_us - 1), n);
		ck_assert_uint_eq(fanout.version, is_wide ? version : state.store.version);
		ck_assert_uint_eq(count_woken(pause_us), is_wide ? n : 0);
		ck_assert_uint_eq(fanout.version, state.store.version);
		cluster_state_fini(&state);
	}
}
END_TEST

SUITE_MAIN("fanout", neither_expiry_nor_a_clock_that_goes_back_gives_a_connected_agent_a_snapshot,
           an_ipv6_address_reaches_all_hosts_once_and_not_with_each_start,
           an_hour_later_the_ring_is_empty_and_only_agents_that_missed_something_get_a_snapshot,
           a_tenant_comes_to_a_host_and_leaves_it_by_deltas_to_its_own_hosts,
           a_host_within_the_prefixes_is_news_to_no_agent,
           an_agent_is_up_to_date_until_the_first_version_that_concerns_it,
           an_agent_with_many_topics_is_behind_only_after_a_change_that_concerns_it,
           beyond_the_ring_only_agents_that_missed_something_get_a_snapshot,
           a_restarted_leader_sends_deltas_from_the_version_of_its_snapshot_on,
           an_agent_that_is_ahead_of_a_restored_backup_gets_a_snapshot,
           changes_of_a_wide_tenant_are_gathered_and_those_of_its_vip_are_not)
