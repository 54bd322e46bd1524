// Real managers change their leader beside nodes that have standby links.
#include "tests/support/suite.h"

#include <signal.h>

#include "common/io/os/clock.h"
#include "tests/support/virtual_time/virtual_time.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

enum { N_MUXES = 10, N_NODES = 40 };

static struct cluster cluster;
static uv_loop_t loop;
static struct test_node nodes[N_NODES];
static char names[N_NODES][NAME_BYTES];
static uint32_t leader;

static const struct cluster_reply *ask(uint32_t manager)
{
	static struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, manager, &reply));
	return &reply;
}

static uint64_t counter(uint32_t manager, const char *name)
{
	const struct cluster_reply *reply = ask(manager);
	return counter_value(reply->counters, reply->n_counters, name, UINT64_MAX);
}

static uint32_t follower(uint32_t i)
{
	return (leader + i) % cluster.n;
}

static void run_for(uint32_t ms)
{
	const uint64_t until_ms = clock_ms(CLOCK_MONOTONIC) + ms;
	RUN_UNTIL(&loop, clock_ms(CLOCK_MONOTONIC) >= until_ms);
}

static uint32_t count_ups(void)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < N_NODES; i++)
		n += nodes[i].n_ups;
	return n;
}

static void await_standby_links(uint32_t manager, uint32_t n)
{
	for (int i = 0; counter(manager, "standby_links") != n; i++) {
		ck_assert_msg(i < 40, "%llu standby links", (unsigned long long)counter(manager, "standby_links"));
		run_for(250);
	}
}

static void begin(void)
{
	signal(SIGPIPE, SIG_IGN);
	uv_loop_init(&loop);
	cluster_begin(&cluster, 3);
	leader = cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[leader].api, 1);
	for (uint32_t i = 0; i < N_NODES; i++) {
		char addr[IP_ADDR_TEXT_BYTES];
		(void)text_format(names[i], NAME_BYTES, "node%02u", i);
		(void)text_format(addr, sizeof addr, "10.0.1.%u", i + 1);
		test_node_begin(&nodes[i], &loop, &cluster, i < N_MUXES ? ROLE_MUX : ROLE_AGENT, names[i], addr);
	}
	RUN_UNTIL(&loop, count_ups() == N_NODES);
	await_standby_links(follower(1), N_NODES);
	await_standby_links(follower(2), N_NODES);
}

static void end(void)
{
	for (uint32_t i = 0; i < N_NODES; i++)
		test_node_end(&nodes[i]);
	cluster_end(&cluster);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static uint64_t sum_at_followers(const char *name)
{
	return counter(follower(1), name) + counter(follower(2), name);
}

static void kill_leader(void)
{
	cluster_kill(&cluster, leader, SIGKILL);
}

static void stop_leader(void)
{
	cluster_kill(&cluster, leader, SIGTERM);
}

static void freeze_leader(void)
{
	virtual_time_suspend(cluster.managers[leader].pid);
}

static void hand_over(void)
{
	CHECK_RUN("ctl cluster transfer", 0, "leads");
}

// The managers and this test make a few handshakes of their own.
static void check_failover(void (*end_office)(void))
{
	begin();
	const uint64_t n_handshakes = sum_at_followers("handshakes");
	const uint64_t term = ask(leader)->term;
	end_office();
	RUN_UNTIL(&loop, count_ups() == 2 * N_NODES);
	ck_assert_uint_lt(sum_at_followers("handshakes") - n_handshakes, N_NODES / 2);
	ck_assert_uint_eq(sum_at_followers("invitations"), N_NODES);
	ck_assert_uint_eq(sum_at_followers("standby_links"), N_NODES);
	for (uint32_t i = 0; i < N_NODES; i++)
		ck_assert_uint_eq(nodes[i].n_snapshots, 1);
	if (end_office == freeze_leader) {
		// After a split vote, the nodes may have timed the leader out before it has a successor.
		if (ask(follower(1))->term == term + 1)
			ck_assert_str_eq(nodes[N_MUXES].down_reason.text, "another manager leads");
		kill_leader();
	}
	end();
}

START_TEST(the_death_of_a_leader_reconnects_nobody)
{
	check_failover(kill_leader);
}
END_TEST

START_TEST(a_leader_that_stops_reconnects_nobody)
{
	check_failover(stop_leader);
}
END_TEST

START_TEST(nodes_leave_a_leader_that_hangs_as_soon_as_it_has_a_successor)
{
	check_failover(freeze_leader);
}
END_TEST

START_TEST(a_handover_reconnects_nobody)
{
	check_failover(hand_over);
}
END_TEST

START_TEST(standby_links_last_while_idle_and_return_to_a_manager_that_restarts)
{
	begin();
	const uint64_t n_handshakes = counter(follower(2), "handshakes");
	cluster_kill(&cluster, follower(1), SIGKILL);
	cluster_start(&cluster, follower(1));
	for (uint32_t ms = 0; ms < CONN_STANDBY_DEAD_MS + CONN_STANDBY_PING_MS; ms += 10000)
		run_for(10000);
	ck_assert_uint_eq(sum_at_followers("standby_links"), 2 * N_NODES);
	ck_assert_uint_lt(counter(follower(2), "handshakes") - n_handshakes, N_NODES);
	ck_assert_uint_eq(count_ups(), N_NODES);
	end();
}
END_TEST

// An agent takes an attachment back if no manager is heard after it.
START_TEST(a_node_that_waits_for_an_invitation_keeps_hearing_the_manager_that_is_left)
{
	begin();
	freeze_leader();
	virtual_time_suspend(cluster.managers[follower(1)].pid);
	const struct manager_link *link = nodes[N_MUXES].link;
	for (int i = 0; i < 30; i++) {
		run_for(500);
		ck_assert_uint_ge(manager_link_heard_ms(link) + 4000, uv_now(&loop));
	}
	ck_assert(!manager_link_is_up(link));
	kill_leader();
	cluster_kill(&cluster, follower(1), SIGKILL);
	end();
}
END_TEST

START_TEST(a_revocation_closes_the_standby_links_of_its_node)
{
	begin();
	CHECK_RUN("ctl pki revoke agent/node39", 0, "revoked");
	await_standby_links(follower(1), N_NODES - 1);
	await_standby_links(follower(2), N_NODES - 1);
	kill_leader();
	RUN_UNTIL(&loop, count_ups() == 2 * N_NODES - 1);
	run_for(3000);
	ck_assert_uint_eq(nodes[N_NODES - 1].n_ups, 1);
	end();
}
END_TEST

SUITE_MAIN("cluster standby", a_node_that_waits_for_an_invitation_keeps_hearing_the_manager_that_is_left,
           the_death_of_a_leader_reconnects_nobody, a_leader_that_stops_reconnects_nobody,
           nodes_leave_a_leader_that_hangs_as_soon_as_it_has_a_successor, a_handover_reconnects_nobody,
           standby_links_last_while_idle_and_return_to_a_manager_that_restarts,
           a_revocation_closes_the_standby_links_of_its_node)
