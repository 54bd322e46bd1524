// Managers whose disks are full, or fail: what they cannot do they refuse, what they have acknowledged stays, and they recover by themselves.
#include "tests/support/suite.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

static struct cluster cluster;

// The first part of a backup, again and again: nothing fills a log faster, and it is refused only when it has come there (ERR_CONFLICT), since
// there is a VIP. The code of the last answer. A leader whose disk is full may lose its office in the middle of one: whether it was carried out is not known then, and the next one is asked.
static int fill(uint32_t n_max, struct error *err)
{
	enum { PART_BYTES = 700 * 1024 };
	static uint8_t ballast[PART_BYTES];
	uint64_t version;
	int code = 0;
	bool goes_on = true;
	clock_sleep(2000); // a leader heeds the disks only from a second after its election
	for (uint32_t i = 0; i < n_max && goes_on; i++) {
		struct state_part part = { .id = i + 1, .n_bytes = sizeof ballast, .bytes = ballast };
		code = client_restore(cluster.client, &part, &version, err);
		bool is_busy = code == ERR_LIMIT && strstr(err->text, "another part") != NULL; // of which nothing was heard
		goes_on = code == 0 || code == ERR_TIMEOUT || code == ERR_CONFLICT || is_busy;
		clock_sleep(CLUSTER_POLL_MS); // the managers learn of each other's room by their heartbeats
	}
	return code;
}

START_TEST(full_disks_refuse_changes_and_answer_questions_until_there_is_room_again)
{
	struct error err = { 0 };
	uint64_t version;
	cluster_begin_with_faults(&cluster, 3);
	(void)cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	for (uint32_t i = 0; i < 3; i++)
		cluster_disturb(&cluster, i, "full");
	ck_assert_int_eq(fill(100, &err), ERR_LIMIT);
	ck_assert_msg(strstr(err.text, "the disks of most managers are full; nothing was changed") != NULL, "%s", err.text);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	CHECK_RUN("ctl --timeout 20 vip show 203.0.113.10", 0, "10.1.1.11");
	for (uint32_t i = 0; i < 3; i++)
		ck_assert_int_eq(waitpid(cluster.managers[i].pid, NULL, WNOHANG), 0); // none has ended
	for (uint32_t i = 0; i < 3; i++)
		cluster_disturb(&cluster, i, "");
	while (cluster_command(&cluster, "vip 203.0.113.11 shop web tcp 80 10.1.1.11:8080", &version, &err) != 0) {
		ck_assert_int_eq(err.code, ERR_LIMIT);
		clock_sleep(CLUSTER_POLL_MS);
	}
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_leader_that_ends_while_all_disks_are_full_has_a_successor_that_answers)
{
	struct error err = { 0 };
	uint64_t version;
	cluster_begin_with_faults(&cluster, 3);
	(void)cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	uint32_t first = cluster_leader(&cluster);
	for (uint32_t i = 0; i < 3; i++)
		cluster_disturb(&cluster, i, "full");
	ck_assert_int_eq(fill(100, &err), ERR_LIMIT);
	cluster_kill(&cluster, first, SIGKILL);
	uint32_t second = cluster_leader(&cluster);
	ck_assert_uint_ne(second, first);
	setenv("ANANTA_MANAGERS", cluster.managers[second].api, 1);
	CHECK_RUN("ctl --timeout 20 vip show 203.0.113.10", 0, "10.1.1.11");
	for (uint32_t i = 0; i < 3; i++)
		cluster_disturb(&cluster, i, "");
	cluster_start(&cluster, first);
	while (cluster_command(&cluster, "vip 203.0.113.11 shop web tcp 80 10.1.1.11:8080", &version, &err) != 0) {
		ck_assert_int_eq(err.code, ERR_LIMIT);
		clock_sleep(CLUSTER_POLL_MS);
	}
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_leader_whose_disk_is_full_leaves_the_lead_to_one_with_room)
{
	enum { N_ENTRIES = 40 }; // more than is allotted ahead
	struct error err = { 0 };
	cluster_begin_with_faults(&cluster, 3);
	(void)cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	uint32_t first = cluster_leader(&cluster);
	cluster_disturb(&cluster, first, "full");
	ck_assert_int_eq(fill(N_ENTRIES, &err), ERR_CONFLICT); // the others have room
	while (cluster_leader(&cluster) == first)
		clock_sleep(CLUSTER_POLL_MS);
	(void)cluster_must(&cluster, "vip 203.0.113.11 shop web tcp 80 10.1.1.11:8080");
	ck_assert_int_eq(waitpid(cluster.managers[first].pid, NULL, WNOHANG), 0);
	cluster_end(&cluster);
}
END_TEST

