// What the updates of many muxes cost a leader, in deltas and rounds.
#include "tests/support/suite.h"

#include <string.h>

#include "manager/core/distribution/distribution.h"
#include "manager/io/peers/mux_rounds.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "manager/io/snat/snat_service.h"
#include "tests/support/cloud_state.h"
#include "tests/unit/manager/inner_manager.h"

#define N_MUXES 40
#define N_LARGE (MUX_ROUNDS_LARGE_CHANGES + 1)
#define PAUSE_MS (N_MUXES * MUX_ROUNDS_MUX_US / 1000)

static struct inner_manager m;
static struct test_node muxes[N_MUXES];
static char names[N_MUXES][NAME_BYTES];
static uint32_t n_muxes;

static uint64_t counter(const char *name)
{
	struct counter counters[CLUSTER_COUNTERS_MAX];
	uint32_t n = 0;
	mux_rounds_hooks.fill(m.server, counters, &n);
	return counter_value(counters, n, name, UINT64_MAX);
}

static uint32_t count_current(void)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < m.server->roster->n_muxes; i++)
		n += node_version(m.server->roster->items[i]) == m.server->machine.state.store.version;
	return n;
}

// Runs the loop for one iteration, without time passing.
static void iterate(void)
{
	uv_run(&m.loop, UV_RUN_NOWAIT);
}

static void run_for(uint32_t ms)
{
	for (uint32_t i = 0; i < ms; i++) {
		clock_sleep(1);
		iterate();
	}
}

static void begin(uint32_t n)
{
	inner_manager_begin(&m);
	m.server->machine.state.store.settings.keys_rotate_s = 0; // put_vips may move the time ahead by days
	for (n_muxes = 0; n_muxes < n; n_muxes++) {
		char addr[IP_ADDR_TEXT_BYTES];
		(void)text_format(names[n_muxes], NAME_BYTES, "mux%02u", n_muxes);
		(void)text_format(addr, sizeof addr, "10.0.9.%u", n_muxes + 1);
		test_node_begin(&muxes[n_muxes], &m.loop, &m.cluster, ROLE_MUX, names[n_muxes], addr);
	}
	RUN_UNTIL(&m.loop, count_current() == n);
	run_for(2 * PAUSE_MS);
}

static void end(void)
{
	for (uint32_t i = 0; i < n_muxes; i++)
		test_node_end(&muxes[i]);
	inner_manager_end(&m);
}

