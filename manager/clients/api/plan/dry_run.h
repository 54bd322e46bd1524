// The plans of dry runs. The leader decides whether a change is accepted; its effects are worked out here, from the objects that it concerns.
#pragma once

#include "manager/clients/api/plan/submit.h"

#define ARG_PREVIEW                    \
	ARG("preview", ARG_FLAG, IN_QUERY, \
	    "A dry run that ignores rights, quotas and ETags, so that a viewer can see a plan.")

uint64_t dry_run_clock_ms(void);

// From call->state, which must have what config_fetch.h fetches. `is_accepted`: by the leader. Otherwise refusals are predicted here.
NODISCARD int dry_run_plan(struct api_call *call, const struct submission *s, uint32_t n_unchanged, bool is_accepted,
                           json_t **ret_plan);

// After the dry run of one VIP or group: adds "plan" to the result. It replaces call->state.
NODISCARD int dry_run_add_plan(struct api_call *call, const struct submission *s, json_t *result);
