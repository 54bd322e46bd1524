// Reads what DPDK or the kernel knows about an uplink's NIC. For a shared uplink that is the machine's interface.
// Threads: the control thread.
#pragma once

#include "common/dpdk/port.h"
#include "common/io/netlink/netlink.h"
#include "common/model/uplink/uplink_status.h"

// Initialises the status with the uplink's name, driver, mode and MTU, which never change.
void uplink_facts_init(const struct dpdk_port *port, const struct node_config *node, struct uplink_status *ret_status);

// Updates the link's state in the status, with what comes at no further cost: the speed of a DPDK device, or the
// counters of a kernel interface.
void uplink_facts_update_link(const struct dpdk_port *port, struct netlink *nl, struct uplink_status *status);

// Updates the rest of the status: the counters of a DPDK device, or the speed of a kernel interface.
void uplink_facts_update_details(const struct dpdk_port *port, struct uplink_status *status);
