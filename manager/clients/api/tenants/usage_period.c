#include "manager/clients/api/tenants/usage_period.h"

#include <string.h>
#include <time.h>

#include "common/base/scope.h"
#include "common/io/os/utc.h"
#include "common/model/usage.h"

static uint64_t start_of_day(uint64_t ms)
{
	return ms - ms % USAGE_DAY_MS;
}

// Returns the month that lies `offset` months after the one of this time.
static struct usage_period month_at(uint64_t ms, int offset)
{
	const time_t seconds = (time_t)(ms / 1000);
	struct tm now;
	gmtime_r(&seconds, &now);
	struct tm first = { .tm_year = now.tm_year, .tm_mon = now.tm_mon + offset, .tm_mday = 1 };
	struct tm next = { .tm_year = now.tm_year, .tm_mon = now.tm_mon + offset + 1, .tm_mday = 1 };
	return (struct usage_period){ (uint64_t)timegm(&first) * 1000, (uint64_t)timegm(&next) * 1000 };
}

// Parses a date, or its beginning if `rest` completes it.
static bool parse_date(const char *text, const char *rest, uint64_t *ret_ms)
{
	char time[UTC_TEXT_BYTES];
	text_format(time, sizeof time, "%.12s%sT00:00:00Z", text, rest);
	return strlen(text) <= 12 && utc_parse(time, ret_ms, nullptr) == 0;
}

static int read_month(const char *text, uint64_t now_ms, struct usage_period *ret_period, struct error *err)
{
	const bool is_last = strcmp(text, "last") == 0;
	uint64_t ms = now_ms;
	if (!is_last && strcmp(text, "this") != 0 && !parse_date(text, "-01", &ms))
		return error_set(err, ERR_INVALID, "month: must be \"this\", \"last\" or a month like 2026-11; got \"%.40s\"",
		                 text);
	*ret_period = month_at(ms, is_last ? -1 : 0);
	return 0;
}

// A date names its whole day, and so does a time within that day. A period that ends at midnight lacks the next day.
static int read_bound(const char *name, const char *text, uint64_t now_ms, bool is_end, uint64_t *ret_ms,
                      struct error *err)
{
	uint64_t ms;
	if (parse_date(text, "", &ms)) {
		*ret_ms = is_end ? ms + USAGE_DAY_MS : ms;
		return 0;
	}
	if (utc_parse(text, &ms, nullptr) != 0 && utc_parse_past(text, now_ms, &ms, nullptr) != 0)
		return error_set(err, ERR_INVALID,
		                 "%s: must be a day like 2026-11-24, a time, or an age like 7d; got \"%.40s\"", name, text);
	*ret_ms = start_of_day(is_end ? ms + USAGE_DAY_MS - 1 : ms);
	return 0;
}

int usage_period_read(const json_t *args, uint64_t now_ms, struct usage_period *ret_period, struct error *err)
{
	const char *month = json_string_value(json_object_get(args, "month"));
	const char *since = json_string_value(json_object_get(args, "since"));
	const char *until = json_string_value(json_object_get(args, "until"));
	if (since == nullptr && until == nullptr)
		return read_month(month != nullptr ? month : "this", now_ms, ret_period, err);
	if (month != nullptr)
		return error_set(err, ERR_INVALID, "month: give either a month, or the first and the last day");
	struct usage_period period = { .until_ms = start_of_day(now_ms) + USAGE_DAY_MS };
	if (until != nullptr)
		TRY(read_bound("until", until, now_ms, true, &period.until_ms, err));
	if (since != nullptr)
		TRY(read_bound("since", since, now_ms, false, &period.since_ms, err));
	else if (period.until_ms > 0)
		period.since_ms = month_at(period.until_ms - 1, 0).since_ms;
	if (period.since_ms >= period.until_ms)
		return error_set(err, ERR_INVALID, "since: the first day lies after the last one");
	*ret_period = period;
	return 0;
}
