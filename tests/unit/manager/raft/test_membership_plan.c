#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

#include "manager/raft/membership_plan.h"

enum { MEMBERS_MAX = 9 };

// "1 2- 3? 4x": 2 does not answer, 3 has no vote yet, 4 is not wanted; 5!: did not catch up lately. Each word may have several.
// 6s stands by, and 6sl gets the log already. 7y yields its vote.
static uint32_t parse(const char *text, struct member *members)
{
	char copy[64];
	char *rest = copy;
	uint32_t n = 0;
	(void)snprintf(copy, sizeof copy, "%s", text);
	for (const char *word; (word = strsep(&rest, " ")) != NULL;)
		members[n++] = (struct member){ .id = (uint64_t)(word[0] - '0'),
			                            .votes = strchr(word, '?') == NULL,
			                            .is_alive = strchr(word, '-') == NULL,
			                            .is_stuck = strchr(word, '!') != NULL,
			                            .is_wanted = strchr(word, 'x') == NULL,
			                            .stands_by = strchr(word, 's') != NULL,
			                            .yields = strchr(word, 'y') != NULL,
			                            .gets_log = strchr(word, 'l') != NULL };
	return n;
}

START_TEST(each_step_leaves_a_majority_that_answers)
{
	static const struct {
		const char *what;
		const char *members; // 1 leads
		uint32_t n_missing;
		enum membership_step step;
		uint64_t id;
	} rows[] = {
		{ "nothing to do", "1 2 3", 0, MEMBERSHIP_DONE, 0 },
		{ "a dead one is no reason to do anything", "1 2- 3", 0, MEMBERSHIP_DONE, 0 },
		{ "a dead one that is not wanted goes first", "1 2-x 3", 1, MEMBERSHIP_REMOVE, 2 },
		{ "then a new one comes in", "1 3", 1, MEMBERSHIP_ADD, 0 },
		{ "and gets a vote", "1 3 4?", 0, MEMBERSHIP_PROMOTE, 4 },
		{ "one that does not catch up is passed over", "1 3 4?! 5?", 0, MEMBERSHIP_PROMOTE, 5 },
		{ "and waited for", "1 3 4?!", 0, MEMBERSHIP_WAIT, 0 },
		{ "one that answers goes when the new one has its vote", "1 2x 3 4?", 0, MEMBERSHIP_PROMOTE, 4 },
		{ "now", "1 2x 3 4", 0, MEMBERSHIP_REMOVE, 2 },
		{ "not when the others could not decide", "1 2x 3-", 0, MEMBERSHIP_WAIT, 0 },
		{ "one without a vote may always go", "1 2?x 3-", 0, MEMBERSHIP_REMOVE, 2 },
		{ "of two, the dead one goes first", "1 2x 3-x", 0, MEMBERSHIP_REMOVE, 3 },
		{ "then the other", "1 2x", 0, MEMBERSHIP_REMOVE, 2 },
		{ "the leader goes last", "1x 2x 3", 0, MEMBERSHIP_REMOVE, 2 },
		{ "by handing over", "1x 3", 0, MEMBERSHIP_HAND_OVER, 3 },
		{ "to one that answers", "1x 2- 3 4", 0, MEMBERSHIP_HAND_OVER, 3 },
		{ "or not yet", "1x 2-", 0, MEMBERSHIP_WAIT, 0 },
		{ "a standby gets the log", "1 2?s-", 0, MEMBERSHIP_STAND_BY, 2 },
		{ "but no second vote", "1 2?sl", 0, MEMBERSHIP_WAIT, 0 },
		{ "nor while the third is behind", "1 2?sl 3?sl-", 0, MEMBERSHIP_WAIT, 0 },
		{ "both have caught up", "1 2?sl 3?sl", 0, MEMBERSHIP_PROMOTE, 2 },
		{ "the third follows", "1 2s 3?sl", 0, MEMBERSHIP_PROMOTE, 3 },
		{ "unless it has died", "1 2s 3?sl-", 0, MEMBERSHIP_WAIT, 0 },
		{ "a standby succeeds a leader that leaves", "1x 2?sl", 0, MEMBERSHIP_PROMOTE, 2 },
		{ "a leader that yields keeps its vote while its standby is dead", "1y 2?sl-", 0, MEMBERSHIP_WAIT, 0 },
		{ "else it promotes the standby", "1y 2?sl", 0, MEMBERSHIP_PROMOTE, 2 },
		{ "and hands over", "1y 2s", 0, MEMBERSHIP_HAND_OVER, 2 },
		{ "unless that has died", "1y 2s-", 0, MEMBERSHIP_WAIT, 0 },
		{ "the new leader takes the old one's vote", "1s 2y", 0, MEMBERSHIP_STAND_BY, 2 },
		{ "and does not return it", "1s 2?yl", 0, MEMBERSHIP_WAIT, 0 },
		{ "not even after the drain", "1s 2?l", 0, MEMBERSHIP_WAIT, 0 },
		{ "until a third has caught up", "1s 2?l 3?sl", 0, MEMBERSHIP_PROMOTE, 2 },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct member members[MEMBERS_MAX];
		uint64_t id = 0;
		uint32_t n = parse(rows[i].members, members);
		enum membership_step step = membership_plan(members, n, rows[i].n_missing, 1, &id);
		ck_assert_msg(step == rows[i].step, "%s: %s: step %d", rows[i].members, rows[i].what, (int)step);
		ck_assert_msg(id == rows[i].id, "%s: %s: %d", rows[i].members, rows[i].what, (int)id);
	}
}
END_TEST

SUITE_MAIN("membership_plan", each_step_leaves_a_majority_that_answers)
