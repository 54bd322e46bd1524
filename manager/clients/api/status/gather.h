// Asks the managers for the facts of `status`, `doctor` and the overview, and judges them.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/status/findings.h"

enum gather_extent {
	GATHER_ALL, // every VIP that is not sound
	GATHER_WORST, // a census, and its examples
};

// The facts point into this struct and into the call.
struct gathering {
	struct status_facts facts;
	struct findings findings;
	struct cluster_view *managers;
	struct event_list events;
	struct store networks;
	struct error refusal;
};

// A leader that is missing or does not answer is a finding, not an error. Call gathering_fini after a failure, too.
NODISCARD int gathering_init(struct gathering *g, struct api_call *call, enum gather_extent extent);
void gathering_fini(struct gathering *g);
