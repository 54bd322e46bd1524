// An address in the packet path: 32 bits, of both families. An IPv4 address is itself, and an IPv6 address has a handle or a hash.
//
//   first byte 1 to 223, but 127  an IPv4 address, as the wire has it
//   first byte 0 (0.0.0.0/8)      the handle of an IPv6 address that this program knows from its configuration: a VIP, a DIP, a node
//   first byte 240 to 255         the hash of any other IPv6 address, a client's: 28 bits of a seeded hash
//
// No host has an IPv4 address of the last two kinds (RFC 1122 section 3.2.1.3, RFC 6890), so that tables, keys and flow entries are
// the same for both families and tell them apart by one byte. A packet may say any address, though: who takes one from a header of IPv4
// or from ARP looks first whether it would be taken for a handle.
// What is surely an IPv4 address is a be32. Where the two meet, the compiler asks for one of the conversions below, which cost
// nothing.
#pragma once

#include <stdint.h>

#include "common/base/bytes.h"

struct addr_ref {
	uint32_t value; // as in memory; 0: none
};

static_assert(sizeof(struct addr_ref) == sizeof(be32), "it lies in flow files as an IPv4 address does");

#define ADDR_REF_NONE ((struct addr_ref){})

static inline struct addr_ref addr_ref_of_ip4(be32 addr)
{
	return (struct addr_ref){ addr };
}

// Returns the IPv4 address as it is on the wire. The result is meaningless for a reference to an IPv6 address.
static inline be32 addr_ref_ip4(struct addr_ref r)
{
	return r.value;
}

static inline bool addr_ref_equal(struct addr_ref a, struct addr_ref b)
{
	return a.value == b.value;
}

static inline bool addr_ref_is_none(struct addr_ref r)
{
	return r.value == 0;
}

// Returns true if `r` is the handle of a known IPv6 address. It also returns true for ADDR_REF_NONE.
static inline bool addr_ref_is_handle(struct addr_ref r)
{
	return (uint8_t)r.value == 0;
}

static inline bool addr_ref_is_hash(struct addr_ref r)
{
	return (uint8_t)r.value >= 240;
}

// Returns true if `r` refers to an IPv6 address, by a handle or by a hash.
static inline bool addr_ref_is_ip6(struct addr_ref r)
{
	return addr_ref_is_handle(r) || addr_ref_is_hash(r);
}
