// Takes back an attachment that has cut this agent off from its managers (core/config/cut_off.h): first here, and when that helped at the managers.
// What lasts is the trouble `attachment-undone`.
//
// Threads: the control thread's.
#pragma once

#include "common/io/node/node_troubles.h"
#include "common/model/objects/store.h"
#include "hostagent/core/config/cut_off.h"
#include "hostagent/dpdk/data_plane.h"

struct attach_guard {
	const struct data_plane *dp;
	struct manager_link *link;
	struct node_troubles *troubles;
	const char *host;
	struct cut_off state;
	uint32_t n_undone; // that managers are to undo, too
	struct suspect undone[CUT_OFF_MAX];
	bool is_asking;
	bool is_told; // managers have undone it; the store may not show that yet
};

// Returns true while the managers are undoing an attachment. An attachment in their update must not become a port
// before the undone one has gone.
static inline bool attach_guard_is_busy(const struct attach_guard *g)
{
	return g->is_asking || g->is_told;
}

// Returns true if attach_guard_tend must put attachments back before an update, which may change them, is applied.
static inline bool attach_guard_awaits_manager(const struct attach_guard *g)
{
	return g->state.is_taken_back && !g->state.is_second_try;
}

// Records the new attachments in an update that could cut this host off. Call it before the update is applied to the
// store. `now_ms` is the loop's time.
void attach_guard_on_update(struct attach_guard *g, const struct store *store, const struct change_list *changes,
                            uint64_t now_ms);

// Decides whether to take attachments back or to restore them, and asks the managers to undo those at fault. Writes the
// changes that the store needs now, and returns their number. Call it once a second, with the loop's time.
uint32_t attach_guard_tend(struct attach_guard *g, const struct store *store, uint64_t now_ms,
                           struct change ret_changes[CUT_OFF_MAX]);
