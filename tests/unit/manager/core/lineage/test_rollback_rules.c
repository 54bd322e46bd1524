// The comparison of two logs by their stamps, and the steps that follow from it.
#include "tests/support/suite.h"

#include <ctype.h>
#include <string.h>

#include "common/base/hash.h"
#include "manager/core/lineage/log_stamps.h"
#include "manager/core/lineage/rollback_rules.h"

enum { VOTER = 1, STANDBY = 2, CLUSTER = 7 };

static const struct replica_info members[] = { { .id = VOTER, .raft = "a" }, { .id = STANDBY, .raft = "b" } };

struct copy {
	struct log_stamps stamps;
	struct log_report log;
	struct lineage lineage;
	struct side side;
};

// In `entries`, a capital letter is a change, a small one another command, and a dot a barrier.
static void copy_init(struct copy *c, uint64_t id, const char *entries)
{
	*c = (struct copy){ .log = { .last_index = strlen(entries), .is_applied = true, .lone_voter = VOTER } };
	for (size_t n = 1; n <= strlen(entries); n++) {
		const struct stamp stamp = { n, hash_bytes(entries, n, 0) };
		if (entries[n - 1] != '.' && log_stamps_add(&c->stamps, stamp, isupper(entries[n - 1])) != 0)
			ck_abort_msg("out of memory");
	}
	c->log.position = (struct log_position){ .cluster_id = CLUSTER,
		                                     .command = stamp_list_last(&c->stamps.commands),
		                                     .change = stamp_list_last(&c->stamps.changes) };
	c->side = (struct side){ .self = &members[id - 1],
		                     .leads = id == VOTER,
		                     .cluster_id = CLUSTER,
		                     .term = 5,
		                     .last_manager = 2,
		                     .n_members = 2,
		                     .members = members,
		                     .lineage = &c->lineage,
		                     .log = &c->log };
}

static struct copy voter;
static struct copy standby;

static void check_log(struct copy *c, const struct copy *other)
{
	const enum log_match match = log_stamps_match(&c->stamps, c->log.last_index, c->log.last_index, &other->log);
	c->log.checks[0] = (struct log_check){ other->side.self->id, other->log.position, match };
	c->log.n_checks = 1;
}

static void meet(const char *of_voter, const char *of_standby)
{
	log_stamps_fini(&voter.stamps);
	log_stamps_fini(&standby.stamps);
	copy_init(&voter, VOTER, of_voter);
	copy_init(&standby, STANDBY, of_standby);
	check_log(&voter, &standby);
	check_log(&standby, &voter);
}

static enum rollback_step step_of(const struct copy *c)
{
	return rollback_decide(&c->side, c == &voter ? &standby.side : &voter.side);
}

// Every log of up to four entries behind a first change has a number.
enum { N_LOGS = 1 + 4 + 16 + 64 + 256 };

static void spell_log(uint32_t number, char *text)
{
	*text++ = 'X';
	for (; number > 0; number = (number - 1) / 4)
		*text++ = "ABh."[(number - 1) % 4];
	*text = '\0';
}

static enum rollback_step naive_step(const char *voters_rest, const char *standbys_rest)
{
	if (standbys_rest[0] == '\0')
		return ROLLBACK_NONE;
	if (strpbrk(standbys_rest, "AB") == NULL)
		return ROLLBACK_COPY;
	return strpbrk(voters_rest, "AB") == NULL ? ROLLBACK_TAKE_OVER : ROLLBACK_SPLIT;
}

START_TEST(any_two_short_logs_are_decided_as_by_reading_both_whole)
{
	char a[8];
	char b[8];
	for (uint32_t i = 0; i < N_LOGS; i++) {
		size_t n = 0;
		spell_log(i, a);
		for (uint32_t k = 0; k < N_LOGS; k++) {
			spell_log(k, b);
			for (n = 0; a[n] != '\0' && a[n] == b[n];)
				n++;
			meet(a, b);
			const enum rollback_step step = naive_step(a + n, b + n);
			const bool lacks_change = step == ROLLBACK_TAKE_OVER || step == ROLLBACK_SPLIT;
			if (step_of(&standby) != step || step_of(&voter) != (lacks_change ? ROLLBACK_SPLIT : ROLLBACK_NONE))
				ck_abort_msg("the steps of %s and %s", a, b);
			if (rollback_may_link(&voter.side, &standby.side) != (step == ROLLBACK_NONE))
				ck_abort_msg("the link of %s and %s", a, b);
		}
	}
	ck_assert_str_eq(a, "X....");
}
END_TEST

START_TEST(a_standby_takes_over_neither_from_an_operator_nor_on_an_outdated_answer)
{
	meet("xA", "xAB");
	voter.lineage.reset_term = 1;
	ck_assert_int_eq(step_of(&standby), ROLLBACK_SPLIT);
	meet("xA", "xAB");
	voter.log.checks[0].position.command.hash++;
	ck_assert_int_eq(step_of(&standby), ROLLBACK_NONE);
	meet("xA", "xAB");
	ck_assert_int_eq(log_stamps_match(&voter.stamps, 2, 3, &standby.log), LOG_NOT_COMPARED);
}
END_TEST

