// Real managers and anantactl: events and the holders of ports outlast the replicated state, its leaders and restarts.
#include <signal.h>

#include "common/io/os/clock.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define AS(who) "ANANTA_TLS=$DIR/" who " ctl "
#define VIP "203.0.113.10"
#define BLOCK "198.51.100.101:1100"
#define REMOVALS "events --vip " VIP " | grep -c protection-removed"

static struct cluster cluster;

static void begin_with(uint32_t n, const char *program)
{
	char text[128] = "";
	cluster_begin_with(&cluster, n, program);
	for (uint32_t i = 0; i < n; i++)
		text_format(text + strlen(text), sizeof text - strlen(text), "%s,", cluster.managers[i].api);
	setenv("ANANTA_MANAGERS", text, 1);
	setenv("DIR", cluster.dir, 1);
	(void)cluster_leader(&cluster);
	cluster_must(&cluster, "host host1 10.0.0.101");
}

static void restart(uint32_t i)
{
	cluster_kill(&cluster, i, SIGKILL);
	cluster_start(&cluster, i);
	(void)cluster_leader(&cluster);
}

static void add_tenant(const char *name)
{
	char text[128];
	char who[64];
	text_format(who, sizeof who, "tenant/%s", name);
	text_format(text, sizeof text, "%s/%s", cluster.dir, name);
	test_pki_write(text, who);
	text_format(text, sizeof text, "ctl grant set %s", who);
	CHECK_RUN(text, 0, "set");
}

// Stores the present time in an environment variable, apart from the commands before and after.
static void note_time(const char *variable)
{
	char text[32];
	clock_sleep(1500);
	text_format(text, sizeof text, "%llu", (unsigned long long)clock_ms(CLOCK_REALTIME) / 1000);
	setenv(variable, text, 1);
	clock_sleep(100);
}

static void remove_protection(void)
{
	cluster_must(&cluster, "vip " VIP " shop web tcp 80 10.1.1.11:80");
	CHECK_RUN("ctl vip set " VIP " allow+=192.0.2.0/24 && ctl vip set " VIP " allow=- --yes", 0, "");
	CHECK_RUN("ctl " REMOVALS, 0, "1\n");
}

// Raises 1,200 events of this tenant, in commands that are too small for a summary.
static void flood(const char *tenant)
{
	for (uint32_t round = 0; round < 40; round++) {
		char text[4096] = "";
		for (uint32_t i = 0; i < 30; i++)
			text_format(text + strlen(text), 80, "%svip 10.9.0.%u %s web tcp 80 10.1.2.11:%u", i > 0 ? " ; " : "",
			            i + 1, tenant, round + 1);
		cluster_must(&cluster, text);
	}
}

// A file in the place of its directory keeps the manager from writing.
static void break_archive(uint32_t i)
{
	char command[128];
	text_format(command, sizeof command, "cd $DIR/%u && mv audit aside && touch audit", i + 1);
	cluster_kill(&cluster, i, SIGKILL);
	CHECK_RUN(command, 0, "");
	cluster_start(&cluster, i);
	(void)cluster_leader(&cluster);
}

// Gives the first block to shop's VM during $SHOP, to nobody during $FREE, and then to bank's VM with the same DIP.
static void pass_block_on(void)
{
	note_time("EARLY");
	CHECK_RUN("ctl host set host1 --outside 198.51.100.101 && "
	          "ctl host attach host1 --name web --dip 10.1.1.11 --interface if1 --tenant shop",
	          0, "");
	note_time("SHOP");
	CHECK_RUN("ctl host detach host1 --dip 10.1.1.11", 0, "");
	note_time("FREE");
	CHECK_RUN("ctl host attach host1 --name payroll --dip 10.1.1.11 --interface if1 --tenant bank", 0, "");
	note_time("BANK");
}

static void expect_block_is_traced(void)
{
	CHECK_RUN("ctl snat lookup " BLOCK " --at $SHOP", 0, "10.1.1.11 was VM web of tenant shop", "1024-2047");
	CHECK_RUN("ctl snat lookup " BLOCK " --at $SHOP -o json | grep -c 'payroll\\|bank'", 1, "0");
	CHECK_RUN("ctl snat lookup " BLOCK " --at $FREE", 0, "nobody\n");
	CHECK_RUN("ctl snat lookup " BLOCK " --at $EARLY", 0, "nobody\n");
	CHECK_RUN("ctl snat lookup " BLOCK " --at $BANK -o json", 0, "\"vm\": \"payroll\"", "\"until\": null");
	CHECK_RUN("ctl snat lookup " BLOCK " -o json | grep '\"vm\"' | tr -d ' \\n'", 0,
	          "\"vm\":\"web\",\"vm\":\"payroll\",");
}

