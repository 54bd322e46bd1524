// Gives the filters the machine's routes once for each set of links in pool_links.h, so that a VIP's packets leave
// where it is announced. Threads: the control thread.
#pragma once

#include "common/bpf/loader/pool_links.h"

struct link_routes {
	struct link_route *items; // as the filters have them; for memory_free
	uint32_t n; // 0: no pool has a usable link besides the uplink
	uint32_t capacity;
};

// ERR_LIMIT: the copy needs more than SHARED_LINK_ROUTES_MAX entries, and stays as it was. ERR_IO, ERR_NO_MEMORY.
NODISCARD int link_routes_update(struct link_routes *r, const struct pool_links *links, const struct route_facts *facts,
                                 struct error *err);
