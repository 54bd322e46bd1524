// What an update of the store means for a mux's tables: which VIPs are to be looked at, or that tables are to be made anew.
//
// A VIP is an address and its history; hosts send pins, and speak for their DIPs. That the packets of a DIP go elsewhere (struct dip_info,
// via) is in the templates of many endpoints, and changes rarely. Nothing else of the store is in the tables.
// Threads: the control thread.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/model/objects/store.h"

struct tables_change {
	bool is_all; // what follows does not say everything
	bool has_hosts;
	bool has_dips;
	bool withdraws; // VIPs went: their routes go before the tables do
	bool announces; // VIPs came, or are marked otherwise
	uint32_t n_vips;
	struct ip_addr *vips; // ascending, each once
};

// `store`: as it is before the update. ERR_NO_MEMORY.
NODISCARD int tables_change_init(struct tables_change *c, const struct store *store, const struct change_list *changes,
                                 bool is_snapshot);
void tables_change_fini(struct tables_change *c);
