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

// Are managers just undoing an attachment? What came with their update must not become a port before it has gone.
static inline bool attach_guard_is_busy(const struct attach_guard *g)
{
	return g->is_asking || g->is_told;
}

// Must attach_guard_tend put attachments back before an update, which may change them, is applied?
static inline bool attach_guard_awaits_manager(const struct attach_guard *g)
{
	return g->state.is_taken_back && !g->state.is_second_try;
}

// Before an update becomes the store. now_ms: of the loop, as below.
void attach_guard_on_update(struct attach_guard *g, const struct store *store, const struct change_list *changes,
                            uint64_t now_ms);

// Once a second. Up to CUT_OFF_MAX changes that the store needs now; returns how many there are.
uint32_t attach_guard_tend(struct attach_guard *g, const struct store *store, uint64_t now_ms,
                           struct change ret_changes[CUT_OFF_MAX]);
