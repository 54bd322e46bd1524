// Says where each connection of a check ended and why, and groups those that fared alike. Pure.
#pragma once

#include "common/model/conditions/conditions.h"
#include "manager/clients/cli/check/check.h"

struct check_path {
	const struct check_cause *cause; // NULL: the connections succeeded
	enum check_stage stage; // where they failed; CHECK_STAGES: nowhere, or it is not known
	const struct check_connection *first; // the others have its outcome and drop reason, and beyond the mux its DIP
	uint32_t n;
	bool has_one_mux;
	uint64_t slowest_us;
};

struct check_verdict {
	bool is_well;
	uint32_t n_succeeded;
	uint32_t n_paths;
	struct check_path paths[CHECK_COUNT_MAX]; // the successful ones first, then by cause and DIP
};

// Evaluates each connection of the check, and groups those with the same result into the verdict's paths.
void check_evaluate(const struct check *c, struct check_verdict *ret_verdict);
