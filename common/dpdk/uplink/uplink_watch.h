// Does for an uplink what is too slow for a worker, and reports two troubles:
//
//   card-reset     The card has asked for a reset, as a virtual function does after one of its physical function. The port is paused, reset
//                  and started again. A reset that fails is repeated each second. The trouble outlasts the reset, since the leader
//                  cannot hear of it before the node has connected again.
//   mtu-too-small  The kernel refuses frames, and the interface or its veth peer has a lower MTU than the port.
//
// Threads: the control thread. A reset can take seconds, so it runs on libuv's pool.
#pragma once

#include <uv.h>

#include "common/io/node/node_troubles.h"

#define UPLINK_WATCH_MS 1000
#define UPLINK_WATCH_RESET_SHOWN_MS 30000
#define UPLINK_WATCH_QUIET_MS 60000 // without a refusal, after which an MTU is no trouble any more

struct dpdk_port;
struct dpdk_rcu;
struct frame_port;
struct mac;
struct node_config;
struct uplink_watch;

struct uplink_watch_parts { // borrowed until the loop has ended
	struct dpdk_port *port;
	struct frame_port *frames; // NULL: the port is DPDK's
	const struct node_config *node; // whose IPv6 groups the NIC must deliver
	struct dpdk_rcu *rcu; // of the workers that use it
	const struct mac *tap_mac; // NULL: it is the port's
};

// Starts to watch a port, and joins the node's IPv6 groups on it. It borrows `troubles` until uplink_watch_destroy.
// Fails with ERR_NO_MEMORY or ERR_IO.
NODISCARD int uplink_watch_create(uv_loop_t *loop, struct uplink_watch_parts parts, struct node_troubles *troubles,
                                  struct uplink_watch **ret_watch, struct error *err);

// Stops and frees the watch. The loop runs on until a reset that is under way has ended. Accepts NULL.
void uplink_watch_destroy(struct uplink_watch *w);
