#include "tests/support/suite.h"

#include <stdlib.h>

#include "common/base/text.h"
#include "manager/audit/line_sort.h"
#include "tests/support/tmpdir.h"

enum { N_LINES = 1009, LINE_BYTES = 8 };

static void expect_next(const char *line, void *user)
{
	char want[LINE_BYTES];
	(void)text_format(want, sizeof want, "%04ua\nb", (*(unsigned *)user)++);
	ck_assert_str_eq(line, want);
}

// Returns the most lines that were in memory.
static uint32_t sort_with_room(uint32_t n_lines)
{
	struct line_sort s = { .max_bytes = (size_t)n_lines * LINE_BYTES };
	uint32_t n_most = 0;
	unsigned n_taken = 0;
	for (unsigned i = 0; i < N_LINES; i++) {
		char key[LINE_BYTES];
		(void)text_format(key, sizeof key, "%04u", i * 389 % N_LINES);
		ck_assert_int_eq(line_sort_add(&s, key, "a\nb", NULL), 0);
		n_most = s.n > n_most ? s.n : n_most;
	}
	ck_assert_int_eq(line_sort_drain(&s, expect_next, &n_taken, NULL), 0);
	ck_assert_uint_eq(n_taken, N_LINES);
	return n_most;
}

START_TEST(lines_are_sorted_within_any_bound_on_memory)
{
	static const uint32_t rooms[] = { N_LINES, 100, N_LINES / LINE_SORT_RUNS / 3 };
	setenv("TMPDIR", test_tmpdir(), 1);
	for (size_t i = 0; i < sizeof rooms / sizeof *rooms; i++)
		ck_assert_uint_eq(sort_with_room(rooms[i]), rooms[i]);
}
END_TEST

START_TEST(without_a_directory_they_are_sorted_in_memory)
{
	setenv("TMPDIR", "/dev/null", 1);
	ck_assert_uint_eq(sort_with_room(100), N_LINES);
}
END_TEST

SUITE_MAIN("line_sort", lines_are_sorted_within_any_bound_on_memory, without_a_directory_they_are_sorted_in_memory)
