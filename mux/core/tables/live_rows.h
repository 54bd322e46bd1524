// The mux's live report (common/model/objects/live_report.h). It is read from the tables that the packets use.
// Pure. Cost: the buckets of the endpoints that fit into the report.
#pragma once

#include "common/model/objects/live_report.h"
#include "mux/core/tables/tables.h"

struct mux_live_facts {
	const struct store *store;
	const struct mux_tables *tables; // NULL while there are none
	const struct avoided *avoided;
	bool (*attracts)(const struct vip_config *vip, const void *user); // the mux holds the VIP, or has a route for it
	const void *user;
	bool is_cut_off[2]; // by is_ip6: the mux may not reach its network. The rows of its VIPs then have `is_lost`
};

// Builds the live report, with rows for the VIPs and their endpoints. The caller owns the rows. `is_known` is false if
// out of memory, or if there are more than LIVE_ROWS_MAX VIPs.
void mux_live_report(const struct mux_live_facts *facts, struct live_report *ret_report);