START_TEST(of_two_lone_voters_the_earlier_copies_unless_it_has_a_change_of_its_own)
{
	for (int has_change = 0; has_change < 2; has_change++) {
		meet(has_change ? "xAC" : "xA", "xAB");
		standby.side.leads = true;
		standby.side.term++;
		standby.log.lone_voter = STANDBY;
		ck_assert_int_eq(step_of(&voter), has_change ? ROLLBACK_SPLIT : ROLLBACK_COPY);
		ck_assert_int_eq(step_of(&standby), ROLLBACK_SPLIT);
		ck_assert(!rollback_may_link(&standby.side, &voter.side));
	}
}
END_TEST

START_TEST(a_manager_of_an_earlier_release_is_linked_without_a_comparison)
{
	meet("xA", "xAB");
	standby.log = (struct log_report){ 0 };
	check_log(&voter, &standby);
	ck_assert(rollback_may_link(&voter.side, &standby.side));
	meet("xA", "xAB");
	voter.log = (struct log_report){ 0 };
	check_log(&standby, &voter);
	ck_assert_int_eq(step_of(&standby), ROLLBACK_NONE);
}
END_TEST

START_TEST(a_standby_saves_its_state_once_the_voter_has_forgotten_that_time)
{
	static char entries[2 * STAMPS_KEPT + 2];
	memset(entries, 'A', 2 * STAMPS_KEPT);
	meet(entries, "AB");
	ck_assert_int_eq(step_of(&standby), ROLLBACK_SPLIT);
	entries[2 * STAMPS_KEPT] = 'A';
	meet(entries, "AB");
	ck_assert_int_eq(step_of(&standby), ROLLBACK_SAVE_AND_COPY);
	ck_assert(!stamp_list_lacks(&voter.stamps.changes, (struct stamp){ STAMPS_KEPT, 1 }));
	ck_assert(stamp_list_lacks(&voter.stamps.changes, (struct stamp){ STAMPS_KEPT + 1, 1 }));
}
END_TEST

START_TEST(a_snapshot_without_stamps_denies_nothing_that_it_may_hold)
{
	static struct state_snapshot snapshot = { .version = 1 };
	struct log_stamps s = log_stamps_take(&snapshot);
	ck_assert(!stamp_list_lacks(&s.changes, (struct stamp){ 100, 1 }));
	ck_assert_int_eq(log_stamps_add(&s, (struct stamp){ 100, 2 }, false), 0);
	ck_assert(!stamp_list_lacks(&s.changes, (struct stamp){ 99, 1 }));
	ck_assert(stamp_list_lacks(&s.changes, (struct stamp){ 100, 1 }));
	log_stamps_fini(&s);
}
END_TEST

START_TEST(a_voter_that_has_missed_its_demotion_is_only_behind)
{
	const struct log_report restarted = { .last_index = 9 };
	ck_assert(rollback_predates_lone_voter(&restarted, 10));
	ck_assert(!rollback_predates_lone_voter(&restarted, 9));
	meet("xAh", "xA");
	standby.log.lone_voter = 0;
	ck_assert_int_eq(step_of(&voter), ROLLBACK_NONE);
	meet("xA", "xAh");
	standby.log.lone_voter = 0;
	ck_assert_int_eq(step_of(&voter), ROLLBACK_SPLIT);
}
END_TEST

static bool is_node_newer(void)
{
	return rollback_is_node_newer(&voter.stamps, &voter.log.position, &standby.log.position);
}

START_TEST(a_node_is_newer_only_by_a_change_of_this_cluster_that_no_operator_has_given_up)
{
	meet("xA", "xAh");
	ck_assert(!is_node_newer());
	meet("xACC", "xAB");
	ck_assert(is_node_newer());
	voter.log.position.reset_term = 1;
	ck_assert(!is_node_newer());
	meet("xACC", "xAB");
	standby.log.position.cluster_id++;
	ck_assert(!is_node_newer());
	ck_assert(log_stamps_is_client("operator/a") && log_stamps_is_client("token/1"));
	ck_assert(!log_stamps_is_client("") && !log_stamps_is_client("agent/a") && !log_stamps_is_client("gateway/a"));
}
END_TEST

SUITE_MAIN("rollback-rules", any_two_short_logs_are_decided_as_by_reading_both_whole,
           a_standby_takes_over_neither_from_an_operator_nor_on_an_outdated_answer,
           of_two_lone_voters_the_earlier_copies_unless_it_has_a_change_of_its_own,
           a_manager_of_an_earlier_release_is_linked_without_a_comparison,
           a_standby_saves_its_state_once_the_voter_has_forgotten_that_time,
           a_voter_that_has_missed_its_demotion_is_only_behind,
           a_snapshot_without_stamps_denies_nothing_that_it_may_hold,
           a_node_is_newer_only_by_a_change_of_this_cluster_that_no_operator_has_given_up)
