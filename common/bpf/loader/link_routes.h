// Gives the filters the machine's routes once for each set of links in pool_links.h, so that a VIP's packets leave
// where it is announced. Threads: the control thread.
#pragma once

#include "common/bpf/loader/pool_links.h"

struct link_routes {
	struct link_route *items; // as the filters have them; the owner frees them with memory_free
	uint32_t n; // 0: no pool has a usable link besides the uplink
	uint32_t capacity;
};

// Computes the routes for each set of links that a VIP uses, and writes them to the filters' map. Returns 0, ERR_IO,
// ERR_NO_MEMORY, or ERR_LIMIT if the copy needs more than SHARED_LINK_ROUTES_MAX entries and so stays as it was.
NODISCARD int link_routes_update(struct link_routes *r, const struct pool_links *links, const struct route_facts *facts,
                                 struct error *err);
