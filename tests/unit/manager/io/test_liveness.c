// How fast a leader and an agent notice each other's death, in small and large clusters. No mux probes the hosts.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/check.h"
#include "common/model/limits.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/roster.h"
#include "tests/support/cloud_state.h"
#include "tests/unit/manager/inner_manager.h"

#define GONE_MS 2000
#define STEP_MS 10 // between two iterations of the loops
#define SLACK_MS (4 * STEP_MS) // for the iterations that a message and its consequence take
#define IDLE_MS 10000

#define MANY_HOSTS 10000 // the most that keep the usual pace

static const struct size {
	uint32_t n_hosts;
	uint32_t ping_ms; // of the leader to an idle agent
} sizes[] = { { 3, 500 }, { 2000, 500 }, { 4000, 1000 }, { MANY_HOSTS, 2500 } };

static struct inner_manager m;
static struct test_node node;
static uv_loop_t node_loop;

enum running { LEADER = 1, NODE = 2, BOTH = LEADER | NODE };

static uint64_t now_ms(void)
{
	return clock_ms(CLOCK_MONOTONIC);
}

// The side whose loop does not run is silent, like a machine that has lost its power.
static void step(enum running who)
{
	clock_sleep(STEP_MS);
	if (who & LEADER)
		uv_run(&m.loop, UV_RUN_NOWAIT);
	if (who & NODE)
		uv_run(&node_loop, UV_RUN_NOWAIT);
}

static void run_for(enum running who, uint32_t ms)
{
	for (const uint64_t until_ms = now_ms() + ms; now_ms() < until_ms;)
		step(who);
}

static const struct store *store(void)
{
	return &m.server->machine.state.store;
}

// All other hosts are gone already, so that only the node's own state changes.
static void begin(uint32_t n_hosts, enum node_role role)
{
	enum { HOSTS_PER_COMMAND = 500 };
	static char text[HOSTS_PER_COMMAND * 40];
	inner_manager_begin(&m);
	inner_manager_commit(&m, "settings 60 host_gone_ms=2000 fail_static=100");
	for (uint32_t i = 1; i < n_hosts;) {
		text[0] = '\0';
		for (uint32_t k = 0; k < HOSTS_PER_COMMAND && i < n_hosts; k++, i++) {
			const size_t n = strlen(text);
			CHECK(text_format(text + n, sizeof text - n, "%shost h%05u 10.1.%u.%u", k > 0 ? " ; " : "", i, i / 200,
			                  i % 200 + 1));
		}
		inner_manager_commit(&m, text);
	}
	inner_manager_commit(&m, "host near 10.0.0.21");
	uv_loop_init(&node_loop);
	test_node_begin(&node, &node_loop, &m.cluster, role, role == ROLE_MUX ? "mux1" : "near",
	                role == ROLE_MUX ? "10.0.0.31" : "10.0.0.21");
	node.reports = role == ROLE_AGENT;
	while (store()->gone_hosts.n < n_hosts - (role == ROLE_AGENT))
		step(BOTH);
	run_for(BOTH, IDLE_MS);
}

static void end(void)
{
	test_node_end(&node);
	uv_run(&node_loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&node_loop), 0);
	inner_manager_end(&m);
}

static bool is_gone(void)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, "near");
	return store_lookup_mark(store(), &key) != NULL;
}

// Returns the time since the ping before.
static uint64_t await_ping(void)
{
	const uint64_t before_ms = manager_link_heard_ms(node.link);
	while (manager_link_heard_ms(node.link) == before_ms)
		step(BOTH);
	return manager_link_heard_ms(node.link) - before_ms;
}

static uint64_t time_to_leave_leader(void)
{
	const uint64_t began_ms = now_ms();
	while (manager_link_is_up(node.link))
		step(NODE);
	return now_ms() - began_ms;
}

static void assert_about(uint64_t ms, uint64_t expected_ms)
{
	ck_assert_msg(ms + SLACK_MS >= expected_ms && ms <= expected_ms + SLACK_MS, "%llu ms instead of %llu",
	              (unsigned long long)ms, (unsigned long long)expected_ms);
}

START_TEST(a_dead_host_is_gone_as_soon_in_a_cluster_of_any_size)
{
	for (const struct size *s = sizes; s < sizes + sizeof sizes / sizeof *sizes; s++) {
		begin(s->n_hosts, ROLE_AGENT);
		for (uint32_t phase_ms = 0; phase_ms < s->ping_ms; phase_ms += 310) {
			(void)await_ping();
			run_for(BOTH, phase_ms);
			const uint64_t silent_ms = node_silent_ms(roster_lookup(m.server->roster, ROLE_AGENT, "near"));
			const uint64_t died_ms = now_ms();
			ck_assert_uint_le(silent_ms, CONN_SUBSCRIBER_PING_MS + SLACK_MS);
			while (!is_gone())
				step(LEADER);
			ck_assert_uint_le(now_ms() - died_ms, GONE_MS + SLACK_MS);
			while (is_gone())
				step(BOTH);
			run_for(BOTH, 2 * CONN_SUBSCRIBER_DEAD_MS);
		}
		end();
	}
}
END_TEST

START_TEST(only_the_leader_of_a_large_cluster_pings_an_idle_agent_less_often)
{
	for (const struct size *s = sizes; s < sizes + sizeof sizes / sizeof *sizes; s++) {
		begin(s->n_hosts, ROLE_AGENT);
		assert_about(await_ping(), s->ping_ms);
		assert_about(await_ping(), s->ping_ms);
		ck_assert_uint_eq(node.n_ups, 1);
		assert_about(time_to_leave_leader(), s->ping_ms - CONN_SUBSCRIBER_PING_MS + CONN_SUBSCRIBER_DEAD_MS);
		end();
	}
}
END_TEST

