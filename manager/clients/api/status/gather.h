// Asks the managers for the facts of `status`, `doctor` and the overview, and evaluates them.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/status/findings.h"

enum gather_extent {
	GATHER_ALL, // every VIP that is not healthy
	GATHER_WORST, // only counts, with examples
};

// The facts point into this struct and into the call.
struct gathering {
	struct status_facts facts;
	struct findings findings;
	struct cluster_view *managers;
	struct event_list events;
	struct store networks;
	struct addr_list suspects;
	struct error refusal;
};

// Fetches the facts from the managers, and evaluates them into g->findings. A leader that is missing or does not answer
// is a finding, not an error. The caller calls gathering_fini even after a failure.
NODISCARD int gathering_init(struct gathering *g, struct api_call *call, enum gather_extent extent);
void gathering_fini(struct gathering *g);
