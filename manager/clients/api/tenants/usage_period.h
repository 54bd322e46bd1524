// The period of a bill: whole days in UTC.
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "common/base/error.h"

struct usage_period {
	uint64_t since_ms; // the start of its first day
	uint64_t until_ms; // the end of its last day
};

// Reads the arguments "month", "since" and "until". Without them, the period is the month of `now_ms`.
// The text of an ERR_INVALID begins with the argument's name.
NODISCARD int usage_period_read(const json_t *args, uint64_t now_ms, struct usage_period *ret_period,
                                struct error *err);
