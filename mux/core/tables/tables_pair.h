// The mux's tables twice: one that workers read, one in which the next change is made. With them what they refer to: the slots of VIPs'
// counters, and SNAT maps.
//
//   change --> the spare is brought up to the store --> workers go over to it --> what they read before is brought up, too: the spare
//
// So a change costs the VIPs that it names, twice, and no worker ever sees one that is half made. It is the left-right technique
// (Ramalhete and Correia, 2013), with RCU in place of its counters of readers. What cannot be told VIP by VIP (tables_change.h) makes
// both anew; bucket tables are shared by both in any case.
// SNAT maps that stay are changed in place; where an update replaces all leases, fresh ones take their place in the same moment as the
// tables, so that no packet meets a map that is half full.
// Threads: the control thread.
#pragma once

#include "mux/core/tables/tables.h"

struct tables_pair {
	struct mux_tables *live; // what workers read; NULL before the first
	struct mux_tables *spare; // equal to it; NULL: there was no memory for it, and the next change makes tables anew
	struct snat_maps snat;
	struct vip_slots slots;
	uint32_t n_new; // VIPs that came with what was prepared last, and their slots
	uint32_t new_slots[VIP_SLOTS_MAX];
};

struct tables_update {
	const struct store *store; // as it is after the update
	const struct tables_change *change; // what it changed there
	const struct lease_list *leases;
	bool replaces_leases; // `leases` are all that there are
	be32 own_addr; // as struct mux_tables_sources has them
	struct addr_handles *handles;
};

void tables_pair_init(struct tables_pair *p);
void tables_pair_fini(struct tables_pair *p);

// Tables for the store, which no worker reads yet; they are the spare. *ret_n_ignored: leases of VIPs without SNAT DIPs. ERR_NO_MEMORY,
// ERR_LIMIT, ERR_INVALID (the store holds no cluster object yet): `live` is as it was, and the next update must replace everything.
NODISCARD int tables_pair_prepare(struct tables_pair *p, const struct tables_update *u, uint32_t *ret_n_ignored);

// Workers read what was prepared, and nobody what was live: makes both equal. With the same update.
void tables_pair_turn(struct tables_pair *p, const struct tables_update *u);
