#include "tests/support/suite.h"

#include <stdio.h>
#include <time.h>

#include "common/io/os/utc.h"

START_TEST(a_time_is_read_as_rfc_3339_has_it_or_as_seconds)
{
	static const struct {
		const char *text;
		uint64_t ms;
	} rows[] = {
		{ "0", 0 },
		{ "1764064800", 1764064800000 },
		{ "1970-01-01T00:00:00Z", 0 },
		{ "1970-01-01T00:00:01.5Z", 1500 },
		{ "2000-02-29T12:00:00Z", 951825600000 },
		{ "2026-11-24T10:00:00Z", 1795514400000 },
		{ "2026-11-24T10:00:00.001Z", 1795514400001 },
		{ "2026-11-24T10:00:00.0019999Z", 1795514400001 },
		{ "2026-11-24T11:00:00+01:00", 1795514400000 },
		{ "2026-11-24 10:00Z", 1795514400000 },
		{ "2026-11-24 04:30:00 -0530", 1795514400000 },
		{ "2026-11-24 10:00:00 UTC", 1795514400000 },
		{ "2026-11-24t10:00z", 1795514400000 },
		{ "2026-11-24T11:00+01", 1795514400000 },
		{ "2026-1-4 9:00Z", 1767517200000 },
		{ "2033250000", 2033250000000 },
		{ "9999-12-31T23:59:59Z", 253402300799000 },
	};
	setenv("TZ", "XYZ-5:30", 1); // where the operator is does not matter
	tzset();
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct error err = { 0 };
		uint64_t ms = 1;
		ck_assert_msg(utc_parse(rows[i].text, &ms, &err) == 0, "%s", err.text);
		ck_assert_msg(ms == rows[i].ms, "%s: %llu", rows[i].text, (unsigned long long)ms);
	}
}
END_TEST

START_TEST(what_is_no_time_is_refused)
{
	static const char *const rows[] = { "",
		                                "now",
		                                "-1",
		                                "1764064800Z",
		                                "253402300800",
		                                "2026-11-24",
		                                "20261124",
		                                "2026112410",
		                                "202611241000",
		                                "20261124100000",
		                                "2026-11-24T10:00+25:00",
		                                "2026-11-24T10:00+01:",
		                                "1970-01-01T00:00+01:00",
		                                "2026-11-24T10:00:00",
		                                "2026-11-24T10:00:00Z ",
		                                "2026-11-24T10:00:00.Z",
		                                "26-11-24T10:00:00Z",
		                                "2026-11-24T10:75Z",
		                                "2026-11-24T10:00.5Z",
		                                "2026-13-24T10:00:00Z",
		                                "2026-02-29T10:00:00Z",
		                                "2026-11-24T24:00:00Z",
		                                "2026-11-24T10:00:60Z",
		                                "1969-12-31T23:59:59Z",
		                                "10000-01-01T00:00:00Z" };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct error err = { 0 };
		uint64_t ms = 7;
		ck_assert_msg(utc_parse(rows[i], &ms, &err) == ERR_INVALID, "%s", rows[i]);
		ck_assert_uint_eq(ms, 7);
	}
}
END_TEST

START_TEST(what_is_printed_parses_back)
{
	unsigned seed = test_seed();
	srandom(seed);
	for (int i = 0; i < 10000; i++) {
		char text[UTC_TEXT_BYTES];
		struct error err = { 0 };
		uint64_t want = ((uint64_t)random() << 31 ^ (uint64_t)random()) % 253402300800000ull;
		uint64_t ms;
		ck_assert_msg(utc_parse(utc_format(want, text), &ms, &err) == 0, "%s", err.text);
		ck_assert_msg(ms == want, "%s: %llu", text, (unsigned long long)want);
	}
}
END_TEST

START_TEST(a_past_time_may_come_from_a_clock_that_is_ahead_but_not_from_another_zone)
{
	const uint64_t now_ms = 1800000000000;
	struct error err = { 0 };
	uint64_t ms;
	ck_assert_int_eq(utc_parse_past("1800000005", now_ms, &ms, &err), 0);
	ck_assert_uint_eq(ms, now_ms + 5000);
	ck_assert_int_eq(utc_parse_past("1800000300", now_ms, &ms, &err), 0);
	ck_assert_int_eq(utc_parse_past("1800000301", now_ms, &ms, &err), ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(err.text, "is in the future"));
}
END_TEST

SUITE_MAIN("utc", a_past_time_may_come_from_a_clock_that_is_ahead_but_not_from_another_zone,
           a_time_is_read_as_rfc_3339_has_it_or_as_seconds, what_is_no_time_is_refused, what_is_printed_parses_back)
