// The routes of a private network, for longest-prefix matches (docs/internals/routes.md).
// A table is immutable and one allocation. A lookup is a binary search, followed by a step for each enclosing route.
#pragma once

#include <stdint.h>

#include "common/model/networks/network.h"

struct agent_route {
	unsigned __int128 first; // of its addresses; those of IPv4 are in the highest bits
	unsigned __int128 last;
	const struct agent_route *parent; // the longest route that encloses it, or NULL
	bool is_default;
	bool is_wide; // it is the default route, a half of it, or a wide one (network.h)
	uint8_t via[16]; // the next hop's DIP, 4 or 16 bytes
};

struct route_table {
	uint32_t begin[3]; // of the routes of IPv4, of those of IPv6, and the end
	struct agent_route routes[];
};

// Builds the route table of a network, which must be valid and have its blocks. Returns NULL if out of memory.
struct route_table *route_table_create(const struct network *network);
// Frees the table, which may be NULL.
void route_table_destroy(struct route_table *t);

// Returns the route with the longest prefix that matches `addr`, or NULL if none matches. `addr` has 4 or 16 bytes.
const struct agent_route *route_table_lookup(const struct route_table *t, const uint8_t *addr, bool is_ip6);
