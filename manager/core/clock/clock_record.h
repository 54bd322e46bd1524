// Works out which dates of the state are uncertain (docs/adr/028-site-time.md). Pure.
//
// Full: the two oldest uncertain spans become one, and the shortest gap is forgotten.
#pragma once

#include "common/model/time_spans.h"

#define CLOCK_ERROR_NOTED_MS 60000 // smaller errors are not reported
#define CLOCK_GAPS_KEPT_MS (7 * 86400 * 1000ull)

// Records a command with the date `time_ms`, whose leader has found the state's dates to be `error_ms` too late.
void clock_record_note(struct clock_record *r, uint64_t time_ms, uint64_t error_ms);

// Returns the uncertain spans. They include an error that `site_ms` reveals, but no command has recorded yet.
struct time_spans clock_record_get_uncertain(const struct clock_record *r, uint64_t site_ms);

// Returns true if the last of the spans has no end yet.
bool time_spans_are_open(const struct time_spans *spans);

// Returns true if any span meets the period from `since_ms` to `until_ms`, and sets *ret_span to cover all such spans.
bool time_spans_find(const struct time_spans *spans, uint64_t since_ms, uint64_t until_ms, struct time_span *ret_span);
