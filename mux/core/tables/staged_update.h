// Collects the objects of an update part by part, and then applies them to the store in slices. So an update of any
// size causes no long loop iteration, and one that breaks off leaves the store as it was.
//
// Of a snapshot only the objects are kept that differ from the store's: a mux that gets one again never holds its state twice.
// The store must not change between staged_update_begin and the first slice.
// Memory: the objects that are kept, each with its key. Threads: the store's owner.
#pragma once

#include "mux/core/tables/tables_change.h"

struct staged_change;

struct staged_update { // all 0: none has begun
	bool has_begun;
	bool is_snapshot;
	struct tables_change change; // complete after the last slice
	uint32_t n_kept;
	struct staged_change *first;
	struct staged_change *last;
	uint32_t n_ranks;
	bool *is_named; // by store_rank: the snapshot has this object too
	bool seeks_absent; // the objects that the snapshot lacks have not all been found
	struct store_cursor cursor; // of that search
	uint32_t rank; // likewise
};

void staged_update_begin(struct staged_update *u, bool is_snapshot);
void staged_update_fini(struct staged_update *u);

// Adds one part's changes to the update. It takes over the memory of the changes that it keeps. Fails with
// ERR_NO_MEMORY.
NODISCARD int staged_update_add(struct staged_update *u, const struct store *store, struct change_list *part);

// Applies the next slice of up to `n_objects` to the store, but leaves the store's version unchanged. Fails with
// ERR_NO_MEMORY, and only a snapshot can then repair the store.
NODISCARD int staged_update_apply(struct staged_update *u, struct store *store, uint32_t n_objects, bool *ret_is_done);
