// Finds out whether VIPs work. It waits up to a second for all connected muxes and agents to have them, and then asks the muxes whether
// one announces them. One answer settles all VIPs that use BGP, while each VIP on a segment needs its own.
#pragma once

#include "manager/kubernetes/controller/context.h"

struct served_check {
	struct kube_context *context;
	struct kube_check *check; // NULL: none is running
	uint32_t asked_idx;
	bool has_mux; // one has answered, and is up to date
	bool is_unclaimed; // a mux could hold the asked VIP on its segment, but does not yet
	struct mono_time acked;
	struct mono_time resume; // when to ask again; 0: a request is running
};

// Returns when it wants the next step; UINT64_MAX: it wakes the controller itself.
struct mono_time served_check_step(struct served_check *c);

// Takes one mux's answer about the asked VIP, and marks the VIPs that it settles.
void served_check_on_mux(struct served_check *c, const struct node_status *mux);