static int apply_one(struct client *client, unsigned k)
{
	char command[64];
	struct error err = { 0 };
	uint64_t version;
	(void)text_format(command, sizeof command, "vip 203.0.113.%u shop web tcp 80 10.1.1.11:8080", k);
	struct change_list changes = changes_of(command);
	int code = client_command(client, &changes, &version, &err);
	change_list_fini(&changes);
	return code;
}

START_TEST(when_the_nth_write_fails_what_was_acknowledged_is_there_after_the_restart)
{
	enum { N_WRITES = 16, N_VIPS = 3 };
	for (unsigned nth = 1; nth <= N_WRITES; nth++) {
		char faults[32];
		struct client *client;
		struct error err = { 0 };
		bool is_acknowledged[N_VIPS] = { false };
		cluster_begin_with_faults(&cluster, 1);
		cluster_kill(&cluster, 0, SIGKILL);
		(void)text_format(faults, sizeof faults, "nth=%u", nth);
		cluster_disturb(&cluster, 0, faults);
		cluster_start(&cluster, 0);
		struct client_config config = { .n_managers = 1,
			                            .managers = { cluster.managers[0].api },
			                            .credentials = cluster.operator_credentials,
			                            .timeout_ms = 1000 };
		ck_assert_int_eq(client_create(&config, &client, &err), 0);
		for (unsigned k = 0; k < N_VIPS && (k == 0 || is_acknowledged[k - 1]); k++)
			is_acknowledged[k] = apply_one(client, k + 1) == 0;
		client_destroy(client);
		cluster_disturb(&cluster, 0, "");
		if (waitpid(cluster.managers[0].pid, NULL, WNOHANG) == 0)
			cluster_kill(&cluster, 0, SIGKILL);
		cluster_start(&cluster, 0);
		struct store state;
		ck_assert_msg(client_get_state(cluster.client, &state, &err) == 0, "write %u: %s", nth, err.text);
		for (unsigned k = 0; k < N_VIPS; k++) {
			char text[32];
			(void)text_format(text, sizeof text, "203.0.113.%u", k + 1);
			struct ip_addr vip = addr_of(text);
			ck_assert_msg(!is_acknowledged[k] || store_lookup_vip(&state, &vip) != NULL, "write %u: %s is gone", nth,
			              text);
		}
		store_fini(&state);
		cluster_end(&cluster);
	}
}
END_TEST

// Each event has the time of the state's clock, by which quarantines and transactions end.
static uint64_t time_of_last_event(void)
{
	struct event_list events;
	struct error err = { 0 };
	ck_assert_int_eq(client_get_events(cluster.client, 0, &events, &err), 0);
	uint64_t time_ms = events.items[events.n - 1].time_ms;
	event_list_fini(&events);
	return time_ms;
}

START_TEST(the_time_of_the_state_goes_on_after_a_manager_has_started_an_hour_ahead)
{
	enum { HOUR_MS = 3600000, N_COMMANDS = 100 };
	char command[64];
	cluster_begin_with_faults(&cluster, 1);
	(void)cluster_must(&cluster, "mux mux1 10.0.0.31");
	uint64_t before_ms = time_of_last_event();
	cluster_disturb(&cluster, 0, "clock=3600000");
	clock_sleep(1000);
	(void)cluster_must(&cluster, "mux mux4 10.0.0.34");
	ck_assert_uint_lt(time_of_last_event(), before_ms + 2000); // a manager that runs ignores the jump
	cluster_kill(&cluster, 0, SIGTERM);
	cluster_start(&cluster, 0);
	(void)cluster_leader(&cluster);
	(void)cluster_must(&cluster, "mux mux2 10.0.0.32");
	cluster_disturb(&cluster, 0, "");
	clock_sleep(1000);
	uint64_t ahead_ms = time_of_last_event();
	ck_assert_uint_ge(ahead_ms, before_ms + HOUR_MS);
	for (unsigned i = 0; i < N_COMMANDS; i++) {
		(void)text_format(command, sizeof command, "mux mux3 10.0.1.%u", i + 1);
		clock_sleep(1);
		(void)cluster_must(&cluster, command);
	}
	ck_assert_uint_gt(time_of_last_event(), ahead_ms);
	cluster_end(&cluster);
}
END_TEST

// Changes a byte in the middle of the last file that the log has finished.
static void damage_log(uint32_t i)
{
	char command[512];
	(void)text_format(command, sizeof command,
	                  "cd %s/%u && file=$(ls | grep -E '^[0-9]+-[0-9]+$' | tail -1) && "
	                  "at=$(($(stat -c %%s $file) / 2)) && byte=$(od -An -tu1 -j$at -N1 $file) && "
	                  "printf \"\\\\$(printf %%o $((byte ^ 1)))\" | dd of=$file bs=1 seek=$at conv=notrunc status=none",
	                  cluster.dir, i + 1);
	ck_assert_int_eq(system(command), 0);
}

