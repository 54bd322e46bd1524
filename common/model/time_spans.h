// The periods in which the managers' clock was wrong (docs/adr/028-site-time.md).
#pragma once

#include <stdint.h>

#define TIME_SPANS_MAX 16

struct time_span { // in milliseconds since 1970
	uint64_t since_ms; // 0: not known
	uint64_t until_ms; // 0: it lasts
};

struct time_spans { // oldest first
	uint32_t n;
	struct time_span items[TIME_SPANS_MAX];
};

// It follows from the commands. Old snapshots lack it, so it is no part of the state's digest.
struct clock_record {
	struct time_spans uncertain; // neither the dates nor the real times in these spans can be relied on
	struct time_spans gaps; // between two recent commands. A clock that jumps ahead leaves one
	uint64_t last_ms; // the date of the last command
};
