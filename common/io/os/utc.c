#include "common/io/os/utc.h"

#include <stdbool.h>
#include <stdlib.h>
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
	struct tm t = { 0 };
	at += *at == ' ';
	const char *end = strcmp(at, "z") == 0 || strcmp(at, "UTC") == 0 ? "" : strptime(at, "%z", &t);
	*ret_s = (int)t.tm_gmtoff;
	return end != NULL && *end == '\0' && abs(*ret_s) < 24 * 3600;
}

// All but the zone, where *at stands then.
static bool take_date(const char **at, int64_t *ret_ms)
{
	struct tm t = { 0 };
	const char *end = strptime(*at, "%Y-%m-%d", &t);
	if (end == NULL || *end == '\0' || strchr("Tt ", *end) == NULL)
		return false;
	*at = strptime(end + 1, "%H:%M:%S", &t);
	const int ms = *at != NULL ? take_fraction(at) : 0;
	if (*at == NULL)
		*at = strptime(end + 1, "%H:%M", &t);
	struct tm normal = t;
	const time_t seconds = timegm(&normal); // moves what is no date, the 30th of February, to one that is
	*ret_ms = seconds * 1000 + ms;
	return *at != NULL && ms >= 0 && normal.tm_mday == t.tm_mday && normal.tm_sec == t.tm_sec;
}

// 20261220, with hours, minutes or seconds. As seconds since 1970 these are in 1970, in 2033 or much later.
static bool looks_like_date(const char *digits)
{
	const size_t n = strlen(digits);
	return n >= 8 && n <= 14 && n % 2 == 0 && strspn(digits, "0123456789") >= 8 &&
	       strptime(digits, "20%y%m%d", &(struct tm){ 0 }) == digits + 8;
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
