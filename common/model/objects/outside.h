// A host's own outside addresses. Its DIPs that are in no `snat` list leave with them, each with a fixed block of ports.
//
//   slot 1: 1024 .. 1024 + n_ports - 1, slot 2: the next n_ports, and so on up to 65535
//
// Managers give a DIP its slot when it is attached, or when the host gets the address. There is no lease.
// A slot that a moved VM has left behind is given away only when no other one is free.
#pragma once

#include <stdint.h>

#include "common/model/ip_addr.h"

#define OUTSIDE_FIRST_PORT 1024u
#define OUTSIDE_PORTS_MIN 64u
#define OUTSIDE_PORTS_MAX 1024u // and the default
#define OUTSIDE_SLOTS_MAX ((65536u - OUTSIDE_FIRST_PORT) / OUTSIDE_PORTS_MIN)

// All 0: the host has none.
struct outside {
	struct ip_addr addrs[2]; // of IPv4, and of IPv6; either may be unspecified
	uint16_t n_ports; // of a block: a power of two
};

// Returns the outside address of the DIP's family, or NULL if there is none.
static inline const struct ip_addr *outside_addr_for(const struct outside *o, const struct ip_addr *dip)
{
	const struct ip_addr *addr = &o->addrs[!ip_addr_is_v4(dip)];
	return o->n_ports == 0 || ip_addr_is_unspecified(addr) ? nullptr : addr;
}

static inline bool outside_has_addr(const struct outside *o, const struct ip_addr *addr)
{
	const struct ip_addr *own = outside_addr_for(o, addr);
	return own != nullptr && ip_addr_equal(own, addr);
}

static inline uint32_t outside_n_slots(const struct outside *o)
{
	return o->n_ports < OUTSIDE_PORTS_MIN ? 0 : (65536u - OUTSIDE_FIRST_PORT) / o->n_ports;
}

// Returns the first port of the DIP's block in this slot, or 0 if the DIP has no block.
static inline uint16_t outside_first_port(const struct outside *o, const struct ip_addr *dip, uint32_t slot)
{
	if (outside_addr_for(o, dip) == nullptr || slot == 0 || slot > outside_n_slots(o))
		return 0;
	return (uint16_t)(OUTSIDE_FIRST_PORT + (slot - 1) * o->n_ports);
}
