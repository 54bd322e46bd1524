// What the walls (walls.h) know of other machines: the infrastructure, and the DIPs of tenants with their groups.
//
// Changed in place, in walls that no worker reads. A change costs the same for any number of peers, apart from the doubling of the table.
// After ERR_NO_MEMORY the walls are good for walls_destroy only.
#pragma once

#include "hostagent/core/walls/walls.h"

// DIPs with the same groups share one row, so a new group renumbers a few rows, not every member.
struct group_set {
	uint64_t row[LIMIT_GROUPS_PER_TENANT / 64]; // first: wall_peer.groups points here
	uint32_t n_users;
	uint32_t n_groups;
	struct ip_addr groups[];
};

// Adds all peers of the store to empty walls.
NODISCARD int wall_peers_init(struct walls *w, const struct store *store, bool has_members);
void wall_peers_fini(struct walls *w);

// Adds (`by` is 1) or removes (-1) the addresses of a mux or host. `node` may be NULL.
NODISCARD int wall_peers_count_node(struct walls *w, const struct node_info *node, int by);

// Sets a DIP's tenant and groups from its policy, which is NULL if it has none. It may set w->lacks_rows.
NODISCARD int wall_peers_set_policy(struct walls *w, const struct ip_addr *dip, const struct dip_policy *policy);

// Returns a seeded hash of a tenant's name, or 0 for "".
uint64_t wall_peers_tenant(const struct walls *w, const char *name);
