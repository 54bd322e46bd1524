// Watches a node's two uplinks, routed or bonded, and raises the trouble `uplink-degraded` for each that is lost.
//
// It also does for a bond what the kernel does only if the bond has the node's address: it lets the ARP monitor find
// its targets, and announces a failover to the switches. Each port, also a single one, gets an uplink_watch, and the
// node an uplink_check.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/dpdk/uplink/uplink_check.h"

#define FAILOVER_WATCH_MS 200

struct failover_watch;

// Starts to watch and check the node's uplinks. Fails with ERR_NO_MEMORY or ERR_IO.
NODISCARD int failover_watch_create(uv_loop_t *loop, const struct uplink_parts *parts,
                                    struct failover_watch **ret_watch, struct error *err);
// Stops and frees the watch, with its uplink watches and its check. Accepts NULL.
void failover_watch_destroy(struct failover_watch *w);
