// The two ports that every mux and host has: the uplink, and the tap by which the node's kernel speaks with its own address
// (ARP, Neighbor Discovery, BGP, managers). The worker passes frames between them.
#pragma once

#include "common/dpdk/eal.h"
#include "common/dpdk/link_ports.h"
#include "common/dpdk/packet_port.h"
#include "common/dpdk/port.h"
#include "common/dpdk/steering/packet_fanout.h"

struct node_ports {
	struct dpdk_port uplink;
	// Of a program that takes large frames (eal->frame_pool), by AF_PACKET: the uplink as such a port, so that they come and leave whole. `uplink`
	// has its name, MTU, MAC and descriptor then, and no device of DPDK. NULL: it is one.
	struct frame_port *uplink_frames;
	struct packet_buffers *uplink_buffers[DPDK_WORKERS_MAX]; // by queue
	struct dpdk_port tap;
	// With two routed links, `uplink` and `uplink_frames` stand for both. They have the MAC and the descriptors of the first.
	struct link_ports *links; // NULL: there is one uplink
	struct dpdk_port link_ports[NODE_LINKS];
	struct frame_port *link_frames[NODE_LINKS];
};

// Opens both, the uplink with n_queues, the tap with one; the tap gets the uplink's MAC address, the node's addresses, and of each family a default route by its first
// gateway. A program that takes large frames gets fewer queues if the NIC has fewer (uplink.n_queues).
// ERR_NOT_FOUND, ERR_INVALID or ERR_IO with the port that refused; nothing is left behind.
NODISCARD int node_ports_open(struct node_ports *p, const struct node_config *node, uint16_t n_queues,
                              const struct dpdk_eal *eal, struct error *err);
void node_ports_close(struct node_ports *p);

// Calls packet_port_take_tunnels for each link of an uplink that takes large frames.
NODISCARD int node_ports_take_tunnels(struct node_ports *p, struct netlink *nl, struct error *err);

// Calls packet_fanout_steer for each link of such an uplink, which has several queues.
NODISCARD int node_ports_steer(struct node_ports *p, const struct fanout_routes *routes, struct error *err);
