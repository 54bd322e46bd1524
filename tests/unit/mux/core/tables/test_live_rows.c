#include "mux/core/tables/live_rows.h"

#include "common/base/memory.h"
#include "mux/core/health/avoidance.h"
#include "tests/support/suite.h"
#include "tests/unit/mux/fixture.h"

#define VIP "203.0.113.10"

static bool attracts_all(const struct vip_config *vip, const void *user)
{
	return true;
}

// A letter for each row: refused, used, or neither.
static const char *format_report(const struct fixture *f)
{
	static char letters[LIVE_ROWS_MAX + 1];
	struct avoidance avoidance;
	struct live_report report;
	avoidance_init(&avoidance);
	const struct mux_live_facts facts = {
		.store = &f->store, .tables = f->tables, .avoided = &avoidance.avoided, .attracts = attracts_all
	};
	mux_live_report(&facts, &report);
	for (uint32_t i = 0; i < report.n; i++)
		letters[i] = "-ur?"[report.rows[i].is_used + 2 * report.rows[i].is_refused];
	letters[report.n] = '\0';
	memory_free(report.rows);
	avoidance_fini(&avoidance);
	return letters;
}

START_TEST(the_rows_follow_the_buckets_and_the_refusal)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "a b c"));
	ck_assert_str_eq(format_report(f), "uuuu");
	fixture_put_history(f, test_history(VIP, "a c"));
	ck_assert_str_eq(format_report(f), "uu-u");
	struct vip_history *history = test_history(VIP, "a c");
	history->endpoints[0].is_refusing = true;
	fixture_put_history(f, history);
	ck_assert_str_eq(format_report(f), "urrr");
	fixture_destroy(f);
}
END_TEST

START_TEST(a_full_report_leaves_out_whole_endpoints)
{
	char addr[IP_ADDR_TEXT_BYTES];
	struct fixture *f = fixture_create(MUX_ADDRESS);
	for (uint32_t i = 0; i < LIVE_ROWS_MAX / 16; i++) {
		(void)text_format(addr, sizeof addr, "198.18.%u.1", i);
		fixture_put_vip(f, test_letters_vip(addr, "a b c d e f g h i j k l m n o"));
	}
	ck_assert_uint_eq(strlen(format_report(f)), LIVE_ROWS_MAX);
	fixture_put_vip(f, test_letters_vip(VIP, "a b c d e f g h i j k l m n o"));
	ck_assert_uint_eq(strlen(format_report(f)), LIVE_ROWS_MAX + 1 - 15);
	fixture_destroy(f);
}
END_TEST

SUITE_MAIN("live-rows", the_rows_follow_the_buckets_and_the_refusal, a_full_report_leaves_out_whole_endpoints)
