// Which muxes the site drains because of their Nodes. Pure. Cost: the VIPs times the muxes, for each mux.
//
// A mux is drained only while muxes on better Nodes can announce all that it can. So a cluster of control planes keeps
// its muxes, and so does the only node of a subnet, a pool or a BGP peer. A cordon changes nothing, as in MetalLB.
#pragma once

#include "common/model/objects/announce_gap.h"
#include "manager/clients/kubernetes/core/objects/objects.h"

struct site_mux {
	const struct node_info *info;
	const struct kube_node *node; // NULL: it runs outside the cluster
	struct mux_means means; // all 0: it does not answer
	bool is_announcing;
};

struct site_muxes {
	const struct store *state; // with the muxes' drains, and for site_mux_step all VIPs and pools
	struct site_mux *items;
	uint32_t n;
};

enum site_mux_step { SITE_MUX_STAYS, SITE_MUX_DRAIN, SITE_MUX_UNDRAIN };

// Returns true if any mux may need a drain or an undrain. Otherwise the caller need not fetch reports and VIPs.
bool site_muxes_need_review(const struct site_muxes *all);

// Decides whether to drain the mux, undrain it or leave it as it is. An operator's drain always stays.
enum site_mux_step site_mux_step(const struct site_muxes *all, const struct site_mux *mux);

// Returns the reason for draining the mux, for the mark of SITE_MUX_DRAIN.
const char *site_mux_cause(const struct site_mux *mux);
