// Sends the frames of hostagent/core/direct_vips.h, joins the multicast groups of those VIPs, and reports a direct VIP
// that the host cannot announce. Threads: the control thread.
#pragma once

#include "common/io/node/node_troubles.h"
#include "common/io/node/uplink/node_groups.h"
#include "hostagent/core/direct_vips.h"
#include "hostagent/dpdk/data_plane.h"

struct direct_control {
	// The owner sets these three, and leaves the rest 0.
	struct data_plane *dp;
	const struct node_config *node;
	struct node_troubles *troubles;
	struct direct_vips vips;
	struct node_groups *groups; // NULL: there has been no VIP
	uint64_t joined; // the generation of `vips` that has all its groups
};

// Updates the direct VIPs and their multicast groups, and sends the frames that are due. Call it after each change of
// the configuration or of a VM port, and once a second.
void direct_control_poll(struct direct_control *d);
void direct_control_fini(struct direct_control *d);

// Reports in the status whether the host answers for the VIP status->arrivals_of.
void direct_control_fill(const struct direct_control *d, struct node_status *status);