START_TEST(events_outlast_the_ring_a_kill_and_a_change_of_leader)
{
	begin_with(3, nullptr);
	add_tenant("shop");
	add_tenant("bank");
	remove_protection();
	flood("shop");
	restart(cluster_leader(&cluster));
	CHECK_RUN("ctl " REMOVALS, 0, "1\n");
	CHECK_RUN(AS("shop") REMOVALS, 0, "1\n");
	CHECK_RUN(AS("bank") "events -o json", 0, "[]\n");
	CHECK_RUN("ctl events -o json | jq '[.[].seq] == [range(1; length + 1)] and length > 1200'", 0, "true\n");
	CHECK_RUN("ctl events --tail 1100 -o json | jq 'length, .[-1].seq - .[0].seq'", 0, "1100\n1099\n");
	CHECK_RUN("ctl events --since 1h 2>&1 | grep -c warning", 1, "0\n");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_block_is_traced_to_the_vm_of_its_time_even_when_the_host_has_lost_the_address)
{
	begin_with(1, nullptr);
	add_tenant("shop");
	add_tenant("bank");
	pass_block_on();
	restart(0);
	expect_block_is_traced();
	CHECK_RUN(AS("bank") "snat lookup " BLOCK " -o json | grep -c 'web\\|shop'", 1, "0");
	CHECK_RUN(AS("shop") "snat lookup " BLOCK " --at $SHOP", 0, "was VM web");
	CHECK_RUN("ctl host set host1 --outside none && ctl snat lookup " BLOCK " --at $BANK", 0, "was VM payroll");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_lease_that_the_state_has_forgotten_names_its_own_vm)
{
	begin_with(1, nullptr);
	cluster_must(&cluster, "dip 10.1.1.11 host1 web if1 02:00:00:00:00:01 ; vip " VIP " shop snat 10.1.1.11");
	CHECK_RUN("ctl snat list -o json | jq -j '\"" VIP ":\\(.[-1].last_port)\"'", 0, VIP);
	setenv("PORT", ctl_output, 1);
	note_time("THEN");
	CHECK_RUN("ctl snat lookup $PORT -o json | jq -c '.leases[0] | [.first_port, .epoch, .since]' > $DIR/was", 0, "");
	cluster_must(&cluster, "-dip 10.1.1.11");
	cluster_must(&cluster, "settings 60 log=1"); // so that the next lease displaces it
	clock_sleep(2000);
	cluster_must(&cluster, "dip 10.1.1.11 host1 other if1 02:00:00:00:00:02");
	CHECK_RUN("ctl snat revoke --dip 10.1.1.11", 0, "taken from");
	CHECK_RUN("ctl snat lookup $PORT --at $THEN -o json", 0, "\"vm\": \"web\"", "\"tenant\": \"shop\"",
	          "\"archived\": true", "\"before_log\": false");
	CHECK_RUN("ctl snat lookup $PORT -o json | jq -c '.leases[0] | [.first_port, .epoch, .since]' | cmp - $DIR/was", 0,
	          "");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_leader_with_a_gap_is_helped_by_the_others_or_says_that_its_answer_is_incomplete)
{
	begin_with(3, nullptr);
	break_archive(0);
	break_archive(1);
	pass_block_on();
	remove_protection();
	flood("shop");
	CHECK_RUN("ctl --timeout 20 cluster transfer 1", 0, "manager 1");
	cluster_wait_version(&cluster, 2, cluster_must(&cluster, "mux mux1 10.0.0.31"));
	expect_block_is_traced();
	CHECK_RUN("ctl " REMOVALS, 0, "1\n");
	cluster_kill(&cluster, 2, SIGKILL);
	CHECK_RUN("ctl snat lookup " BLOCK " --at $SHOP", 0, "nobody on record\nthe log reaches back to");
	CHECK_RUN("ctl events --vip " VIP, 0, "warning: events between");
	CHECK_RUN("ctl events --vip " VIP " --since $EARLY", 3, "warning: events between");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_start_from_a_snapshot_leaves_no_gap_unless_the_archive_is_younger)
{
	begin_with(1, ANANTA_MANAGER_PREVIOUS);
	pass_block_on();
	cluster.managers[0].program = nullptr;
	restart(0);
	CHECK_RUN("ctl --timeout 20 cluster finalize", 0, ""); // a snapshot follows
	for (uint32_t ms = 0; ctl_run("ls $DIR/1/snapshot-*[0-9] && grep -q checkpoint $DIR/1/audit/ports-*") != 0;
	     ms += CLUSTER_POLL_MS) {
		ck_assert_uint_lt(ms, CLUSTER_WAIT_MS);
		clock_sleep(CLUSTER_POLL_MS);
	}
	restart(0);
	expect_block_is_traced();
	CHECK_RUN("rm -r $DIR/1/audit", 0, ""); // as after an upgrade
	restart(0);
	note_time("NOW");
	CHECK_RUN("ctl snat lookup " BLOCK " --at $SHOP", 0, "nobody on record\n");
	CHECK_RUN("ctl snat lookup " BLOCK " --at $NOW -o json", 0, "\"vm\": \"payroll\"", "\"since\": null");
	flood("shop");
	CHECK_RUN("ctl events --object 10.1.1.11 | grep -c dip-attached", 0, "2\n"); // those of the snapshot
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cluster_archive", events_outlast_the_ring_a_kill_and_a_change_of_leader,
           a_block_is_traced_to_the_vm_of_its_time_even_when_the_host_has_lost_the_address,
           a_lease_that_the_state_has_forgotten_names_its_own_vm,
           a_leader_with_a_gap_is_helped_by_the_others_or_says_that_its_answer_is_incomplete,
           a_start_from_a_snapshot_leaves_no_gap_unless_the_archive_is_younger)
