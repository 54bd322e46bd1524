// In a large cluster, idle agents without standby links take longest to leave a leader that hangs. Its successor must
// wait for them.
#include "tests/support/suite.h"

#include <signal.h>
#include <string.h>

#include "common/base/check.h"
#include "common/io/os/clock.h"
#include "common/io/rpc/manager_link_parts.h"
#include "manager/core/health/ping_pace.h"
#include "tests/support/virtual_time/virtual_time.h"
#include "tests/unit/manager/cluster.h"

#define HOSTS_PER_COMMAND 500
#define LOOK_MS 200

static struct cluster cluster;
static uv_loop_t loop;
static struct test_node agent;

static void add_absent_hosts(uint32_t n_hosts)
{
	static char text[HOSTS_PER_COMMAND * 40];
	for (uint32_t i = 0; i < n_hosts;) {
		text[0] = '\0';
		for (uint32_t k = 0; k < HOSTS_PER_COMMAND && i < n_hosts; k++, i++) {
			const size_t n = strlen(text);
			CHECK(text_format(text + n, sizeof text - n, "%shost h%05u 10.1.%u.%u", k > 0 ? " ; " : "", i, i / 200,
			                  i % 200 + 1));
		}
		(void)cluster_must(&cluster, text);
	}
}

static void run_for(uint32_t ms)
{
	const uint64_t until_ms = clock_ms(CLOCK_MONOTONIC) + ms;
	RUN_UNTIL(&loop, clock_ms(CLOCK_MONOTONIC) >= until_ms); // the agent's pings wake the loop
}

static uint64_t leader_counter(const char *name)
{
	static struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, cluster_leader(&cluster), &reply));
	return counter_value(reply.counters, reply.n_counters, name, UINT64_MAX);
}

// One agent is the worst case, since each arrival of another would make the successor wait longer.
static void check_successor(uint32_t n_hosts, uint32_t pause_ms)
{
	uv_loop_init(&loop);
	cluster_begin(&cluster, 3);
	(void)cluster_must(&cluster, "settings 60 host_gone_ms=500 fail_static=100");
	add_absent_hosts(n_hosts - 1);
	test_node_begin(&agent, &loop, &cluster, ROLE_AGENT, "near", "10.0.0.21");
	agent.reports = true;
	RUN_UNTIL(&loop, manager_link_is_up(agent.link));
	while (leader_counter("hosts_silent") < n_hosts - 1)
		run_for(LOOK_MS);
	run_for(CONN_SUBSCRIBER_DEAD_MS);

	link_close_standbys(agent.link); // as after the followers have just restarted
	for (uint32_t i = 0; i < REPLICAS_MAX; i++)
		agent.link->standbys[i].standby_after_ms = UINT64_MAX;
	const uint32_t old = cluster_leader(&cluster);
	const uint64_t heard_ms = manager_link_heard_ms(agent.link);
	RUN_UNTIL(&loop, manager_link_heard_ms(agent.link) != heard_ms); // the whole pause lies ahead
	const uint64_t version = agent.store.version;
	const uint64_t stopped_ms = clock_ms(CLOCK_MONOTONIC);
	virtual_time_suspend(cluster.managers[old].pid);
	RUN_UNTIL(&loop, agent.n_ups == 2);
	ck_assert_uint_ge(clock_ms(CLOCK_MONOTONIC) - stopped_ms, CONN_SUBSCRIBER_DEAD_MS + pause_ms - 10);
	cluster_kill(&cluster, old, SIGKILL);
	run_for(2 * CONN_DEAD_MS);
	ck_assert_uint_eq(leader_counter("marks_proposed"), 0);
	ck_assert_uint_eq(agent.store.version, version);
	ck_assert_uint_eq(agent.n_ups, 2);

	test_node_end(&agent);
	cluster_end(&cluster);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}

START_TEST(the_successor_of_a_leader_that_hangs_marks_no_live_host)
{
	check_successor(PING_PACE_USUAL_HOSTS, CONN_PING_PAUSE_USUAL_MS);
}
END_TEST

START_TEST(nor_does_it_at_the_slow_pace_of_pings)
{
	check_successor(PING_PACE_USUAL_HOSTS + 1, CONN_PING_PAUSE_MAX_MS);
}
END_TEST

SUITE_MAIN("silent leader", the_successor_of_a_leader_that_hangs_marks_no_live_host,
           nor_does_it_at_the_slow_pace_of_pings)
