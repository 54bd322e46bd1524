// Lists the machine's sockets, by sock_diag(7). Threads: as netlink.h.
#pragma once

#include "common/model/routes/takeover.h"

// Lists the listening TCP sockets and the unconnected UDP sockets. Fails with ERR_IO or ERR_NO_MEMORY.
// The caller frees the items with memory_free, even after a failure.
NODISCARD int netlink_list_listeners(struct listeners *ret_listeners, struct error *err);

// Returns true if several sockets compete for the port's datagrams. Returns false if the kernel does not answer.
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

// Lists the TCP connections that wait for the acknowledgement of their SYN-ACK or FIN. Fails with ERR_IO or
// ERR_NO_MEMORY. The caller frees the items with memory_free, even after a failure.
NODISCARD int netlink_list_unacknowledged(struct tcp_sockets *ret_sockets, struct error *err);