static void change_vip(uint32_t port)
{
	char text[80];
	(void)text_format(text, sizeof text, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:%u", port);
	inner_manager_commit(&m, text);
}

START_TEST(one_delta_serves_all_muxes_and_a_change_after_a_quiet_time_waits_for_nothing)
{
	begin(N_MUXES);
	const uint64_t n_made = counter("mux_deltas_made");
	const uint64_t n_sent = counter("mux_deltas_sent");
	change_vip(1);
	iterate();
	ck_assert_uint_eq(counter("mux_deltas_sent"), n_sent + N_MUXES);
	ck_assert_uint_eq(counter("mux_deltas_made"), n_made + 1);
	RUN_UNTIL(&m.loop, count_current() == N_MUXES);
	for (uint32_t i = 0; i < N_MUXES; i++)
		ck_assert_uint_eq(muxes[i].store.vips.n, 1);
	end();
}
END_TEST

static uint64_t count_rounds_for_changes(uint32_t n_changes)
{
	const uint64_t n_rounds = counter("mux_rounds");
	for (uint32_t i = 1; i <= n_changes; i++) {
		change_vip(i);
		run_for(1);
		iterate();
		iterate();
	}
	RUN_UNTIL(&m.loop, count_current() == n_muxes);
	return counter("mux_rounds") - n_rounds;
}

START_TEST(changes_gather_between_the_rounds_of_many_muxes)
{
	begin(N_MUXES);
	ck_assert_uint_le(count_rounds_for_changes(10 * PAUSE_MS), 12);
	end();
}
END_TEST

START_TEST(a_few_muxes_get_each_change_at_once)
{
	begin(MUX_ROUNDS_FEW);
	ck_assert_uint_eq(count_rounds_for_changes(100), 100);
	end();
}
END_TEST

START_TEST(the_pause_between_rounds_does_not_count_towards_fencing)
{
	begin(N_MUXES);
	change_vip(1);
	iterate();
	ck_assert_uint_ge(m.server->snat->muxes.delay_us, PAUSE_MS * 1000);
	end();
	begin(MUX_ROUNDS_FEW);
	change_vip(1);
	iterate();
	ck_assert_uint_eq(m.server->snat->muxes.delay_us, 0);
	end();
}
END_TEST

static void put_vips(uint32_t n, uint16_t port)
{
	struct cloud cloud = cloud_default(1000);
	struct change_list list = { 0 };
	cloud.vms_per_vip = 1;
	for (uint32_t i = 0; i < n; i++) {
		struct change c = cloud_put_vip(&cloud, i, false, port);
		ck_assert_int_eq(change_list_append(&list, &c), 0);
		if (list.n == 500 || i + 1 == n)
			cloud_state_apply(&m.server->machine.state, &list);
	}
	m.server->has_updates = true;
}

START_TEST(two_changes_of_every_vip_are_one_delta_in_parts_and_no_snapshot)
{
	enum { N_VIPS = CHANGE_LOG_CAPACITY / 2 };
	begin(3);
	const uint64_t n_made = counter("mux_deltas_made");
	put_vips(N_VIPS, 1);
	put_vips(N_VIPS, 2);
	ck_assert_uint_gt(m.server->machine.state.log.n, CHANGE_LOG_CAPACITY);
	iterate();
	const struct node *first = m.server->roster->items[0];
	ck_assert(first->round.update != NULL && first->round.n_parts_sent == 1);
	ck_assert_uint_eq(counter("mux_deltas_made"), n_made + 1);
	RUN_UNTIL(&m.loop, count_current() == n_muxes);
	for (uint32_t i = 0; i < n_muxes; i++)
		ck_assert(muxes[i].n_snapshots == 1 && muxes[i].store.vips.n == N_VIPS);
	end();
}
END_TEST

// Each mux seems to have other leases, so no two can share a delta.
START_TEST(muxes_wait_for_room_when_each_needs_a_large_delta_of_its_own)
{
	begin(MUX_ROUNDS_LARGE_MAX + 2);
	for (uint32_t i = 0; i < n_muxes; i++)
		node_distribution(m.server->roster->items[i])->lease_base = i + 1;
	const uint64_t n_made = counter("mux_deltas_made");
	put_vips(N_LARGE, 1);
	iterate();
	ck_assert_uint_eq(counter("mux_deltas_made"), n_made + MUX_ROUNDS_LARGE_MAX);
	RUN_UNTIL(&m.loop, count_current() == n_muxes);
	end();
}
END_TEST

START_TEST(a_leader_that_loses_its_office_within_a_delta_sends_it_anew)
{
	begin(3);
	put_vips(N_LARGE, 1);
	iterate();
	inner_manager_lead(false);
	inner_manager_lead(true);
	RUN_UNTIL(&m.loop, count_current() == n_muxes);
	for (uint32_t i = 0; i < n_muxes; i++)
		ck_assert(muxes[i].n_snapshots == 1 && muxes[i].store.vips.n == N_LARGE);
	end();
}
END_TEST

SUITE_MAIN("mux rounds", one_delta_serves_all_muxes_and_a_change_after_a_quiet_time_waits_for_nothing,
           changes_gather_between_the_rounds_of_many_muxes, a_few_muxes_get_each_change_at_once,
           the_pause_between_rounds_does_not_count_towards_fencing,
           two_changes_of_every_vip_are_one_delta_in_parts_and_no_snapshot,
           muxes_wait_for_room_when_each_needs_a_large_delta_of_its_own,
           a_leader_that_loses_its_office_within_a_delta_sends_it_anew)
