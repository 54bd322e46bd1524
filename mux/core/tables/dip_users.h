// Which VIPs have an endpoint with an IPv4 DIP. Its table records whether any DIP has a via (vias.h), so these VIPs are
// looked at when it gains or loses one.
//
// Each DIP has a ring of slots (vip_slots.h), so every operation costs O(1), also for a DIP in thousands of VIPs.
// Memory: some 20 bytes a DIP, and as many for each of its VIPs. Threads: one at a time.
#pragma once

#include "common/base/error.h"
#include "common/packet/addr_ref.h"
#include "mux/core/tables/keyed_array.h"

#define DIP_USERS_END UINT16_MAX

struct dip_users {
	struct keyed_array links;
};

void dip_users_init(struct dip_users *u);
// Frees the memory, and leaves the set empty.
void dip_users_fini(struct dip_users *u);

// Records that the VIP in this slot uses the DIP, unless that is recorded already. Fails with ERR_NO_MEMORY.
NODISCARD int dip_users_insert(struct dip_users *u, struct addr_ref dip, uint32_t slot);
// Removes the slot from the DIP's users, if it is among them.
void dip_users_remove(struct dip_users *u, struct addr_ref dip, uint32_t slot);

// Returns the next slot that uses the DIP. DIP_USERS_END comes before the first slot and after the last.
uint32_t dip_users_next(const struct dip_users *u, struct addr_ref dip, uint32_t slot);
