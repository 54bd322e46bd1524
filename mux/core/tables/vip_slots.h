// Which VIP has which counters: a number for each VIP that stays the same while the VIP exists, whatever else changes, so
// that counters survive a swap of tables.
//
// VIPs that go free their slots before those of the same update take any, so LIMIT_VIPS always fit.
// Memory: 1.4 MB. Threads: the control thread changes them; workers only see the numbers, in their tables.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/limits.h"
#include "common/model/objects/store.h"

#define VIP_SLOTS_MAX LIMIT_VIPS
#define VIP_SLOT_NONE UINT32_MAX
#define VIP_SLOT_CHAINS 65536

_Static_assert(VIP_SLOTS_MAX < UINT16_MAX, "a slot has 16 bits, and one value is left for none");

struct vip_slot {
	bool is_used;
	struct ip_addr vip;
	bool is_kept; // during vip_slots_update
	uint16_t next; // in its chain, or among the free slots: that slot plus 1; 0: none
};

struct slot_list {
	uint32_t n;
	uint16_t items[VIP_SLOTS_MAX];
};

struct vip_slots {
	uint32_t n_high; // no slot from here on was ever used
	struct vip_slot slots[VIP_SLOTS_MAX];
	uint16_t chains[VIP_SLOT_CHAINS]; // by a hash of the VIP; as `next`
	uint16_t first_free; // likewise
	struct slot_list freed; // by the last update
	struct slot_list reused; // by the last update: another VIP has counted there before
};

void vip_slots_init(struct vip_slots *s);

// Frees the slots of VIPs that are not in the store and gives slots to those that are new. New slots are noted in
// `is_new` (VIP_SLOTS_MAX bools, or NULL). The store has at most VIP_SLOTS_MAX VIPs; ERR_LIMIT otherwise, and nothing is changed.
NODISCARD int vip_slots_update(struct vip_slots *s, const struct store *store, bool *is_new);

// The same where only these VIPs may have come or gone.
NODISCARD int vip_slots_update_some(struct vip_slots *s, const struct store *store, const struct ip_addr *vips,
                                    uint32_t n_vips);

// VIP_SLOT_NONE: it has none.
uint32_t vip_slots_lookup(const struct vip_slots *s, const struct ip_addr *vip);

// The slot of the store's i-th VIP.
static inline uint32_t vip_slots_of(const struct vip_slots *s, const struct store *store, uint32_t i)
{
	return vip_slots_lookup(s, &store_vip(store, i)->vip);
}
