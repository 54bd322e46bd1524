// Three replicas of a small state machine: elections, changes, members, and what cannot be read.
#include "tests/unit/manager/raft/replicas.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/clock.h"
#include "manager/raft/data_dir.h"
#include "manager/raft/replica_parts.h"

START_TEST(three_replicas_elect_a_leader_and_agree)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	for (uint64_t i = 1; i <= 20; i++)
		ck_assert_uint_eq(propose(leader(), 100 + i).version, i);
	RUN_UNTIL(all_have_applied(20));
	for (unsigned i = 0; i < N; i++) {
		ck_assert_uint_eq(members[i].machine.sum, 2210);
		ck_assert_uint_eq(replica_leader_id(members[i].replica), (uint64_t)(leader() - members) + 1);
		ck_assert_uint_eq(replica_term(members[i].replica), replica_term(leader()->replica));
	}
	end();
}
END_TEST

// On virtual time all three start in the same millisecond.
START_TEST(replicas_that_start_together_draw_different_election_timeouts)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	for (unsigned i = 0; i < N; i++)
		ck_assert_uint_ne(members[i].replica->raft.random, members[(i + 1) % N].replica->raft.random);
	end();
}
END_TEST

START_TEST(a_refusal_of_the_machine_comes_back_to_who_proposed)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	ck_assert_int_eq(propose(leader(), 13).code, ERR_INVALID);
	ck_assert_int_eq(propose(leader(), 12).code, 0);
	RUN_UNTIL(all_have_applied(1));
	end();
}
END_TEST

START_TEST(what_cannot_be_proposed_is_refused_at_once)
{
	struct outcome o = { 0 };
	struct error err = { 0 };
	static uint8_t large[REPLICA_COMMAND_MAX_BYTES + 1];
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	struct replica *follower = members[leader() == &members[0] ? 1 : 0].replica;
	ck_assert_int_eq(replica_propose(follower, large, 8, on_result, &o, &err), ERR_NOT_LEADER);
	ck_assert_int_eq(replica_propose(leader()->replica, large, sizeof large, on_result, &o, &err), ERR_LIMIT);
	ck_assert_int_eq(replica_propose(leader()->replica, large, sizeof large - 1, on_result, &o, &err), 0);
	RUN_UNTIL(o.is_done);
	ck_assert_int_eq(o.code, 0);
	RUN_UNTIL(all_have_applied(1));
	end();
}
END_TEST

START_TEST(only_so_many_proposals_wait_and_all_get_their_result)
{
	static struct outcome outcomes[REPLICA_PENDING_MAX];
	uint64_t value = 1;
	struct error err = { 0 };
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	struct replica *r = leader()->replica;
	for (unsigned i = 0; i < REPLICA_PENDING_MAX; i++)
		ck_assert_int_eq(replica_propose(r, (uint8_t *)&value, sizeof value, on_result, &outcomes[i], &err), 0);
	ck_assert_int_eq(replica_propose(r, (uint8_t *)&value, sizeof value, on_result, &outcomes[0], &err), ERR_LIMIT);
	RUN_UNTIL(all_have_applied(REPLICA_PENDING_MAX) && outcomes[REPLICA_PENDING_MAX - 1].is_done);
	for (unsigned i = 0; i < REPLICA_PENDING_MAX; i++)
		ck_assert_msg(outcomes[i].code == 0 && outcomes[i].version == i + 1, "%u", i);
	end();
}
END_TEST

START_TEST(a_new_leader_has_everything_and_the_old_one_catches_up)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	for (uint64_t n = 0; n < 5; n++) {
		RUN_UNTIL(leader() != NULL);
		ck_assert_uint_eq(propose(leader(), n).version, n + 1);
		unsigned gone = (unsigned)(leader() - members);
		stop(gone);
		RUN_UNTIL(leader() != NULL);
		start(gone);
		RUN_UNTIL(all_have_applied(n + 1));
	}
	end();
}
END_TEST

