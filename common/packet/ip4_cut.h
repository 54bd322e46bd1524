// Cuts an IPv4 packet into fragments, as a router does whose way on is too narrow (RFC 791 section 3.2, RFC 1812 section 4.2.2.7).
//
// The first part stays where it is, the second is written elsewhere: each is a valid packet, and what was a fragment
// before gives two of the same datagram. Checksums are updated, not made anew, so that a damaged header stays damaged.
// Pure. Cost: the second part is copied.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/packet/headers.h"

struct ip4_cut {
	uint32_t first_bytes;
	uint32_t second_bytes;
};

// `packet` has n_bytes (its total length) and passed parse_ip4; `second` has room for mtu bytes. It gets the last part. The first may still
// be longer than the MTU, and is then to be cut again. False, and nothing is written, when the header leaves no room for data, or the packet
// fits. DF is not looked at.
bool ip4_cut_last(uint8_t *packet, uint32_t n_bytes, uint32_t mtu, uint8_t *second, struct ip4_cut *ret_cut);
