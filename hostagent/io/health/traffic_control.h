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

// Updates the failures and the ejections, about once a second. It adds the listeners to the facts.
// It does not disturb the worker while nothing fails.
void traffic_control_tend(struct traffic_control *t, struct ejections *ejections, struct ejection_facts facts);

// Adds the rows that the status is asked for, if any. The page stays unknown if the worker does not answer.
void traffic_control_fill(const struct traffic_control *t, struct node_status *status);

// If a worker does not answer, the counts are 0, which proves nothing to the leader.
struct dip_sample traffic_control_sample(const struct traffic_control *t, const struct dip_sample *query);