START_TEST(proposals_of_a_leader_that_stops_get_a_result)
{
	struct outcome o = { 0 };
	struct error err = { 0 };
	uint64_t value = 1;
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	ck_assert_int_eq(replica_propose(leader()->replica, (uint8_t *)&value, sizeof value, on_result, &o, &err), 0);
	stop((unsigned)(leader() - members));
	ck_assert(o.is_done);
	ck_assert_int_eq(o.code, ERR_UNAVAILABLE);
	end();
}
END_TEST

START_TEST(a_leader_without_a_majority_stops_to_lead)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	struct test_replica *alone = leader();
	for (unsigned i = 0; i < N; i++)
		if (&members[i] != alone)
			stop(i);
	struct outcome o = { 0 };
	struct error err = { 0 };
	uint64_t value = 1;
	ck_assert_int_eq(replica_propose(alone->replica, (uint8_t *)&value, sizeof value, on_result, &o, &err), 0);
	RUN_UNTIL(o.is_done);
	ck_assert_int_eq(o.code, ERR_TIMEOUT); // nobody can know
	RUN_UNTIL(!alone->machine.leads);
	ck_assert_int_eq(replica_propose(alone->replica, (uint8_t *)&value, sizeof value, on_result, &o, &err),
	                 ERR_NOT_LEADER);
	end();
}
END_TEST

START_TEST(a_read_barrier_begins_after_the_question_and_serves_all_who_ask)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	struct test_replica *m = leader();
	for (unsigned i = 0; i < 5; i++) {
		uint64_t asked_us = uv_hrtime() / 1000;
		uint64_t number = replica_ask_read_barrier(m->replica);
		ck_assert_uint_eq(replica_ask_read_barrier(m->replica), number);
		ck_assert_uint_lt(m->machine.proven, number);
		RUN_UNTIL(m->machine.proven == number);
		ck_assert_uint_ge(replica_proven_us(m->replica), asked_us);
	}
	end();
}
END_TEST

START_TEST(a_leader_without_a_majority_proves_nothing)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	struct test_replica *alone = leader();
	for (unsigned i = 0; i < N; i++)
		if (&members[i] != alone)
			stop(i);
	(void)replica_ask_read_barrier(alone->replica);
	RUN_UNTIL(!alone->machine.leads);
	ck_assert_uint_eq(alone->machine.proven, 0);
	end();
}
END_TEST

START_TEST(all_stopped_and_started_again_know_what_was_acknowledged)
{
	begin();
	for (uint64_t round = 0; round < 3; round++) {
		for (unsigned i = 0; i < N; i++)
			start(i);
		RUN_UNTIL(leader() != NULL);
		ck_assert_uint_eq(propose(leader(), 100).version, round + 1);
		for (unsigned i = 0; i < N; i++)
			stop(i);
	}
	end();
}
END_TEST

START_TEST(a_replica_that_was_away_for_long_gets_a_snapshot)
{
	snapshot_threshold = 64;
	begin();
	start(0);
	start(1);
	for (uint64_t i = 1; i <= 500; i++) {
		RUN_UNTIL(leader() != NULL);
		ck_assert_uint_eq(propose(leader(), 1).version, i);
	}
	start(2);
	RUN_UNTIL(all_have_applied(500));
	ck_assert_uint_eq(members[2].machine.sum, 500);
	for (unsigned i = 0; i < N; i++)
		stop(i);
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	ck_assert_uint_eq(propose(leader(), 1).version, 501);
	RUN_UNTIL(all_have_applied(501));
	snapshot_threshold = 0;
	end();
}
END_TEST

