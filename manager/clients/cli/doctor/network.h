// The machine's addresses and routes, read from the kernel without sending a packet.
#pragma once

#include "common/base/error.h"
#include "common/model/ip_addr.h"
#include "manager/clients/cli/doctor/hooks.h"

#define MACHINE_INTERFACE_BYTES 16 // IFNAMSIZ
#define DISCARD_PORT 9 // RFC 863

struct machine_address {
	char interface[MACHINE_INTERFACE_BYTES];
	struct ip_prefix prefix;
	bool is_up; // its interface
	bool is_ethernet;
	bool is_port; // of a bridge or a bond
	bool is_fleeting; // temporary (RFC 8981), deprecated, or a duplicate
	bool is_leased; // from DHCP or a router advertisement
	struct hooks hooks; // of its interface; only `init` and `join` read them
};

struct default_route {
	char interface[MACHINE_INTERFACE_BYTES]; // "": there is none
	struct ip_addr gateway;
	uint32_t metric;
};

struct machine_network {
	uint32_t n_addresses;
	uint32_t capacity;
	struct machine_address *addresses; // without loopback and link-local ones, primary ones first; for memory_free
	struct default_route routes[2]; // IPv4 and IPv6
};

NODISCARD int network_read(struct machine_network *n, struct error *err);

struct machine_link {
	bool is_ethernet; // false also if it does not exist
	uint32_t mtu_max; // 0: unknown
	char upper[MACHINE_INTERFACE_BYTES]; // a bridge, a bond or a VLAN on top of it; "": none
};

struct machine_link network_read_link(const char *interface);

// Finds the source address that this machine uses towards `to`. Returns false if it has no route.
bool network_find_source(const struct ip_addr *to, struct ip_addr *ret_source);

// Returns true if the TCP or UDP port is in use at any local address of either family.
bool network_is_port_taken(uint16_t port, bool is_udp);
