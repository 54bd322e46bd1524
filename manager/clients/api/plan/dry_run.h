// The plans of dry runs. The leader decides whether a change is accepted; its effects are worked out here, from the objects that it concerns.
#pragma once

#include "manager/clients/api/plan/submit.h"

#define ARG_PREVIEW                    \
	ARG("preview", ARG_FLAG, IN_QUERY, \
	    "A dry run that ignores rights, quotas and ETags, so that a viewer can see a plan.")

// Returns the time in ms since 1970, rounded down to a whole second.
uint64_t dry_run_clock_ms(void);

// Builds the plan of a submission from call->state, which must contain the objects that config_fetch.h fetches.
// `is_accepted` says that the leader has accepted the dry run. Otherwise this function predicts the leader's refusals.
NODISCARD int dry_run_plan(struct api_call *call, const struct submission *s, uint32_t n_unchanged, bool is_accepted,
                           json_t **ret_plan);

// Adds "plan" to the result after the dry run of one VIP or group. Replaces call->state.
NODISCARD int dry_run_add_plan(struct api_call *call, const struct submission *s, json_t *result);
