// Watches a node's two uplinks, routed or bonded, and raises the trouble `uplink-degraded` for each that is lost.
//
// It also does for a bond what the kernel does only if the bond has the node's address: it lets the ARP monitor find its targets, and tells the
// switches of a failover. Each port, also a single one, gets an uplink_watch, and the node an uplink_check.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/dpdk/uplink/uplink_check.h"

#define FAILOVER_WATCH_MS 200

struct failover_watch;

NODISCARD int failover_watch_create(uv_loop_t *loop, const struct uplink_parts *parts,
                                    struct failover_watch **ret_watch, struct error *err); // ERR_NO_MEMORY, ERR_IO
void failover_watch_destroy(struct failover_watch *w); // NULL is fine
