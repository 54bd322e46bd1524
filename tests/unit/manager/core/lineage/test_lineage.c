// The rules that decide between two sides of a site, and the lists of managers and of rivals.
#include "tests/support/suite.h"

#include <stdlib.h>

#include "common/base/text.h"
#include "manager/core/lineage/lineage_rules.h"
#include "manager/core/lineage/rival_table.h"

// ---- sides ----

struct story {
	const char *members; // "1a 3c": manager 1 runs on machine a. The first one speaks
	uint64_t last_manager;
	uint64_t term;
	uint64_t began_term;
	uint64_t recovered_by;
	bool may_be_copy;
	bool is_leaderless;
	bool is_other_cluster;
};

struct owned_side {
	struct side side;
	struct replica_info members[REPLICAS_MAX];
	struct lineage lineage;
};

static const struct side *make_side(const struct story *s, struct owned_side *o)
{
	uint32_t n = 0;
	for (size_t at = 0; at < strlen(s->members); at += 3, n++) {
		o->members[n] = (struct replica_info){ .id = (uint64_t)(s->members[at] - '0') };
		(void)text_format(o->members[n].raft, ENDPOINT_TEXT_BYTES, "%c:7401", s->members[at + 1]);
	}
	o->lineage = (struct lineage){ s->began_term, s->recovered_by, .may_be_copy = s->may_be_copy };
	o->side = (struct side){ .self = o->members,
		                     .leads = !s->is_leaderless,
		                     .cluster_id = s->is_other_cluster ? 8 : 7,
		                     .term = s->term,
		                     .last_manager = s->last_manager,
		                     .n_members = n,
		                     .members = o->members,
		                     .lineage = &o->lineage };
	return &o->side;
}

static enum rivalry compare(const struct story *own, const struct story *other)
{
	struct owned_side sides[2];
	return lineage_compare(make_side(own, &sides[0]), make_side(other, &sides[1]));
}

static enum rivalry mirror(enum rivalry r)
{
	return r == RIVALRY_LOST ? RIVALRY_WON : r == RIVALRY_WON ? RIVALRY_LOST : r;
}

START_TEST(the_later_repair_wins_unless_only_an_operator_can_know)
{
	static const struct {
		const char *name;
		struct story own, other;
		enum rivalry want;
	} rows[] = {
		{ "a leader that was just replaced",
		  { "1a 2b 3c", 3, .term = 10 },
		  { "2b 1a 3c", 3, .term = 11 },
		  RIVALRY_NONE },
		{ "a recovery", { "1a 2b", 2, .term = 10 }, { "2b", 2, .term = 20, 20, 2 }, RIVALRY_LOST },
		{ "a recovery, and a replacement",
		  { "1a 2b", 2, .term = 10 },
		  { "3c 2b", 3, .term = 21, 20, 2 },
		  RIVALRY_LOST },
		{ "a removal", { "3c 1a 2b", 3, .term = 10, .is_leaderless = true }, { "1a 2b", 3, .term = 10 }, RIVALRY_LOST },
		{ "each has removed the other", { "1a", 2, .term = 10 }, { "2b", 2, .term = 20, 20, 2 }, RIVALRY_UNDECIDED },
		{ "both have replaced the other",
		  { "1a 3c", 3, .term = 10 },
		  { "3d 2b", 3, .term = 21, 20, 2 },
		  RIVALRY_UNDECIDED },
		{ "a restore", { "1a 2b", 2, .term = 10 }, { "3c", 3, .term = 20, 20 }, RIVALRY_LOST },
		{ "a second restore", { "3c", 3, .term = 20, 20 }, { "3d", 3, .term = 30, 30 }, RIVALRY_LOST },
		{ "a test of a backup",
		  { "1a 2b", 2, .term = 10 },
		  { "3c", 3, .term = 20, 20, .may_be_copy = true },
		  RIVALRY_UNDECIDED },
		{ "a second cluster at a member's address",
		  { "2b 1a 3c", 3, .term = 10 },
		  { "1a", 1, .term = 20, .is_other_cluster = true },
		  RIVALRY_UNDECIDED },
		{ "another site", { "1a 2b", 2, .term = 10 }, { "1c", 1, .term = 20, .is_other_cluster = true }, RIVALRY_NONE },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		ck_assert_msg(compare(&rows[i].own, &rows[i].other) == rows[i].want, "%s", rows[i].name);
		ck_assert_msg(compare(&rows[i].other, &rows[i].own) == mirror(rows[i].want), "%s, mirrored", rows[i].name);
	}
}
END_TEST

static unsigned seed;

static uint64_t pick(unsigned n)
{
	return (uint64_t)rand_r(&seed) % n;
}

