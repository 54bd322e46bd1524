// Where packets for a DIP are sent: to itself, unless it has a via or a locator (dip_info_tunnel_dst). Both are called
// vias here.
//
// Open addressing, at most half full; of DIPs with a via only. Memory: 16 to 32 bytes for each. Threads: changed while no worker
// reads them; read by any worker.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/model/objects/store.h"
#include "common/packet/addr_handles.h"

struct via {
	struct addr_ref dip; // 0: free
	struct addr_ref via;
};

struct vias {
	uint32_t n;
	uint32_t n_locators; // of them
	uint32_t mask;
	struct via *items; // NULL before the first
};

// Returns true if the entry has a locator, which is the only via of its DIP's family.
static inline bool via_is_locator(struct via item)
{
	return !addr_ref_equal(item.dip, item.via) && addr_ref_is_handle(item.dip) == addr_ref_is_handle(item.via);
}

// ERR_NO_MEMORY.
NODISCARD int vias_create(const struct store *store, struct addr_handles *handles, struct vias *ret_vias);
void vias_fini(struct vias *v);

// Gives a DIP its via, or takes it away if `via` is unspecified. ERR_NO_MEMORY.
NODISCARD int vias_set(struct vias *v, struct addr_handles *handles, const struct ip_addr *dip,
                       const struct ip_addr *via);

// The address to which packets for a DIP are sent.
struct addr_ref vias_find(const struct vias *v, struct addr_ref dip);

static inline struct addr_ref vias_way_to(const struct vias *v, struct addr_ref dip)
{
	return __builtin_expect(v->n == 0, 1) ? dip : vias_find(v, dip);
}
