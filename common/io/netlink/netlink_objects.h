// Links and routes, as netlink.h reads and writes them.
#pragma once

#include <stdint.h>

#include "common/model/ip_addr.h"

struct netlink_xdp {
	uint32_t id; // of the program; 0: none
	bool is_generic;
};

struct netlink_link {
	char name[16];
	uint32_t flags; // IFF_
	struct netlink_xdp xdp;
	uint32_t index;
	uint32_t mtu;
	uint32_t mtu_max; // 0: the driver names none
	uint32_t master_index; // of the bridge or bond that it belongs to; 0: none
	uint32_t peer_index; // of a veth's other end, or of the link below; 0: none
	int32_t peer_netns; // the id of its namespace; -1: this one
	uint64_t rx_packets;
	uint64_t rx_missed; // with those for which the NIC's own buffer had no room
	uint64_t rx_dropped;
	uint64_t rx_errors;
	uint64_t tx_dropped;
	uint64_t tx_errors;
	uint8_t mac[6];
	bool is_ethernet;
	bool is_loopback;
	bool is_bridge;
	bool is_veth;
	bool is_tun; // or a tap
	bool is_promiscuous; // also at the request of a socket, which IFF_PROMISC does not show
	bool is_up; // by configuration (IFF_UP)
	bool has_carrier; // IFF_RUNNING
};

struct netlink_addr {
	struct ip_addr addr;
	uint32_t link_index;
};

struct netlink_route {
	struct ip_prefix dst; // bits 0: the default route
	struct ip_prefix src; // of IPv6, when bits is not 0: only of packets from there
	struct ip_addr gateway; // where has_gateway
	struct ip_addr source; // preferred; unspecified: the kernel chooses
	bool has_gateway;
	uint32_t link_index;
	uint32_t table;
	uint32_t metric; // of routes to the same destination the lowest is used; 0: the kernel's default
	uint32_t window; // RTAX_WINDOW; 0: none
	uint8_t protocol;
	uint8_t type; // RTN_; 0: unicast
};

// Packets from `source` take the routes of the main table, but the default route of `table`.
struct netlink_policy {
	struct ip_addr source;
	uint32_t table;
	uint32_t link_index; // that has the address
	uint8_t protocol;
};

// The announced routes: shared by their writer and kernel_watch.h.
struct watched_routes {
	uint32_t table;
	uint32_t link_index;
	uint32_t writer; // its netlink_port
	uint32_t n_lost; // routes that are known to be missing; the watch raises it, and the writer corrects it
	uint32_t n_changes; // that the writer has made so far
};
