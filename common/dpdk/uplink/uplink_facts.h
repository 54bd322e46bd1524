// Reads what DPDK or the kernel knows about an uplink's NIC. For a shared uplink that is the machine's interface.
// Threads: the control thread.
#pragma once

#include "common/dpdk/port.h"
#include "common/io/netlink/netlink.h"
#include "common/model/uplink/uplink_status.h"

// The name, the driver, the mode and the MTU, which never change.
void uplink_facts_init(const struct dpdk_port *port, const struct node_config *node, struct uplink_status *ret_status);

// The link and its speed. Those of an interface come with its counters.
void uplink_facts_update_link(const struct dpdk_port *port, struct netlink *nl, struct uplink_status *status);

// The counters of a device.
void uplink_facts_update_counters(const struct dpdk_port *port, struct uplink_status *status);
