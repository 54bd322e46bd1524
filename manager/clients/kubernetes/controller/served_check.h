// Finds out whether VIPs work. It waits up to a second for all connected muxes and agents to have them, and then asks the muxes whether
// one announces them. An answer covers the tenant's next ANNOUNCE_HELD_MAX VIPs, from the asked one on. The same
// answers give the verdict of `anantactl status` on each VIP.
#pragma once

#include "common/model/objects/announce_gap.h"
#include "manager/clients/kubernetes/controller/context.h"
#include "manager/clients/rpc/client.h"

struct served_check {
	struct kube_context *context;
	struct kube_check *check; // NULL: none is running. Its VIPs are sorted by address
	uint32_t asked_idx;
	bool is_possible[KUBE_CHECK_VIPS]; // in the present answer, a mux that announces has not ruled the VIP out
	bool is_disputed[KUBE_CHECK_VIPS]; // another machine answers for it
	bool has_gaps; // a mux in service is part of the present answer
	struct announce_gaps gaps[KUBE_CHECK_VIPS]; // of all those together
	struct node_list muxes; // of the last answer
	bool is_cut_short; // memory was lacking for some of them
	struct mono_time acked;
	struct mono_time resume; // when to ask again; 0: a request is running
};

// Starts kube_sync's next check, or queries the muxes again when that is due. Returns the time of the next step, or
// UINT64_MAX if the check will wake the controller itself.
struct mono_time served_check_step(struct served_check *c);

// Merges one mux's answer into the running check. A VIP is served only if a mux names it as announced.
void served_check_on_mux(struct served_check *c, const struct node_status *mux);

// Returns the cause for which the muxes' last answer makes the VIP unreachable or failing, or NULL if it works. The
// health of backends and the findings about clients raise alarms of their own.
const struct fault_row *served_check_find_fault(const struct served_check *c, const struct ip_addr *vip);

void served_check_fini(struct served_check *c);
