// The last step of what goes to a DIP: Ethernet and outer header, for one frame. mux/core/path/burst/send.c makes the same bytes.
//
// Source: RFC 2003 (common/packet/encap.h). Threads: the worker.
#pragma once

#include <stdbool.h>

#include "common/packet/encap.h"
#include "mux/core/path/verdict.h"

#define MAC48 0xffffffffffffull

// A MAC address as the low 48 bits of a word.
static inline uint64_t mac48(const uint8_t *mac)
{
	return load32(mac) | (uint64_t)load16(mac + 4) << 32;
}

// False when it does not go there: DROP_NO_NEXT_HOP, or what oversized.h says. The hash chooses among gateways of the outer header's
// family. What is inside may be of either family, whichever the outer header is of.
bool encapsulate(struct mux_worker *w, struct mux_frame *f, struct addr_ref dip, uint64_t hash, uint32_t inner_bytes);

// What an outer header to this DIP adds, bytes.
uint32_t encapsulate_overhead(const struct mux_worker *w, struct addr_ref dip);
