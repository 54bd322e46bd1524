// The control thread's view of the worker's meters (core/traffic/meters.h).
#pragma once

#include "common/wire/message.h"
#include "hostagent/core/health/ejections.h"
#include "hostagent/dpdk/data_plane.h"

struct traffic_control {
	struct data_plane *dp;
	uint32_t n_failures;
	struct traffic_failure *failures; // as of the last traffic_control_tend
};

void traffic_control_fini(struct traffic_control *t);

// Updates the failures and the ejections, and adds the listeners to the facts for that. Call it about once a second. It
// does not disturb the worker while nothing fails.
void traffic_control_tend(struct traffic_control *t, struct ejections *ejections, struct ejection_facts facts);

// Adds the requested traffic rows, if any, to the status. The page stays unknown if a worker does not answer.
void traffic_control_fill(const struct traffic_control *t, struct node_status *status);

// Collects a backend's recent connection counts from the workers, for the query's key and window. A worker that does
// not answer contributes 0, which proves nothing to the leader.
struct dip_sample traffic_control_sample(const struct traffic_control *t, const struct dip_sample *query);
