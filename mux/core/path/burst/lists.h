// Walks the access lists of a burst's frames in step, so that no branch depends on an address.
//
//   policy --> list --> root --> node --> node ...
//
// Each arrow may be a cache miss, and few frames of a burst have a list. So each step only prefetches the next line,
// and the caller runs another stage of the burst before it takes the next step.
#pragma once

#include "mux/core/path/burst/burst.h"
#include "mux/core/path/pipeline.h"

struct list_walk {
	union {
		const struct access_list *list; // until it is read
		const struct access_node *nodes; // of that list
	};
	union {
		const uint32_t *root; // likewise
		const struct access_node *node;
	};
	uint64_t high; // the bits of the source that are left
	uint64_t low;
};

struct list_walks {
	uint32_t n_steps;
	uint32_t walking; // a set of frames, as the next one
	uint32_t denied;
	struct list_walk of[BURST_FRAMES];
};

// Begins the walks for the frames in `set`, whose entries must have access lists.
void list_walks_begin(struct list_walks *l, const struct burst *b, const struct mux_tables *t, uint32_t set);

// Takes the next step of every walk. At least one frame must still be walking.
void list_walks_advance(struct list_walks *l, const struct burst *b, const struct mux_tables *t);

// Takes the next step of the walks, unless all have ended.
static inline void list_walks_step(struct list_walks *l, const struct burst *b, const struct mux_tables *t)
{
	if (l->walking != 0)
		list_walks_advance(l, b, t);
}

// Takes the steps that are left. Returns the frames that their lists deny.
static inline uint32_t list_walks_finish(struct list_walks *l, const struct burst *b, const struct mux_tables *t)
{
	while (l->walking != 0)
		list_walks_advance(l, b, t);
	return l->denied;
}
