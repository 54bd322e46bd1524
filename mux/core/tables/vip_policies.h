// What the gate knows of the VIPs: weights, limits and access lists, as a part of a snapshot of tables.
//
// A packet for a VIP that has neither limits nor lists is recognised by one byte (`bins`). Memory: 12 KB, 40 bytes a VIP, 96 to 192 for each
// endpoint with a list, and the lists, which snapshots share (access_list.h).
// Threads: made by the control thread, read by workers; changed VIP by VIP while no worker reads them (tables_pair.h).
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/access_list.h"
#include "common/model/objects/store.h"
#include "common/packet/addr_ref.h"
#include "mux/core/tables/policy_limits.h"
#include "mux/core/tables/vip_slots.h"

#define POLICY_BINS_SHIFT 20 // of 32 bits: 4,096 bins

struct vip_policy {
	uint32_t weight; // of its share, from 1
	uint32_t limits_idx; // 0: it has none; else its slot + 1
};

struct endpoint_policy {
	uint64_t key; // vip_key(), or vip_own_key() for the list of a VIP's VM; 0: free
	struct access_list *list;
	uint32_t slot; // of the VIP's counters
};

struct vip_policies {
	uint32_t n_with_policy; // VIPs that have limits or lists
	uint32_t n_limited; // VIPs with limits
	uint32_t n_endpoints; // with lists
	bool bins[1u << (32 - POLICY_BINS_SHIFT)]; // whether a VIP whose address falls here has a policy
	struct vip_policy *vips; // by slot
	struct policy_limits *limits; // likewise, behind the first one, which stands for none
	uint32_t mask;
	uint32_t shift;
	struct endpoint_policy *endpoints; // open addressing, at most a quarter full
	uint32_t n_slots; // that there is room for
	uint16_t n_in_bin[1u << (32 - POLICY_BINS_SHIFT)]; // VIPs with a policy
};

_Static_assert(VIP_SLOTS_MAX <= UINT16_MAX, "all VIPs may fall into one bin");

struct addr_handles;
struct vip_endpoints;

// Lists that `before` (NULL: none) has are shared. ERR_NO_MEMORY.
NODISCARD int vip_policies_create(const struct store *store, const struct vip_slots *slots,
                                  struct addr_handles *handles, const struct vip_policies *before,
                                  struct vip_policies **ret_vip_policies);
void vip_policies_destroy(struct vip_policies *g); // NULL is fine

// One VIP more, of this handle and slot, or less. ERR_NO_MEMORY: half of it may be there.
NODISCARD int vip_policies_put_vip(struct vip_policies *g, const struct store *store, const struct vip_config *vip,
                                   struct addr_ref handle, uint32_t slot, const struct vip_policies *before);
void vip_policies_remove_vip(struct vip_policies *g, struct addr_ref handle, uint32_t slot,
                             const struct vip_endpoints *endpoints);

static inline uint32_t vip_policies_bin(struct addr_ref vip)
{
	return vip.value * 0x9e3779b1u >> POLICY_BINS_SHIFT;
}

// Where the search for a key begins. The address is the lower half in host order, so that consecutive ones spread evenly.
static inline uint32_t vip_policies_place(const struct vip_policies *g, uint64_t key)
{
	return (uint32_t)(__builtin_bswap64(key << 32 | key >> 32) * 0x9e3779b97f4a7c15ULL >> g->shift);
}

// By an endpoint's key; NULL: all sources are let in.
static inline const struct endpoint_policy *vip_policies_lookup(const struct vip_policies *g, uint64_t key)
{
	for (uint64_t i = vip_policies_place(g, key);; i++) {
		const struct endpoint_policy *e = &g->endpoints[i & g->mask];
		if (e->key == key)
			return e;
		if (e->key == 0)
			return NULL;
	}
}