START_TEST(a_data_dir_serves_one_replica_of_one_cluster)
{
	struct replica *other = NULL;
	struct error err = { 0 };
	begin();
	start(0);
	struct replica_config config = config_of(0);
	ck_assert_int_eq(replica_create(&loop, &config, &other, &err), ERR_CONFLICT);
	ck_assert_ptr_nonnull(strstr(err.text, "another process runs on"));
	stop(0);
	config = config_of(1);
	config.data_dir = members[0].dir;
	ck_assert_int_eq(replica_create(&loop, &config, &other, &err), ERR_CONFLICT);
	ck_assert_ptr_nonnull(strstr(err.text, "belongs to replica 1, not to 2"));
	config = config_of(0);
	config.members[0].address = "127.0.0.1:1";
	ck_assert_int_eq(replica_create(&loop, &config, &other, &err), ERR_CONFLICT);
	ck_assert_ptr_nonnull(strstr(err.text, "the others know manager 1 at 127.0.0.1:"));
	config = config_of(0);
	config.data_dir = "/proc/nowhere";
	ck_assert_int_eq(replica_create(&loop, &config, &other, &err), ERR_IO);
	ck_assert_ptr_nonnull(strstr(err.text, "data_dir: cannot make /proc/nowhere"));
	ck_assert_ptr_null(other);
	end();
}
END_TEST

// ---- what cannot be read ----

START_TEST(a_command_that_cannot_be_read_back_is_refused_and_never_in_the_log)
{
	const uint64_t value = 14;
	struct outcome o = { 0 };
	struct error err = { 0 };
	begin();
	start(0);
	start(1);
	RUN_UNTIL(leader() != NULL);
	ck_assert_int_eq(replica_propose(leader()->replica, (const uint8_t *)&value, sizeof value, on_result, &o, &err),
	                 ERR_MALFORMED);
	ck_assert_str_eq(err.text, "14 cannot be read");
	ck_assert_uint_eq(replica_n_pending(leader()->replica), 0);
	ck_assert_uint_eq(propose(leader(), 1).version, 1);
	ck_assert(!o.is_done);
	end();
}
END_TEST

static uint32_t count_snapshots(unsigned i)
{
	uint32_t n = 0;
	DIR *dir = opendir(members[i].dir);
	for (const struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;)
		n += strncmp(entry->d_name, "snapshot-", 9) == 0 && strstr(entry->d_name, ".meta") != NULL;
	if (dir != NULL)
		closedir(dir);
	return n;
}

static void propose_ones(uint64_t n)
{
	for (uint64_t i = 0; i < n; i++) {
		RUN_UNTIL(leader() != NULL);
		ck_assert_int_eq(propose(leader(), 1).code, 0);
	}
}

START_TEST(a_snapshot_that_cannot_be_read_back_is_not_stored_and_the_log_goes_on)
{
	snapshot_threshold = 16;
	unreadable_sum = 1;
	begin();
	start(0);
	start(1);
	propose_ones(50);
	RUN_UNTIL(n_bad_snapshots >= 2);
	ck_assert_uint_eq(n_bad_snapshots, 2); // each tries once, and again much later
	stop(0);
	stop(1);
	ck_assert_uint_eq(count_snapshots(0) + count_snapshots(1), 0);
	start(0);
	start(1);
	RUN_UNTIL(leader() != NULL && all_have_applied(50)); // all is in the log
	unreadable_sum = UINT64_MAX;
	end();
	snapshot_threshold = 0;
}
END_TEST

START_TEST(a_replica_whose_snapshot_cannot_be_read_says_so_and_what_to_do)
{
	struct error err = { 0 };
	snapshot_threshold = 16;
	begin();
	start(0);
	start(1);
	propose_ones(50);
	RUN_UNTIL(count_snapshots(0) > 0); // a follower may be late with it
	stop(0);
	stop(1);
	unreadable_sum = 1;
	struct replica_config config = config_of(0);
	ck_assert_int_eq(replica_create(&loop, &config, &members[0].replica, &err), ERR_CONFLICT);
	ck_assert_ptr_null(members[0].replica);
	ck_assert_ptr_nonnull(strstr(err.text, "a sum that cannot be read"));
	ck_assert_ptr_nonnull(strstr(err.text, "`anantactl cluster remove 1`"));
	uv_run(&loop, UV_RUN_DEFAULT); // until all of it is closed
	unreadable_sum = UINT64_MAX; // the version that wrote it
	start(0);
	start(1);
	propose_ones(1);
	RUN_UNTIL(all_have_applied(51));
	end();
	snapshot_threshold = 0;
}
END_TEST

