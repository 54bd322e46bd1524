// Asks the managers once a second what is wrong with the cluster's VIPs, and passes it to kube_sync_on_health:
//
//   hosts that are gone --> VIPs that are not whole, if the state has changed --> endpoints whose clients fail
//
// A slow round delays the next, so a cluster in which everything fails leaves the managers time for others.
#pragma once

#include "manager/clients/kubernetes/controller/paged_query.h"

struct health_poll {
	struct kube_context *context;
	struct paged_query query;
	bool is_running;
	struct mono_time began;
	struct mono_time due;
	struct store state;
	struct store next; // of the present round
	struct traffic_findings findings; // likewise
	uint64_t log_debt_ms;
};

void health_poll_init(struct health_poll *p, struct kube_context *context);
// Frees the poll's memory. The link to the managers must have closed.
void health_poll_fini(struct health_poll *p);

// Begins a polling round if one is due. Returns the time of the next round, or UINT64_MAX while one is running.
struct mono_time health_poll_step(struct health_poll *p);
