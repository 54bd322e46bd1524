// The period of a bill, and the sums of rows that come several times.
#include <stdcountof.h>

#include "common/io/os/utc_text.h"
#include "manager/audit/usage_json.h"
#include "manager/clients/api/tenants/usage_sums.h"
#include "manager/core/usage/usage_reports.h"
#include "tests/support/suite.h"

static uint64_t time_of(const char *text)
{
	uint64_t ms;
	ck_assert_int_eq(utc_parse(text, &ms, nullptr), 0);
	return ms;
}

START_TEST(a_period_has_whole_days)
{
	static const struct {
		const char *args;
		const char *want; // the first day and the day after the last one, or how the error begins
	} cases[] = {
		{ "{}", "2027-01-01 2027-02-01" },
		{ "{\"month\": \"last\"}", "2026-12-01 2027-01-01" },
		{ "{\"month\": \"2024-02\"}", "2024-02-01 2024-03-01" },
		{ "{\"since\": \"2026-12-01\", \"until\": \"2026-12-31\"}", "2026-12-01 2027-01-01" },
		{ "{\"since\": \"2026-12-01T00:00:00Z\", \"until\": \"2027-01-01T00:00:00Z\"}", "2026-12-01 2027-01-01" },
		{ "{\"since\": \"7d\"}", "2027-01-03 2027-01-11" },
		{ "{\"until\": \"2026-11-30\"}", "2026-11-01 2026-12-01" },
		{ "{\"month\": \"2026-13\"}", "month: " },
		{ "{\"month\": \"2026-11-05\"}", "month: " },
		{ "{\"month\": \"last\", \"since\": \"7d\"}", "month: " },
		{ "{\"since\": \"2026-02-30\"}", "since: " },
		{ "{\"since\": \"2026-12-02\", \"until\": \"2026-12-01\"}", "since: " },
	};
	for (size_t i = 0; i < countof(cases); i++) {
		json_auto_t *args = json_loads(cases[i].args, 0, nullptr);
		struct usage_period period;
		struct error err = {};
		if (usage_period_read(args, time_of("2027-01-10T12:00:00Z"), &period, &err) == 0)
			text_format(err.text, sizeof err.text, "%.10s %.10s", UTC_TEXT(period.since_ms), UTC_TEXT(period.until_ms));
		ck_assert_msg(strstr(err.text, cases[i].want) == err.text, "%s: %s", cases[i].args, err.text);
	}
}
END_TEST

static struct usage_row make_row(uint64_t id, const char *host, const char *tenant, uint64_t n_bytes)
{
	struct usage_row row = { .id = id, .since_ms = USAGE_DAY_MS, .subject = { .vm = "web", .address = "10.1.1.11" } };
	text_copy(row.host, sizeof row.host, host);
	text_copy(row.subject.tenant, sizeof row.subject.tenant, tenant);
	row.counts.of[USAGE_INTERNET][USAGE_OUT].bytes = n_bytes;
	return row;
}

static void add_as_line(struct usage_sums *sums, struct usage_row row)
{
	json_auto_t *line = usage_json_make(&row);
	struct usage_row read;
	ck_assert(usage_json_read(line, &read));
	usage_sums_add(sums, &read);
}

// Each of 1,000 rows on two hosts comes four times, of which one copy is from before the row was complete.
START_TEST(a_row_counts_once_and_with_its_largest_copy)
{
	struct usage_sums sums = { .period = { USAGE_DAY_MS, 2 * USAGE_DAY_MS } };
	for (uint32_t copy = 0; copy < 4; copy++) {
		for (uint32_t id = 0; id < 1000; id++) {
			add_as_line(&sums, make_row(id, "host1", id % 2 ? "shop" : "shop-2", copy == id % 4 ? 3 : 10));
			add_as_line(&sums, make_row(id, "host2", "shop", 1));
		}
	}
	struct usage_row late = make_row(1000, "host1", "shop", 1);
	late.since_ms = 2 * USAGE_DAY_MS;
	add_as_line(&sums, late);
	json_auto_t *items = usage_sums_finish(&sums);
	usage_sums_fini(&sums);
	ck_assert_uint_eq(json_array_size(items), 2);
	ck_assert_int_eq(json_integer_value(json_object_get(json_array_get(items, 0), "internet_bytes_out")), 6000);
	ck_assert_int_eq(json_integer_value(json_object_get(json_array_get(items, 1), "internet_bytes_out")), 5000);
}
END_TEST

START_TEST(an_agent_chooses_neither_its_host_nor_a_path_nor_a_wrong_date)
{
	const uint64_t now_ms = time_of("2027-01-10T12:00:00Z");
	struct usage_row rows[] = { make_row(1, "host2", "../shop", 1), make_row(2, "", "shop", 1),
		                        make_row(3, "", "shop", 1) };
	struct store store;
	store_init(&store);
	rows[1].since_ms = now_ms + USAGE_DAY_MS;
	rows[2].since_ms = now_ms - USAGE_DAY_MS;
	usage_reports_correct(&store, "host1", now_ms, rows, countof(rows));
	store_fini(&store);
	ck_assert_str_eq(rows[0].host, "host1");
	ck_assert_str_eq(rows[0].subject.tenant, "");
	ck_assert(rows[0].since_ms == now_ms && rows[1].since_ms == now_ms && rows[2].since_ms == now_ms - USAGE_DAY_MS);
}
END_TEST

SUITE_MAIN("usage", a_period_has_whole_days, a_row_counts_once_and_with_its_largest_copy,
           an_agent_chooses_neither_its_host_nor_a_path_nor_a_wrong_date)