// In a process of its own, which ends as a manager does.
static void on_abort(int signal_number)
{
	char command[128];
	bool is_intact = count_snapshots(2) == 0 && !data_dir_is_empty(members[2].dir);
	(void)signal_number;
	(void)text_format(command, sizeof command, "rm -r %s", top);
	_exit(system(command) == 0 && is_intact ? 7 : 1);
}

static void get_unreadable_snapshot(void)
{
	snapshot_threshold = 16;
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	propose_ones(10);
	RUN_UNTIL(all_have_applied(10));
	stop(2);
	propose_ones(50);
	signal(SIGABRT, on_abort);
	RUN_UNTIL(has_forgotten(&members[0], 20) && has_forgotten(&members[1], 20)); // else entries would do
	unreadable_sum = 11;
	start(2);
	RUN_UNTIL(false);
}

START_TEST(a_snapshot_from_the_leader_that_cannot_be_read_replaces_nothing)
{
	int status;
	pid_t pid = fork();
	ck_assert_int_ge(pid, 0);
	if (pid == 0)
		get_unreadable_snapshot();
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_msg(WIFEXITED(status) && WEXITSTATUS(status) == 7, "status %x", status);
}
END_TEST

// ---- long commands ----

static struct test_replica *worker;

// For five election timeouts. The other replicas share this thread, so they must yield as well.
static void work_long(void)
{
	const struct machine before = worker->machine;
	const uint64_t index = replica_applied_index(worker->replica);
	for (unsigned ms = 0; ms < 2000; ms += 5) {
		clock_sleep(5);
		for (unsigned i = 0; i < N; i++)
			ck_assert(replica_yield(members[i].replica));
	}
	ck_assert_uint_gt(worker->replica->raft.commit_index, index); // Raft has gone on,
	ck_assert_uint_eq(replica_applied_index(worker->replica), index); // but the machine has seen nothing of it
	ck_assert_uint_eq(worker->machine.n_applied, before.n_applied);
	ck_assert_uint_eq(worker->machine.n_frozen, before.n_frozen);
	ck_assert_uint_eq(worker->machine.proven, before.proven);
}

START_TEST(a_long_command_that_yields_starts_no_election_and_keeps_the_order)
{
	enum { N_COMMANDS = 20 };
	struct outcome outcomes[N_COMMANDS] = { 0 };
	snapshot_threshold = 4; // one is due during the work
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	worker = leader();
	const uint64_t term = replica_term(worker->replica);
	worker->machine.work = work_long;
	for (uint64_t i = 0, value = 1; i < N_COMMANDS; i++)
		ck_assert_int_eq(
			replica_propose(worker->replica, (uint8_t *)&value, sizeof value, on_result, &outcomes[i], NULL), 0);
	const uint64_t barrier = replica_ask_read_barrier(worker->replica);
	RUN_UNTIL(outcomes[N_COMMANDS - 1].is_done && worker->machine.proven >= barrier && all_have_applied(N_COMMANDS));
	for (uint64_t i = 0; i < N_COMMANDS; i++)
		ck_assert_uint_eq(outcomes[i].version, i + 1);
	ck_assert_uint_eq(propose(worker, 1).version, N_COMMANDS + 1);
	ck_assert_uint_eq(replica_term(worker->replica), term);
	RUN_UNTIL(worker->machine.n_frozen > 0);
	snapshot_threshold = 0;
	end();
}
END_TEST

// ---- members ----

static void want(unsigned from, unsigned to)
{
	struct replica_member wanted[N_MAX];
	for (unsigned i = from; i < to; i++)
		wanted[i - from] = member_of(i);
	for (unsigned i = 0; i < N_MAX; i++) // whoever will lead
		if (members[i].replica != NULL)
			replica_want_members(members[i].replica, to - from, wanted);
}

