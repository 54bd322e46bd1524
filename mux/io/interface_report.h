// Lists the interfaces on which the mux could answer ARP or ND, so that a plan can evaluate a VIP before it exists.
// Threads: the control thread.
#pragma once

#include <ifaddrs.h>

#include "common/io/node/node_config.h"
#include "common/model/routes/announce.h"

// Fills a->interfaces, with the uplink first. The list stays empty if out of memory.
void interface_report_fill(struct announce_status *a, const struct node_config *node, const struct ifaddrs *all);
