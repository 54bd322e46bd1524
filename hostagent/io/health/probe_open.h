// Opens a probe's socket: from the probe address, through the tap, to the DIP.
#pragma once

#include <netinet/in.h>

#include "hostagent/core/health/probes/probe_what.h"

union probe_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

// Returns its length.
socklen_t probe_address_fill(union probe_address *a, const struct ip_addr *addr, uint16_t port);
struct ip_addr probe_address_ip(const union probe_address *a);

// Both return a non-blocking socket, or ERR_IO. `source` unspecified, `device` "": the kernel's choice.

// For connect().
int probe_open_tcp(const struct probe_what *what, const struct ip_addr *source, const char *device, struct error *err);

// For sendto(). It is not connected, since some servers answer from another port, but recvfrom() fails on ICMP errors all the same.
// It is bound to a free one of core/health/probes/probe_ports.h, beginning at `random`.
int probe_open_udp(const struct probe_what *what, const struct ip_addr *source, const char *device, uint32_t random,
                   struct error *err);

// The VIP while this machine has it on an interface, and else the DIP: a mux could pass the probe to any backend.
// A loopback address if kube-proxy's health port is open only there. ERR_IO, ERR_NO_MEMORY.
NODISCARD int probe_choose_destination(const struct probe_what *what, struct ip_addr *ret_addr, struct error *err);
