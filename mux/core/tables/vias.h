// Where packets for a DIP are sent: to itself, unless it has an address of the other family for that (struct dip_info, via).
//
// Open addressing, at most half full; of DIPs with a via only. Memory: 16 to 32 bytes for each. Threads: changed while no worker
// reads them; read by any worker.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/model/objects/store.h"
#include "common/packet/addr_handles.h"
#include "common/packet/encap.h"

struct via {
	struct addr_ref dip; // 0: free
	struct addr_ref via;
};

struct vias {
	uint32_t n;
	uint32_t mask;
	struct via *items; // NULL before the first
};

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

// The DIP of a template: of one whose src is 0, too, where dst may be a handle.
static inline struct addr_ref dip_of_template(const struct encap_template *t)
{
	return (struct addr_ref){ t->dst };
}

// The outer header over IPv4 from the mux's own address; src 0 where that is not the way: see struct dip_templates.
static inline struct encap_template encap_template_of(be32 own_addr, const struct vias *v, struct addr_ref dip)
{
	struct encap_template t = { .dst = dip.value };
	if (own_addr != 0 && !addr_ref_is_handle(dip) && addr_ref_equal(vias_way_to(v, dip), dip))
		encap_template_init(&t, own_addr, addr_ref_ip4(dip));
	return t;
}
