// What holds for the verdict on any answer: a failure has its reason, and a server cannot write into the log by it.
#pragma once

#include "common/base/check.h"
#include "hostagent/core/health/probes/probe_what.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static inline void check_objection(bool is_healthy, const char *objection)
{
	CHECK(is_healthy == (objection[0] == '\0'));
	for (const char *c = objection; *c != '\0'; c++)
		CHECK(*c >= ' ' && *c <= '~' && *c != '"');
}
