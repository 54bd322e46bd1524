// The cells of the flow cache (layout.h), in which the filters find counters, and copies of tables, lists and limits.
//
// Each copy is a block of cells with an id that stands for its content, so entries share it. A block is never changed.
// It lasts until the next sweep, and then for as long as an entry holds it. No request gets more than half of the free
// cells.
// Pure. Threads: one worker.
#pragma once

#include "common/model/access_list.h"
#include "common/bpf/cache/layout.h"

enum { CELL_CHAINS = 16384 };

struct cells {
	union cache_cell *items;
	uint32_t n;
	uint32_t n_used;
	uint32_t n_too_many; // no gap has so many cells
	uint32_t next_line; // at which the search for a gap begins
	uint32_t newest; // the last block since the last sweep
	bool has_refused; // since it last grew
	uint64_t *used_lines; // a bit for each
	uint32_t chains[CELL_CHAINS]; // of blocks, by their ids
};

// `c` is zeroed. `items` may grow to n_max cells. False: out of memory.
bool cells_init(struct cells *c, union cache_cell *items, uint32_t n, uint32_t n_max);
void cells_fini(struct cells *c);

// There are n cells now.
void cells_grow(struct cells *c, uint32_t n);

// Should there be more?
bool cells_are_short(const struct cells *c);

// Returns the first of n zeroed cells, which share no cache line with others. 0: there is no room.
uint32_t cells_allocate(struct cells *c, uint32_t n);
void cells_free(struct cells *c, uint32_t first, uint32_t n);

// These return a block's first cell. 0: there is no such block, or no room for it.
uint32_t cells_find(const struct cells *c, uint64_t id);
uint32_t cells_put_list(struct cells *c, const struct access_list *list);
uint32_t cells_put_limits(struct cells *c, const struct cache_limits *limits);
uint32_t cells_add_table(struct cells *c, uint64_t id, struct cache_table table); // the caller fills DIPs and owners

struct cache_dip cells_get_dip(const struct cells *c, uint32_t table, uint32_t i);
void cells_set_dip(struct cells *c, uint32_t table, uint32_t i, struct cache_dip dip);

// They lie side by side.
static inline void *cells_owners(const struct cells *c, uint32_t table)
{
	return &c->items[table + 1];
}

// Of a table that is not narrow.
static inline uint16_t *cells_owner(const struct cells *c, uint32_t table, uint32_t bucket)
{
	return (uint16_t *)cells_owners(c, table) + bucket;
}

// A block of 0 is fine.
void cells_hold(struct cells *c, uint32_t block);
void cells_release(struct cells *c, uint32_t block);

void cells_sweep(struct cells *c);
