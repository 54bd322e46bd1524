// Points in time as people write them: UTC, as RFC 3339 has it, to the millisecond.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"

#define UTC_TEXT_BYTES 32
#define UTC_AHEAD_MAX_MS 300000 // more than clocks differ by, and less than time zones do

// "2026-11-24T10:00:00.123Z" of milliseconds since 1970, into UTC_TEXT_BYTES. Returns buf.
const char *utc_format(uint64_t ms, char *buf);

// "2026-11-24T10:00:00.5Z", "2026-11-24 11:00+01:00", or whole seconds since 1970 that do not look like a date; from 1970 on. What is
// printed parses back to the same. ERR_INVALID names the text.
NODISCARD int utc_parse(const char *text, uint64_t *ret_ms, struct error *err);

// Likewise, or how long ago: "90s", "15m", "2h", "7d". A time may come from a clock that is ahead; one more than UTC_AHEAD_MAX_MS
// after `now_ms` is refused.
NODISCARD int utc_parse_past(const char *text, uint64_t now_ms, uint64_t *ret_ms, struct error *err);