// Do these, and no others, have a vote, as every one of them sees it?
static bool are_members(unsigned from, unsigned to)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	for (unsigned i = from; i < to; i++) {
		if (members[i].replica == NULL)
			continue;
		uint32_t n = replica_get_servers(members[i].replica, servers);
		for (uint32_t k = 0; k < n; k++)
			if (!servers[k].votes || servers[k].id <= from || servers[k].id > to)
				return false;
		if (n != to - from)
			return false;
	}
	return leader() != NULL;
}

START_TEST(members_come_and_go_one_after_the_other_while_changes_go_on)
{
	begin();
	for (unsigned i = 0; i < N_MAX - 1; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	ck_assert_uint_eq(propose(leader(), 1).version, 1);
	want(0, 5);
	for (uint64_t n = 2; !are_members(0, 5); n++) {
		ck_assert_uint_eq(propose(leader(), 1).version, n);
		clock_sleep(10); // proposals alone let no virtual time pass
	}
	uint64_t applied = leader()->machine.n_applied;
	RUN_UNTIL(all_have_applied(applied));
	want(2, 5); // the first two go, also when one of them leads
	RUN_UNTIL(are_members(2, 5));
	ck_assert_uint_ge((uint64_t)(leader() - members), 2);
	stop(0);
	stop(1);
	RUN_UNTIL(leader() != NULL);
	ck_assert_uint_eq(propose(leader(), 1).version, applied + 1);
	end();
}
END_TEST

START_TEST(a_dead_member_is_replaced_by_one_with_an_empty_disk)
{
	snapshot_threshold = 64; // so that the new one begins with a snapshot
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	for (uint64_t i = 1; i <= 300; i++) {
		RUN_UNTIL(leader() != NULL);
		ck_assert_uint_eq(propose(leader(), 2).version, i);
	}
	stop(0);
	want(1, 4);
	RUN_UNTIL(are_members(1, 3) || are_members(1, 4)); // it does not wait for the new one
	start(3);
	want(1, 4);
	RUN_UNTIL(are_members(1, 4));
	RUN_UNTIL(all_have_applied(300));
	ck_assert_uint_eq(members[3].machine.sum, 600);
	snapshot_threshold = 0;
	end();
}
END_TEST

START_TEST(no_member_goes_that_the_others_cannot_do_without)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	unsigned first = (unsigned)(leader() - members);
	unsigned dead = (first + 1) % N;
	unsigned alive = (first + 2) % N;
	stop(dead);
	struct replica_member wanted[] = { member_of(first), member_of(dead) };
	replica_want_members(members[first].replica, 2, wanted);
	for (uint64_t i = 1; i <= 50; i++)
		ck_assert_uint_eq(propose(&members[first], 1).version, i);
	struct replica_server servers[REPLICA_SERVERS_MAX];
	ck_assert_uint_eq(replica_get_servers(members[first].replica, servers), N);
	start(dead);
	RUN_UNTIL(replica_get_servers(members[dead].replica, servers) == 2);
	for (uint32_t i = 0; i < 2; i++)
		ck_assert_uint_ne(servers[i].id, alive + 1);
	end();
}
END_TEST

START_TEST(leadership_is_handed_over)
{
	struct error err = { 0 };
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	unsigned old = (unsigned)(leader() - members);
	unsigned next = (old + 1) % N;
	ck_assert_int_eq(replica_hand_over(members[next].replica, 0, &err), ERR_NOT_LEADER);
	ck_assert_int_eq(replica_hand_over(members[old].replica, 9, &err), ERR_NOT_FOUND);
	ck_assert_int_eq(replica_hand_over(members[old].replica, old + 1, &err), ERR_CONFLICT);
	RUN_UNTIL(all_have_applied(0));
	ck_assert_int_eq(replica_hand_over(members[old].replica, next + 1, &err), 0);
	RUN_UNTIL(leader() == &members[next]);
	ck_assert_int_eq(replica_hand_over(members[next].replica, 0, &err), 0);
	RUN_UNTIL(leader() != NULL && leader() != &members[next]);
	end();
}
END_TEST