// Applies a command to the i-th manager, started with --alone, and ends it.
static void go_on_alone(uint32_t i, const char *environment, const char *change, struct cluster_reply *ret_reply)
{
	char command[512];
	(void)text_format(command, sizeof command, "%s %s --config %s --alone 2>/dev/null & echo $! > %s/pid", environment,
	                  ANANTA_MANAGER, cluster.managers[i].config, cluster.dir);
	ck_assert_int_eq(system(command), 0);
	(void)cluster_must(&cluster, change);
	ck_assert(cluster_ask(&cluster, i, ret_reply));
	(void)text_format(command, sizeof command, "kill -9 $(cat %s/pid); flock %s/%u/replica true", cluster.dir,
	                  cluster.dir, i + 1);
	ck_assert_int_eq(system(command), 0);
}

static void restart(uint32_t i)
{
	cluster_kill(&cluster, i, SIGKILL);
	cluster_start(&cluster, i);
}

START_TEST(a_manager_whose_log_is_damaged_has_no_say_any_more)
{
	cluster_begin(&cluster, 1);
	(void)cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	restart(0); // finishes the file that was begun
	(void)cluster_leader(&cluster);
	cluster_kill(&cluster, 0, SIGKILL);
	damage_log(0);
	struct cluster_reply reply = { 0 };
	for (int i = 0; i < 2; i++) { // and never again
		int status;
		cluster_start(&cluster, 0);
		while (waitpid(cluster.managers[0].pid, &status, WNOHANG) == 0) {
			ck_assert(!cluster_ask(&cluster, 0, &reply) || !reply.is_leader);
			clock_sleep(CLUSTER_POLL_MS);
		}
		cluster.managers[0].pid = 0;
		ck_assert(WIFEXITED(status) && WEXITSTATUS(status) == 2);
	}
	go_on_alone(0, "", "mux mux1 10.0.0.31", &reply); // with what is left, since there is nobody else
	cluster_start(&cluster, 0);
	(void)cluster_must(&cluster, "mux mux2 10.0.0.32");
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_last_manager_goes_on_alone_whatever_its_clock_says)
{
	char environment[320];
	cluster_begin_with_faults(&cluster, 3);
	uint64_t version = cluster_must(&cluster, "mux mux1 10.0.0.31");
	struct cluster_reply before, after;
	for (uint32_t i = 0; i < 3; i++)
		cluster_wait_version(&cluster, i, version);
	ck_assert(cluster_ask(&cluster, 0, &before));
	for (uint32_t i = 0; i < 3; i++)
		cluster_kill(&cluster, i, SIGKILL);
	cluster_disturb(&cluster, 0, "clock=-3600000");
	(void)text_format(environment, sizeof environment, "RUNTIME_DIRECTORY=%s/faults1 LD_PRELOAD=%s:$LD_PRELOAD",
	                  cluster.dir, ANANTA_FAULTS);
	go_on_alone(0, environment, "mux mux2 10.0.0.32", &after);
	ck_assert_uint_gt(after.term,
	                  before.term); // else one that is behind could take an election from one that has everything
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_manager_that_shall_end_does_not_wait_for_a_disk_that_hangs)
{
	enum { STUCK_MS = 60000 };
	char faults[32];
	struct store state;
	struct error err = { 0 };
	cluster_begin_with_faults(&cluster, 1);
	(void)cluster_must(&cluster, "mux mux1 10.0.0.31");
	(void)text_format(faults, sizeof faults, "slow=%d", STUCK_MS);
	cluster_disturb(&cluster, 0, faults);
	time_t began = time(NULL);
	ck_assert_int_eq(kill(cluster.managers[0].pid, SIGTERM), 0);
	ck_assert_int_eq(cluster_wait_exit(&cluster, 0), 0);
	ck_assert_int_lt(time(NULL) - began, STUCK_MS / 1000 / 2);
	cluster_disturb(&cluster, 0, "");
	cluster_start(&cluster, 0);
	ck_assert_int_eq(client_get_state(cluster.client, &state, &err), 0);
	ck_assert_uint_eq(state.muxes.n, 1);
	store_fini(&state);
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cluster_disks", a_manager_that_shall_end_does_not_wait_for_a_disk_that_hangs,
           a_manager_whose_log_is_damaged_has_no_say_any_more, the_last_manager_goes_on_alone_whatever_its_clock_says,
           the_time_of_the_state_goes_on_after_a_manager_has_started_an_hour_ahead,
           a_leader_whose_disk_is_full_leaves_the_lead_to_one_with_room,
           a_leader_that_ends_while_all_disks_are_full_has_a_successor_that_answers,
           full_disks_refuse_changes_and_answer_questions_until_there_is_room_again,
           when_the_nth_write_fails_what_was_acknowledged_is_there_after_the_restart)
