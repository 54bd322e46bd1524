#include "common/io/os/utc.h"

#include <stdbool.h>
#include <string.h>
#include <time.h>

#include "common/base/quantity.h"
#include "common/base/text.h"

#define SECONDS_MAX 253402300799ull // 9999-12-31T23:59:59Z

const char *utc_format(uint64_t ms, char *buf)
{
	time_t seconds = (time_t)(ms / 1000 <= SECONDS_MAX ? ms / 1000 : SECONDS_MAX);
	struct tm t;
	gmtime_r(&seconds, &t);
	(void)text_format(buf, UTC_TEXT_BYTES, "%04d-%02d-%02dT%02d:%02d:%02d.%03uZ", t.tm_year + 1900, t.tm_mon + 1,
	                  t.tm_mday, t.tm_hour, t.tm_min, t.tm_sec, (unsigned)(ms % 1000));
	return buf;
}

// n digits and the character behind them; -1 for anything else.
static int take_digits(const char **at, int n, char behind)
{
	int value = 0;
	for (int i = 0; i < n; i++) {
		char c = (*at)[i];
		if (c < '0' || c > '9')
			return -1;
		value = value * 10 + (c - '0');
	}
	if (behind != '\0' && (*at)[n] != behind)
		return -1;
	*at += n + (behind != '\0');
	return value;
}

// ".5": the milliseconds, or -1. Digits beyond the third are read and left out.
static int take_fraction(const char **at)
{
	int ms = 0;
	if (**at != '.')
		return 0;
	const char *first = ++*at;
	for (int unit = 100; **at >= '0' && **at <= '9'; ++*at, unit /= 10)
		ms += (**at - '0') * unit;
	return *at == first ? -1 : ms;
}

// "Z", " UTC", "+01:00", "-0530", "+01": the seconds ahead of UTC.
static bool parse_zone(const char *at, int *ret_s)
{
	at += *at == ' ';
	*ret_s = 0;
	if (*at != '+' && *at != '-')
		return strcasecmp(at, "Z") == 0 || strcmp(at, "UTC") == 0;
	const int sign = *at++ == '+' ? 1 : -1;
	const int hours = take_digits(&at, 2, '\0');
	const bool has_minutes = *at != '\0';
	at += *at == ':';
	const int minutes = has_minutes ? take_digits(&at, 2, '\0') : 0;
	*ret_s = sign * (hours * 3600 + minutes * 60);
	return hours >= 0 && hours < 24 && minutes >= 0 && minutes < 60 && *at == '\0';
}

// All but the zone, where *at stands then.
static bool take_date(const char **at, int64_t *ret_ms)
{
	struct tm t = { 0 };
	t.tm_year = take_digits(at, 4, '-') - 1900;
	t.tm_mon = take_digits(at, 2, '-') - 1;
	t.tm_mday = take_digits(at, 2, '\0');
	if (**at == '\0' || strchr("Tt ", *(*at)++) == NULL)
		return false;
	t.tm_hour = take_digits(at, 2, ':');
	t.tm_min = take_digits(at, 2, '\0');
	int ms = 0;
	if (**at == ':') {
		++*at;
		t.tm_sec = take_digits(at, 2, '\0');
		ms = take_fraction(at);
	}
	struct tm normal = t;
	const time_t seconds = timegm(&normal); // moves what is no date, the 30th of February, to one that is
	*ret_ms = seconds * 1000 + ms;
	return ms >= 0 && t.tm_year >= 69 && normal.tm_mon == t.tm_mon && normal.tm_mday == t.tm_mday &&
	       normal.tm_hour == t.tm_hour && normal.tm_min == t.tm_min && normal.tm_sec == t.tm_sec;
}

// 20261220, with hours, minutes or seconds. As seconds since 1970 these are in 1970, in 2033 or much later.
static bool looks_like_date(const char *digits)
{
	const size_t n = strlen(digits);
	if (n < 8 || n > 14 || n % 2 != 0 || take_digits(&digits, 2, '\0') != 20 || take_digits(&digits, 2, '\0') < 0)
		return false;
	const int month = take_digits(&digits, 2, '\0');
	const int day = take_digits(&digits, 2, '\0');
	return month >= 1 && month <= 12 && day >= 1 && day <= 31;
}

int utc_parse(const char *text, uint64_t *ret_ms, struct error *err)
{
	uint64_t seconds;
	int64_t ms;
	int zone_s;
	const char *at = text;
	if (looks_like_date(text))
		return error_set(err, ERR_INVALID, "\"%.60s\" looks like a date; write it like 2026-11-24T10:00:00Z", text);
	if (text_parse_u64(text, 0, SECONDS_MAX, &seconds)) {
		*ret_ms = seconds * 1000;
		return 0;
	}
	const bool is_date = take_date(&at, &ms);
	if (is_date && *at == '\0')
		return error_set(err, ERR_INVALID, "\"%.60s\" has no time zone; add Z for UTC, or an offset like +01:00", text);
	if (!is_date || !parse_zone(at, &zone_s) || ms < zone_s * 1000ll)
		return error_set(
			err, ERR_INVALID,
			"\"%.60s\" is not a time in UTC like 2026-11-24T10:00:00Z, nor seconds since 1970, nor a span like 2h",
			text);
	*ret_ms = (uint64_t)(ms - zone_s * 1000ll);
	return 0;
}

// "15m", "-2h" or "2 hours ago". A bare number is a point in time instead.
static bool parse_age(const char *text, uint64_t *ret_ms)
{
	char age[QUANTITY_TEXT_BYTES];
	if (!text_copy(age, sizeof age, text + (text[0] == '-')))
		return false;
	const size_t n = strlen(age);
	if (n > 4 && strcmp(age + n - 4, " ago") == 0)
		age[n - 4] = '\0';
	const bool is_bare = quantity_parse(age, UNIT_PLAIN, 0, UINT64_MAX, ret_ms, NULL) == 0;
	return !is_bare && quantity_parse(age, UNIT_MS, 0, UINT64_MAX, ret_ms, NULL) == 0;
}

int utc_parse_past(const char *text, uint64_t now_ms, uint64_t *ret_ms, struct error *err)
{
	uint64_t age_ms;
	if (parse_age(text, &age_ms)) {
		*ret_ms = age_ms < now_ms ? now_ms - age_ms : 0;
		return 0;
	}
	char understood[UTC_TEXT_BYTES];
	if (utc_parse(text, ret_ms, err) != 0)
		return ERR_INVALID;
	return *ret_ms <= now_ms + UTC_AHEAD_MAX_MS
	           ? 0
	           : error_set(err, ERR_INVALID, "\"%.40s\" is in the future: %s", text, utc_format(*ret_ms, understood));
}
