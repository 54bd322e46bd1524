// Small runs of the simulator on servers with shared uplinks. tests/sim/seeds.txt has the large ones.
#include "tests/support/suite.h"

#include <string.h>

#include "tests/sim/sim.h"

#define CHURN "--hosts 20 --muxes 3 --connections 2000 --seconds 20 --udp 0 --churn trouble"
#define THREE "--hosts 3 --muxes 3 --connections 1500 --seconds 40 --skew 0.1"
#define REUSE                                                                                                    \
	"--hosts 3 --muxes 2 --udp 0 --connections 100 --seconds 1 --reuse 300 --requests 1 --lifetime 0.001:0.004 " \
	"--client-delay 200 --skew 0.01 --churn flap=1@0.3+0.1,weights=2@0.2+0.1"
#define RESTARTS THREE " --udp 0 --churn restarts"

static const char *const modes[] = { "--filters on", "--filters off", "--filters emptied", "--filters on --ip6" };
#define N_MODES (sizeof modes / sizeof *modes)

struct outcome {
	struct sim_stats stats;
	uint64_t n_broken;
	uint64_t n_violations;
};

static struct outcome simulate(const char *scenario, const char *more)
{
	char line[512];
	char *argv[64];
	int argc = 0;
	struct sim_options options;
	ck_assert(text_format(line, sizeof line, "ananta-sim %s %s", scenario, more));
	for (char *rest = line; rest != NULL;)
		argv[argc++] = strsep(&rest, " ");
	sim_options_parse(argc, argv, &options);
	struct sim *s = sim_create(&options, NULL, 0, NULL);
	sim_run(s);
	const struct outcome outcome = { s->stats, report_broken(s), report_violations(s) };
	sim_destroy(s);
	return outcome;
}

static struct sim_stats assert_whole(const char *scenario, const char *more)
{
	const struct outcome o = simulate(scenario, more);
	ck_assert_msg(o.n_broken + o.n_violations == 0, "%lu broken, %lu violations: ananta-sim %s %s",
	              (unsigned long)o.n_broken, (unsigned long)o.n_violations, scenario, more);
	return o.stats;
}

START_TEST(the_filters_carry_nine_packets_in_ten_while_muxes_and_dips_change)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct sim_stats n = assert_whole(CHURN, is_ip6 ? "--filters on --ip6" : "--filters on");
		ck_assert_uint_ge(n.mux_carried, 9 * n.mux_handed_over);
		ck_assert_uint_ge(n.agent_carried, 9 * n.agent_handed_over);
		ck_assert_uint_gt(n.moved, 0);
		ck_assert_uint_lt(n.detours_moved, 2 * n.moved); // the filters follow the pins
	}
}

START_TEST(connections_need_no_entry_of_a_cache)
{
	const struct sim_stats off = assert_whole(CHURN, "--filters off");
	ck_assert_uint_eq(off.mux_carried + off.agent_carried, 0);
	ck_assert_uint_gt(assert_whole(CHURN, "--filters emptied").entries_emptied, 0);
}

START_TEST(clients_that_reuse_their_ports_at_once_survive_changes_of_the_dips)
{
	ck_assert_uint_eq(assert_whole(REUSE, "--filters on").ports_reused, 100 * 300);
}

START_TEST(connections_survive_power_loss_and_cuts_with_and_without_a_leader)
{
	for (size_t i = 0; i < N_MODES; i++) {
		ck_assert_uint_gt(assert_whole(THREE " --churn site", modes[i]).stood_in, 0);
		ck_assert_uint_gt(assert_whole(THREE " --churn leaderless", modes[i]).stood_in, 0);
	}
}

START_TEST(udp_flows_and_clients_with_affinity_survive_changes_of_the_dips)
{
	ck_assert_uint_gt(assert_whole(CHURN " --skew 0", "--filters on --udp 100").moved, 0);
	ck_assert_uint_gt(assert_whole(CHURN, "--filters on --affinity --churn dips=50%@10+5").moved, 0);
}

// Without the first rule, packets take detours. Without the second one, those detours get lost.
START_TEST(the_filters_carry_connections_while_their_programs_restart)
{
	const struct sim_stats n = assert_whole(RESTARTS, "--filters on");
	const struct sim_stats not_staying = assert_whole(RESTARTS, "--filters on --sabotage no-staying");
	const struct sim_stats never_away = assert_whole(RESTARTS, "--filters on --sabotage never-away");
	(void)assert_whole(RESTARTS, "--filters off"); // the workers have neither rule
	ck_assert_uint_gt(n.carried_without_mux, 0);
	ck_assert_uint_gt(n.carried_without_agent, 0);
	ck_assert_uint_gt(not_staying.detours, 2 * n.detours);
	ck_assert_uint_gt(never_away.lost, n.lost);
}

// A mux that only misses a server's answers takes its agent for restarting. Its filters then send that agent packets of
// connections which began at a stand-in, unless they have a pin.
START_TEST(a_live_agent_does_not_reset_the_connections_of_its_stand_in)
{
	const char *cut = THREE " --udp 0 --seed 2 --lifetime 20:60 --churn one-way=25@30+3";
	ck_assert_uint_gt(assert_whole(cut, "--filters on --max-pins 0").stood_in, 0);
}

// Lost acknowledgements leave sockets that repeat their SYN-ACK or FIN.
START_TEST(no_reply_leaves_with_the_servers_address_after_a_restart)
{
	for (size_t i = 0; i < N_MODES; i++)
		(void)assert_whole(THREE " --udp 0 --loss 0.05 --churn agent-restart=1@3+3", modes[i]);
}

START_TEST(a_run_fails_if_a_new_agent_forgets_connections)
{
	const struct outcome of_table = simulate(RESTARTS, "--filters on --loss 0.02 --sabotage no-restore");
	const struct outcome of_reports = simulate(RESTARTS, "--filters on --loss 0.02 --sabotage no-fetch");
	ck_assert_uint_gt(of_table.stats.violations[VIOLATION_OWN_ADDRESS], 0);
	ck_assert_uint_gt(of_reports.stats.violations[VIOLATION_OWN_ADDRESS], 0);
}

START_TEST(no_packet_overtakes_one_that_waits_for_a_slow_worker)
{
	const char *busy = "--hosts 3 --muxes 2 --connections 30 --seconds 5 --requests 200 --lifetime 0.01:0.1";
	ck_assert_uint_eq(assert_whole(busy, "--filters emptied --worker-delay 50000 --duplicate 0.05").overtaken, 0);
}

START_TEST(the_same_options_give_the_same_run)
{
	const struct sim_stats first = assert_whole(RESTARTS, "--filters emptied");
	const struct sim_stats second = assert_whole(RESTARTS, "--filters emptied");
	ck_assert_mem_eq(&first, &second, sizeof first);
}

SUITE_MAIN("sim-servers", clients_that_reuse_their_ports_at_once_survive_changes_of_the_dips,
           the_filters_carry_nine_packets_in_ten_while_muxes_and_dips_change, connections_need_no_entry_of_a_cache,
           connections_survive_power_loss_and_cuts_with_and_without_a_leader,
           udp_flows_and_clients_with_affinity_survive_changes_of_the_dips,
           the_filters_carry_connections_while_their_programs_restart,
           no_reply_leaves_with_the_servers_address_after_a_restart, a_run_fails_if_a_new_agent_forgets_connections,
           no_packet_overtakes_one_that_waits_for_a_slow_worker,
           a_live_agent_does_not_reset_the_connections_of_its_stand_in, the_same_options_give_the_same_run)