START_TEST(muxes_get_their_pings_as_often_in_a_large_cluster)
{
	begin(MANY_HOSTS, ROLE_MUX);
	inner_manager_commit(&m, "settings 60 host_gone_ms=0"); // or the mux is asked about the gone hosts
	run_for(BOTH, IDLE_MS);
	(void)await_ping();
	assert_about(await_ping(), CONN_SUBSCRIBER_PING_MS);
	assert_about(time_to_leave_leader(), CONN_SUBSCRIBER_DEAD_MS);
	end();
}
END_TEST

START_TEST(an_agent_that_has_sent_something_does_not_wait_out_the_pause)
{
	begin(MANY_HOSTS, ROLE_AGENT);
	(void)await_ping();
	test_node_tell_state(&node, "ready"); // it gets no answer, but ends the leader's pause too
	assert_about(await_ping(), CONN_SUBSCRIBER_PING_MS);
	ck_assert_uint_eq(node.n_ups, 1);
	ck_assert(test_node_ask(&node, "10.1.1.11", 1, 8));
	assert_about(time_to_leave_leader(), CONN_SUBSCRIBER_DEAD_MS);
	end();
}
END_TEST

START_TEST(an_agent_cannot_announce_a_pause_of_its_own)
{
	begin(sizes[0].n_hosts, ROLE_AGENT);
	const struct message ping = { .type = MESSAGE_PING, .pause_ms = CONN_PING_PAUSE_MAX_MS };
	ck_assert_int_eq(manager_link_send(node.link, &ping), 0);
	const uint64_t died_ms = now_ms();
	while (!is_gone())
		step(LEADER);
	assert_about(now_ms() - died_ms, GONE_MS);
	end();
}
END_TEST

// Returns the longest time between two words of the idle node.
static uint64_t measure_pace(void)
{
	uint64_t longest_ms = 0;
	for (const uint64_t until_ms = now_ms() + IDLE_MS; now_ms() < until_ms;) {
		step(BOTH);
		const uint64_t silent_ms = node_silent_ms(m.server->roster->items[0]);
		if (silent_ms > longest_ms)
			longest_ms = silent_ms;
	}
	return longest_ms;
}

static uint64_t time_to_mark_host(void)
{
	while (node_silent_ms(m.server->roster->items[0]) > 0)
		step(BOTH);
	const uint64_t died_ms = now_ms();
	while (!is_gone())
		step(LEADER);
	return now_ms() - died_ms;
}

// Names the hosts' prefix, so that no agent hears of a new host.
static void cover_hosts(void)
{
	struct change settings = { .key.kind = OBJECT_SETTINGS, .settings = store()->settings };
	struct change_list changes = { 0 };
	settings.settings.n_host_prefixes = 1;
	CHECK(ip_prefix_parse("10.0.0.0/8", &settings.settings.host_prefixes[0], NULL) == 0);
	CHECK(change_list_append(&changes, &settings) == 0);
	cloud_state_apply(&m.server->machine.state, &changes);
	m.server->has_updates = true;
}

START_TEST(the_pace_slows_down_beyond_ten_thousand_hosts_and_returns_without_a_lost_connection)
{
	begin(10000, ROLE_AGENT);
	cover_hosts();
	assert_about(measure_pace(), 500);
	inner_manager_commit(&m, "host more 10.0.0.22");
	assert_about(measure_pace(), 1000);
	for (int i = 0; i < 10; i++) // until a listener with few peers has aligned its pings
		(void)await_ping();
	assert_about(await_ping(), 4000);
	inner_manager_commit(&m, "-host more");
	run_for(BOTH, 100);
	assert_about(measure_pace(), 500);
	ck_assert_uint_eq(node.n_ups, 1);
	assert_about(time_to_mark_host(), GONE_MS);
	end();
}
END_TEST

START_TEST(a_setting_names_the_pace_in_a_site_of_any_size_and_a_dead_host_is_gone_after_three_pings)
{
	begin(3, ROLE_AGENT);
	inner_manager_commit(&m, "settings 60 host_gone_ms=500 fail_static=100 agent_ping_ms=1000");
	assert_about(measure_pace(), 1000);
	ck_assert_uint_eq(node.n_ups, 1);
	assert_about(time_to_mark_host(), 3000);
	end();
	begin(10001, ROLE_AGENT);
	inner_manager_commit(&m, "settings 60 host_gone_ms=2000 fail_static=100 agent_ping_ms=500");
	run_for(BOTH, 100);
	assert_about(measure_pace(), 500);
	end();
}
END_TEST

START_TEST(muxes_keep_their_pace)
{
	begin(3, ROLE_MUX);
	inner_manager_commit(&m, "settings 60 host_gone_ms=2000 fail_static=100 agent_ping_ms=1000");
	assert_about(measure_pace(), 500);
	end();
}
END_TEST

SUITE_MAIN("liveness", the_pace_slows_down_beyond_ten_thousand_hosts_and_returns_without_a_lost_connection,
           a_setting_names_the_pace_in_a_site_of_any_size_and_a_dead_host_is_gone_after_three_pings,
           muxes_keep_their_pace, a_dead_host_is_gone_as_soon_in_a_cluster_of_any_size,
           only_the_leader_of_a_large_cluster_pings_an_idle_agent_less_often,
           muxes_get_their_pings_as_often_in_a_large_cluster,
           an_agent_that_has_sent_something_does_not_wait_out_the_pause, an_agent_cannot_announce_a_pause_of_its_own)
