// Whether a VIP is served, by what the muxes and agents say at this moment (common/model/objects/live_report.h).
//
//   served    a mux attracts the VIP, and sends new connections to a DIP that its agent finds healthy
//   reduced   likewise, but another DIP does not serve. Drains and standbys do not count
//   down      no mux attracts it, or those that do refuse connections or send them only to failing or lost DIPs
//   unknown   the answer depends on a node that has not reported, and that the muxes have not lost either,
//             or on what a mux that is cut off from its network cannot see
//
// The store gives only the configuration: VIPs, DIPs and drains. Pure.
#pragma once

#include "common/model/objects/store.h"
#include "common/wire/message.h"

// The name of an OBJECT_UNHEALTHY that only a reader's store has: nothing is known about this DIP.
#define LIVE_UNKNOWN_MARK "unknown"

struct live_view {
	uint32_t n;
	struct node_status *nodes; // all muxes and agents, including those that have not answered
};

enum live_grade { LIVE_DOWN, LIVE_UNKNOWN, LIVE_REDUCED, LIVE_SERVED }; // the worst first

struct live_verdict {
	enum live_grade grade;
	bool is_refused;
	uint32_t n_healthy; // DIPs
	char cause[320]; // a clause for people, with any grade
};

// Sorts the rows of each node's report. Call it once, before the other functions.
void live_view_sort(struct live_view *v);

// Evaluates only whether a mux attracts the VIP's packets.
struct live_verdict live_view_address(const struct live_view *v, const struct store *store,
                                      const struct vip_config *vip);
// Evaluates whether an endpoint of the VIP is served. If several muxes attract the VIP, the worst one decides.
struct live_verdict live_view_endpoint(const struct live_view *v, const struct store *store,
                                       const struct vip_config *vip, const struct endpoint *e);
// Evaluates whether the VIP's VM is served. For a VIP without a VM, it returns the verdict of live_view_address.
struct live_verdict live_view_vm(const struct live_view *v, const struct store *store, const struct vip_config *vip);

// Returns the worst verdict on the VIP's address, its VM and its endpoints.
struct live_verdict live_view_vip(const struct live_view *v, const struct store *store, const struct vip_config *vip);

// Replaces the marks of unhealthy DIPs and gone hosts in a reader's store, according to the nodes' reports. New marks
// have no time. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int live_view_replace_marks(const struct live_view *v, struct store *store);

// Returns true if the node reports that its uplink has no link, or that nothing answers on its segment. Such a node
// cannot tell whether other machines are down.
bool node_is_cut_off(const struct node_status *node);
