// Opens a probe's socket: from the probe address, through the tap, to the DIP.
#pragma once

#include <netinet/in.h>

#include "hostagent/core/health/probes/probe_what.h"

union probe_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

// Fills a socket address from an IP address and a port, and returns its length.
socklen_t probe_address_fill(union probe_address *a, const struct ip_addr *addr, uint16_t port);
struct ip_addr probe_address_ip(const union probe_address *a);

// Both return a non-blocking socket, or ERR_IO. `source` unspecified, `device` "": the kernel's choice.

// Opens a non-blocking TCP socket that is ready for connect(). Returns the socket, or ERR_IO. The kernel chooses the
// source if `source` is unspecified, and the device if `device` is "".
int probe_open_tcp(const struct probe_what *what, const struct ip_addr *source, const char *device, struct error *err);

// Opens a non-blocking UDP socket for sendto(). Returns the socket, or ERR_IO. `source` and `device` are as for
// probe_open_tcp. It binds to a free port of core/health/probes/probe_ports.h, and begins the search at `random`.
// The socket is not connected, since some servers answer from another port, but recvfrom() still fails on ICMP errors.
int probe_open_udp(const struct probe_what *what, const struct ip_addr *source, const char *device, uint32_t random,
                   struct error *err);

// Chooses the address to probe. That is the VIP while this machine has it on an interface, and otherwise the DIP, since
// a mux could pass the probe to any backend. It is a loopback address if kube-proxy's health port is open only there.
// Fails with ERR_IO or ERR_NO_MEMORY.
NODISCARD int probe_choose_destination(const struct probe_what *what, struct ip_addr *ret_addr, struct error *err);
