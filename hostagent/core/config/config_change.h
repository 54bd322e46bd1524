// What an update of the store means for an agent's snapshot (config.h): which objects changed, and what they were before.
//
// The deletion of an object that the agent never had changes nothing. A change of muxes, managers or settings makes the snapshot anew.
// Threads: the control thread.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/model/objects/store.h"

struct changed_vip {
	struct ip_addr addr;
	struct vip_config *config; // as it was; NULL: it was not there, and likewise its history
	struct vip_history *history;
};

struct changed_dip {
	struct dip_info before; // only its address, if it is new
	bool was_attached;
};

struct config_change {
	bool is_all; // what follows does not say everything
	bool has_keys;
	bool has_walls; // groups or access lists changed
	bool has_standings; // of managers: they are saved, and in no snapshot
	uint32_t n_vips;
	uint32_t n_dips;
	uint32_t n_hosts;
	uint32_t n_policies;
	struct changed_vip *vips;
	struct changed_dip *dips;
	struct node_info *hosts; // as they were; only the name of a new one
	struct ip_addr *policies; // their DIPs
};

// `store`: as it is before the update. ERR_NO_MEMORY.
NODISCARD int config_change_init(struct config_change *c, const struct store *store, const struct change_list *changes,
                                 bool is_snapshot);
void config_change_fini(struct config_change *c);

static inline bool config_change_is_empty(const struct config_change *c)
{
	return !c->is_all && !c->has_keys && !c->has_walls && c->n_vips + c->n_dips + c->n_hosts + c->n_policies == 0;
}
