#include "manager/audit/audit_key.h"

#include <stdlib.h>
#include <string.h>

#include "common/io/os/utc.h"

#define ITEM_START ",\"item\":"

uint64_t audit_find_number(const char *line, const char *start, uint64_t otherwise)
{
	const char *at = memmem(line, strnlen(line, AUDIT_HEAD_BYTES), start, strlen(start));
	return at != nullptr ? strtoull(at + strlen(start), nullptr, 10) : otherwise;
}

struct audit_place audit_place_of(const char *line)
{
	return (struct audit_place){ audit_find_number(line, AUDIT_ENTRY_START, AUDIT_NO_ENTRY),
		                         audit_find_number(line, ITEM_START, 0) };
}

static const char *format(const char *time, struct audit_place place, char *buf)
{
	text_format(buf, AUDIT_KEY_BYTES, "%-*.*s%016llx%016llx", AUDIT_TIME_CHARS, AUDIT_TIME_CHARS, time,
	            (unsigned long long)place.entry, (unsigned long long)place.item);
	return buf;
}

const char *audit_key_of(const char *line, char buf[AUDIT_KEY_BYTES])
{
	return format(line + strnlen(line, strlen(AUDIT_TIME_START)), audit_place_of(line), buf);
}

void audit_key_at(uint64_t time_ms, char buf[AUDIT_KEY_BYTES])
{
	char time[UTC_TEXT_BYTES];
	format(utc_format(time_ms, time), (struct audit_place){ AUDIT_NO_ENTRY, 0 }, buf);
}

bool audit_key_is_valid(const char *key)
{
	return strspn(key, "0123456789-:.TZ") >= AUDIT_TIME_CHARS &&
	       token_is_hex(key + AUDIT_TIME_CHARS, AUDIT_KEY_BYTES - AUDIT_TIME_CHARS);
}

bool audit_key_is_of_change(const char *key)
{
	return strspn(key + AUDIT_TIME_CHARS, "f") < 2 * sizeof(uint64_t);
}

bool audit_key_is_wanted(const char *key, const struct audit_page *request)
{
	return strcmp(key, request->first) >= 0 && (request->last[0] == '\0' || strcmp(key, request->last) <= 0);
}