static struct story random_story(char members[12])
{
	struct story s = { members, .term = 10 + pick(3), .may_be_copy = pick(5) == 0, .is_leaderless = pick(4) == 0 };
	const uint64_t first_id = pick(4);
	const uint64_t first_machine = pick(4);
	const uint64_t n = 1 + pick(3);
	for (uint64_t i = 0; i < n; i++) {
		const uint64_t id = 1 + (first_id + i) % 4;
		(void)text_format(members + 3 * i, 4, "%c%c ", (int)('0' + id), (int)('a' + (first_machine + i) % 4));
		s.last_manager = id > s.last_manager ? id : s.last_manager;
	}
	s.last_manager += pick(2);
	s.began_term = pick(2) == 0 ? 0 : s.term - pick(2);
	s.recovered_by = s.began_term != 0 ? pick(5) : 0;
	return s;
}

START_TEST(two_sides_never_both_yield_and_two_leaders_agree_on_the_outcome)
{
	uint32_t n_seen[RIVALRY_UNDECIDED + 1] = { 0 };
	seed = 1;
	for (uint32_t i = 0; i < 200000; i++) {
		char members[2][12] = { 0 };
		const struct story a = random_story(members[0]);
		const struct story b = random_story(members[1]);
		const enum rivalry of_a = compare(&a, &b);
		const enum rivalry of_b = compare(&b, &a);
		n_seen[of_a]++;
		const bool is_right = (of_a != RIVALRY_LOST || (of_b != RIVALRY_LOST && !b.is_leaderless)) &&
		                      (a.is_leaderless || b.is_leaderless || of_b == mirror(of_a));
		if (!is_right)
			ck_abort_msg("round %u: %s against %s: %d and %d", i, a.members, b.members, of_a, of_b);
	}
	for (size_t i = 0; i < sizeof n_seen / sizeof *n_seen; i++)
		ck_assert_uint_gt(n_seen[i], 1000);
}
END_TEST

// ---- lists ----

static const char *api_of(uint32_t i)
{
	static char api[ENDPOINT_TEXT_BYTES];
	(void)text_format(api, sizeof api, "10.0.0.%u:7400", i);
	return api;
}

START_TEST(a_full_lineage_drops_its_oldest_address_for_a_member_and_none_for_hearsay)
{
	struct lineage l = { 0 };
	for (uint32_t i = 1; i <= LINEAGE_MANAGERS_MAX; i++)
		lineage_add(&l, i, api_of(i));
	const struct lineage full = l;
	lineage_add(&l, 99, api_of(99));
	lineage_add(&l, 99, api_of(2));
	lineage_remember(&l, 2, api_of(2));
	ck_assert(lineage_equal(&l, &full));
	lineage_remember(&l, 98, api_of(2));
	ck_assert_uint_eq(lineage_lookup(&l, api_of(2))->id, 98);
	ck_assert_ptr_nonnull(lineage_lookup(&l, api_of(1)));
	lineage_remember(&l, 99, api_of(99));
	ck_assert_ptr_null(lineage_lookup(&l, api_of(1)));
	ck_assert_uint_eq(l.n_managers, LINEAGE_MANAGERS_MAX);
	lineage_forget(&l, api_of(99));
	ck_assert_ptr_null(lineage_lookup(&l, api_of(99)));
}
END_TEST

static uint64_t meet(struct rival_table *t, uint32_t i, uint64_t now_ms)
{
	struct rival r = { .id = i };
	(void)text_copy(r.api, sizeof r.api, api_of(i));
	return rival_table_note(t, &r, now_ms, 500, 300);
}

START_TEST(a_rival_counts_only_while_it_lasts)
{
	struct rival_table t = { 0 };
	struct rival listed[RIVALS_MAX];
	for (uint64_t now_ms = 1000; now_ms <= 1600; now_ms += 200) {
		for (uint32_t i = 1; i <= RIVALS_MAX + 1; i++)
			ck_assert_uint_eq(meet(&t, i, now_ms), i <= RIVALS_MAX ? now_ms - 1000 : 0);
		ck_assert_uint_eq(rival_table_list(&t, now_ms, listed), now_ms < 1500 ? 0 : RIVALS_MAX);
	}
	rival_table_remove(&t, api_of(1));
	ck_assert_uint_eq(rival_table_list(&t, 1899, listed), RIVALS_MAX - 1);
	ck_assert_uint_eq(rival_table_list(&t, 1900, listed), 0);
	ck_assert_uint_eq(meet(&t, 2, 1900), 0);
}
END_TEST

SUITE_MAIN("lineage", the_later_repair_wins_unless_only_an_operator_can_know,
           two_sides_never_both_yield_and_two_leaders_agree_on_the_outcome,
           a_full_lineage_drops_its_oldest_address_for_a_member_and_none_for_hearsay,
           a_rival_counts_only_while_it_lasts)
