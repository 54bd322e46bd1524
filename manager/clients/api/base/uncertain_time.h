// Marks an answer about a time at which the managers' clock was wrong (manager/core/clock/clock_record.h).
#pragma once

#include <jansson.h>

#include "common/model/time_spans.h"

// Gives `answer` the field "time_uncertain" if one of the spans meets the period from `since_ms` to `until_ms`.
void uncertain_time_mark(json_t *answer, const struct time_spans *spans, uint64_t since_ms, uint64_t until_ms);

// Returns a new string that explains the mark of `answer`, or of its first marked item if it is an array.
// Returns NULL if there is no mark.
json_t *uncertain_time_explain(const json_t *answer);