static void want_without(unsigned gone, unsigned n)
{
	struct replica_member wanted[N_MAX];
	uint32_t n_wanted = 0;
	for (unsigned i = 0; i < n; i++)
		if (i != gone)
			wanted[n_wanted++] = member_of(i);
	for (unsigned i = 0; i < N_MAX; i++)
		if (members[i].replica != NULL)
			replica_want_members(members[i].replica, n_wanted, wanted);
}

static bool has_servers(unsigned i, uint32_t n)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	return replica_get_servers(members[i].replica, servers) == n;
}

// Whoever leads is asked until it does: one that has just started may have no connections yet for its election.
static bool leads_at_last(unsigned i)
{
	struct error err = { 0 };
	struct test_replica *m = leader();
	if (m != NULL && m != &members[i])
		ck_assert_int_eq(replica_hand_over(m->replica, i + 1, &err), 0);
	return m == &members[i];
}

START_TEST(a_leader_that_heard_of_its_members_late_and_among_other_entries_can_change_them)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	unsigned first = (unsigned)(leader() - members);
	unsigned late = (first + 1) % N;
	stop(late);
	for (uint64_t i = 1; i <= 5; i++)
		ck_assert_uint_eq(propose(&members[first], 1).version, i);
	start(N); // a member more: it is added, and gets a vote
	want(0, N + 1);
	RUN_UNTIL(are_members(0, N + 1));
	start(late);
	RUN_UNTIL(all_have_applied(5));
	RUN_UNTIL(leads_at_last(late));
	want_without(first, N + 1);
	RUN_UNTIL(has_servers(late, N));
	end();
}
END_TEST

START_TEST(the_only_one_left_goes_on_alone_with_all_that_was_acknowledged)
{
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	for (uint64_t i = 1; i <= 20; i++)
		ck_assert_uint_eq(propose(leader(), 3).version, i);
	RUN_UNTIL(all_have_applied(20));
	uint64_t term = replica_term(leader()->replica);
	for (unsigned i = 0; i < N; i++)
		stop(i);
	start_alone(1);
	RUN_UNTIL(leader() == &members[1]);
	ck_assert_uint_eq(members[1].machine.sum, 60);
	ck_assert_uint_ge(replica_term(members[1].replica), term);
	ck_assert_uint_eq(propose(&members[1], 1).version, 21);
	struct replica_member wanted[] = { member_of(1), member_of(3) };
	start(3);
	replica_want_members(members[1].replica, 2, wanted);
	RUN_UNTIL(members[3].machine.n_applied == 21);
	end();
}
END_TEST

SUITE_MAIN("replica", three_replicas_elect_a_leader_and_agree,
           replicas_that_start_together_draw_different_election_timeouts,
           a_refusal_of_the_machine_comes_back_to_who_proposed, what_cannot_be_proposed_is_refused_at_once,
           only_so_many_proposals_wait_and_all_get_their_result, a_new_leader_has_everything_and_the_old_one_catches_up,
           proposals_of_a_leader_that_stops_get_a_result, a_leader_without_a_majority_stops_to_lead,
           a_read_barrier_begins_after_the_question_and_serves_all_who_ask, a_leader_without_a_majority_proves_nothing,
           all_stopped_and_started_again_know_what_was_acknowledged, a_replica_that_was_away_for_long_gets_a_snapshot,
           a_data_dir_serves_one_replica_of_one_cluster,
           a_command_that_cannot_be_read_back_is_refused_and_never_in_the_log,
           a_snapshot_that_cannot_be_read_back_is_not_stored_and_the_log_goes_on,
           a_replica_whose_snapshot_cannot_be_read_says_so_and_what_to_do,
           a_snapshot_from_the_leader_that_cannot_be_read_replaces_nothing,
           a_long_command_that_yields_starts_no_election_and_keeps_the_order,
           members_come_and_go_one_after_the_other_while_changes_go_on,
           a_dead_member_is_replaced_by_one_with_an_empty_disk, no_member_goes_that_the_others_cannot_do_without,
           leadership_is_handed_over, a_leader_that_heard_of_its_members_late_and_among_other_entries_can_change_them,
           the_only_one_left_goes_on_alone_with_all_that_was_acknowledged)
