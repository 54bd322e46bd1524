// Proves a node's uplinks at its start, and reports on them: in the log, in the node's status and to `doctor --local`.
//
//   uplink-down        The only uplink is a DPDK device or shared with the machine, and has no link.
//   long-frames-lost   The proof has failed (common/model/uplink/uplink_proof.h). It is repeated until it passes.
//
// A proof also runs when a device's link returns, and when `doctor` asks. Its result never stops the node.
// Threads: the control thread. The timer is due together with that of uplink_watch.h, so it adds no wake-up.
#pragma once

#include <uv.h>

#include "common/io/node/node_config.h"
#include "common/io/node/node_troubles.h"
#include "common/io/node/uplink/status_filler.h"

struct dpdk_rcu;
struct node_ports;
struct uplink_check;

struct uplink_parts { // borrowed; they outlive the check
	const struct node_config *node;
	struct node_ports *ports;
	struct dpdk_rcu *rcu; // of the workers that use them
	struct node_troubles *troubles;
	struct status_filler *filler; // the check sets it while it exists
};

// Starts to check the node's uplinks, and listens for the requests of `doctor`. Fails with ERR_NO_MEMORY or ERR_IO.
NODISCARD int uplink_check_create(uv_loop_t *loop, const struct uplink_parts *parts, struct uplink_check **ret_check,
                                  struct error *err);
// Stops and frees the check. Accepts NULL.
void uplink_check_destroy(struct uplink_check *c);
