// Lists the machine's sockets, by sock_diag(7). Threads: as netlink.h.
#pragma once

#include "common/model/routes/takeover.h"

// Listening TCP sockets and unconnected UDP sockets.
// The items are for memory_free, also after a failure. ERR_IO, ERR_NO_MEMORY.
NODISCARD int netlink_list_listeners(struct listeners *ret_listeners, struct error *err);

// Do several sockets compete for the port's datagrams? False if the kernel does not say.
bool netlink_is_udp_port_shared(uint16_t port, bool is_ip6);

struct tcp_socket {
	struct ip_addr local;
	struct ip_addr remote;
	be16 local_port;
	be16 remote_port;
};

struct tcp_sockets {
	uint32_t n;
	uint32_t capacity;
	struct tcp_socket *items;
};

// The connections that wait for the acknowledgement of their SYN-ACK or FIN. Items and errors are as above.
NODISCARD int netlink_list_unacknowledged(struct tcp_sockets *ret_sockets, struct error *err);
