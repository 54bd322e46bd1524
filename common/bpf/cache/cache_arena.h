// The flow cache's arena (layout.h). Its slots hold the filters' counters, and copies of tables, lists and limits.
//
// Each copy is a block of slots with an id that stands for its content, so entries share it. A block is never changed.
// It lasts until the next sweep, and then for as long as an entry holds it. No request gets more than half of the free
// slots.
// Pure. Threads: one worker.
#pragma once

#include "common/model/access_list.h"
#include "common/bpf/cache/layout.h"

enum { ARENA_CHAINS = 16384 };

struct cache_arena {
	union arena_slot *items;
	uint32_t n;
	uint32_t n_used;
	uint32_t n_too_many; // no gap has this many slots
	uint32_t next_line; // the line at which the search for a gap begins
	uint32_t newest; // the newest block that was added since the last sweep
	bool has_refused; // an allocation has failed since the arena last grew
	uint64_t *used_lines; // one bit for each cache line
	uint32_t chains[ARENA_CHAINS]; // hash chains of the blocks, by their ids
};

// Initializes the arena `c`, which must be zeroed, on the `n` slots at `items`. The arena may grow to `n_max` slots.
// Returns false if out of memory.
bool cache_arena_init(struct cache_arena *c, union arena_slot *items, uint32_t n, uint32_t n_max);
void cache_arena_fini(struct cache_arena *c);

// Extends the arena to a total of `n` slots.
void cache_arena_grow(struct cache_arena *c, uint32_t n);

// Returns true if the arena should grow, because an allocation has failed or few slots are free.
bool cache_arena_is_low(const struct cache_arena *c);

// Allocates `n` zeroed slots that share no cache line with others. Returns the first, or 0 if there is no room.
uint32_t cache_arena_allocate(struct cache_arena *c, uint32_t n);
void cache_arena_free(struct cache_arena *c, uint32_t first, uint32_t n);

// Returns the first slot of the block with this id, or 0 if there is no such block.
uint32_t cache_arena_find(const struct cache_arena *c, uint64_t id);
// Copies an access list into a block, unless a copy exists.
// Returns the block's first slot, or 0 if there is no room.
uint32_t cache_arena_put_list(struct cache_arena *c, const struct access_list *list);
// Copies a VIP's limits into a block, unless an equal one exists.
// Returns the block's first slot, or 0 if there is no room or if other limits have the same hash.
uint32_t cache_arena_put_limits(struct cache_arena *c, const struct cache_limits *limits);
// Adds a block for a bucket table, whose DIPs and owners the caller then fills in.
// Returns the block's first slot, or 0 if there is no room.
uint32_t cache_arena_add_table(struct cache_arena *c, uint64_t id, struct cache_table table);

struct cache_dip cache_arena_get_dip(const struct cache_arena *c, uint32_t table, uint32_t i);
void cache_arena_set_dip(struct cache_arena *c, uint32_t table, uint32_t i, struct cache_dip dip);

// Returns the array of bucket owners of the table that begins at the slot `table`.
static inline void *cache_arena_owners(const struct cache_arena *c, uint32_t table)
{
	return &c->items[table + 1];
}

// Returns a pointer to the owner of one bucket. The table must not be narrow.
static inline uint16_t *cache_arena_owner(const struct cache_arena *c, uint32_t table, uint32_t bucket)
{
	return (uint16_t *)cache_arena_owners(c, table) + bucket;
}

// Takes a reference to a block. Does nothing if `block` is 0.
void cache_arena_hold(struct cache_arena *c, uint32_t block);
// Drops a reference to a block, and frees the block if that was the last one. Does nothing if `block` is 0.
void cache_arena_release(struct cache_arena *c, uint32_t block);

// Drops the initial reference of each block that was added since the last sweep, which frees those that no entry holds.
void cache_arena_sweep(struct cache_arena *c);
