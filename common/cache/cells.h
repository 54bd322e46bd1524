// The cells of the flow cache (layout.h), in which the filters find copies of bucket tables and access lists.
//
// Each copy is a block of cells with an id that stands for its content, so entries share it. A block is never changed,
// and ends with the first sweep in which no entry has kept it. A new block gets at most half of the free cells.
// Pure. Threads: one worker.
#pragma once

#include "common/model/access_list.h"
#include "common/cache/layout.h"

#define CELL_BLOCKS_MAX 1024u

struct cell_block {
	uint64_t id;
	uint32_t first;
	uint32_t n;
	bool is_kept;
};

// All 0 at first, but for `items` and `n`.
struct cells {
	union cache_cell *items;
	uint32_t n;
	uint32_t n_used;
	uint32_t n_blocks;
	struct cell_block blocks[CELL_BLOCKS_MAX]; // by their first cells
};

// These keep the block for this sweep, and return its first cell. 0: there is no such block, or no room for it.
uint32_t cells_find(struct cells *c, uint64_t id);
uint32_t cells_put_list(struct cells *c, const struct access_list *list);
uint32_t cells_add_table(struct cells *c, uint64_t id, struct cache_table table); // the caller fills DIPs and owners

static inline struct cache_dip *cells_dip(const struct cells *c, uint32_t table, uint32_t i)
{
	return &c->items[table + 1 + i].dip;
}

static inline uint16_t *cells_owner(const struct cells *c, uint32_t table, uint32_t bucket)
{
	return &c->items[table + 1 + c->items[table].table.n_dips + bucket / CELL_OWNERS].owners[bucket % CELL_OWNERS];
}

void cells_keep(struct cells *c, uint32_t first); // 0 is fine
void cells_sweep(struct cells *c);
