#include "common/bpf/cache/cache_arena.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"

static_assert(sizeof(union arena_slot) == ROOTS_PER_SLOT * sizeof(uint32_t), "the roots of a list lie side by side");

bool cache_arena_init(struct cache_arena *c, union arena_slot *items, uint32_t n, uint32_t n_max)
{
	c->items = items;
	c->n = n;
	c->n_too_many = UINT32_MAX;
	c->next_line = 1; // slot 0 means "none"
	c->used_lines = memory_array(n_max / ARENA_SLOTS_PER_LINE / 64 + 1, sizeof *c->used_lines);
	return c->used_lines != nullptr;
}

void cache_arena_fini(struct cache_arena *c)
{
	memory_free(c->used_lines);
}

// ---- Room ----

void cache_arena_grow(struct cache_arena *c, uint32_t n)
{
	if (n == c->n)
		return;
	c->n = n;
	c->n_too_many = UINT32_MAX;
	c->has_refused = false;
}

bool cache_arena_is_low(const struct cache_arena *c)
{
	const uint32_t n_free = c->n - c->n_used;
	return c->has_refused || (n_free < c->n / 2 && n_free < ARENA_SLOTS_PER_CHUNK / 2);
}

static uint32_t lines_for(uint32_t n_slots)
{
	return (n_slots + ARENA_SLOTS_PER_LINE - 1) / ARENA_SLOTS_PER_LINE;
}

// Returns the first line from `line` on that is used, or free if `is_used` is false. A result of at least `end` means
// that there is none before `end`.
static uint32_t find_line(const struct cache_arena *c, uint32_t line, uint32_t end, bool is_used)
{
	for (; line < end; line += 64 - line % 64) {
		const uint64_t word = c->used_lines[line / 64];
		const uint64_t bits = (is_used ? word : ~word) >> line % 64;
		if (bits != 0)
			return line + (uint32_t)__builtin_ctzll(bits);
	}
	return end;
}

// Returns the start of the first `n_lines` adjacent free lines from `line` on, or 0 if there are none.
static uint32_t find_gap(const struct cache_arena *c, uint32_t line, uint32_t n_lines)
{
	const uint32_t end = c->n / ARENA_SLOTS_PER_LINE;
	for (;;) {
		const uint32_t gap = find_line(c, line, end, false);
		if (gap + n_lines > end)
			return 0;
		line = find_line(c, gap, gap + n_lines, true);
		if (line >= gap + n_lines)
			return gap;
	}
}

static void flip_lines(struct cache_arena *c, uint32_t first, uint32_t n_lines)
{
	for (uint32_t line = first; line < first + n_lines; line++)
		c->used_lines[line / 64] ^= 1ull << line % 64;
}

// Returns the first line of a gap for `n_slots` slots, or 0 if there is no room.
static uint32_t choose_line(struct cache_arena *c, uint32_t n_slots)
{
	if (n_slots > (c->n - c->n_used) / 2 || n_slots >= c->n_too_many)
		return 0;
	uint32_t line = find_gap(c, c->next_line, lines_for(n_slots));
	if (line == 0)
		line = find_gap(c, 1, lines_for(n_slots));
	if (line == 0)
		c->n_too_many = n_slots;
	return line;
}

uint32_t cache_arena_allocate(struct cache_arena *c, uint32_t n)
{
	const uint32_t n_lines = lines_for(n);
	const uint32_t line = choose_line(c, n);
	if (line == 0) {
		c->has_refused = true;
		return 0;
	}
	const uint32_t first = line * ARENA_SLOTS_PER_LINE;
	flip_lines(c, line, n_lines);
	c->next_line = line + n_lines;
	c->n_used += n_lines * ARENA_SLOTS_PER_LINE;
	memset(&c->items[first], 0, n * sizeof *c->items);
	return first;
}

// The next search begins at the lowest new gap, which keeps the upper slots free for large blocks.
void cache_arena_free(struct cache_arena *c, uint32_t first, uint32_t n)
{
	const uint32_t line = first / ARENA_SLOTS_PER_LINE;
	flip_lines(c, line, lines_for(n));
	c->n_used -= lines_for(n) * ARENA_SLOTS_PER_LINE;
	c->n_too_many = UINT32_MAX;
	if (line < c->next_line)
		c->next_line = line;
}

// ---- Blocks ----

static struct cache_block *header_of(const struct cache_arena *c, uint32_t block)
{
	return &c->items[block - 1].block;
}

static uint32_t chain_of(uint64_t id)
{
	return (id >> 32) % ARENA_CHAINS;
}

uint32_t cache_arena_find(const struct cache_arena *c, uint64_t id)
{
	uint32_t block = c->chains[chain_of(id)];
	while (block != 0 && header_of(c, block)->id != id)
		block = header_of(c, block)->next;
	return block;
}

static uint32_t add_block(struct cache_arena *c, uint64_t id, uint32_t n)
{
	const uint32_t header = cache_arena_allocate(c, 1 + n);
	uint32_t *chain = &c->chains[chain_of(id)];
	if (header == 0)
		return 0;
	c->items[header].block = (struct cache_block){ id, 1 + n, .n_holders = 1, .next = *chain, .older = c->newest };
	*chain = c->newest = header + 1;
	return header + 1;
}

void cache_arena_hold(struct cache_arena *c, uint32_t block)
{
	if (block != 0)
		header_of(c, block)->n_holders++;
}

void cache_arena_release(struct cache_arena *c, uint32_t block)
{
	if (block == 0)
		return;
	struct cache_block *header = header_of(c, block);
	if (--header->n_holders != 0)
		return;
	uint32_t *link = &c->chains[chain_of(header->id)];
	while (*link != block)
		link = &header_of(c, *link)->next;
	*link = header->next;
	cache_arena_free(c, block - 1, header->n_slots);
}

void cache_arena_sweep(struct cache_arena *c)
{
	while (c->newest != 0) {
		const uint32_t block = c->newest;
		c->newest = header_of(c, block)->older;
		cache_arena_release(c, block);
	}
}

// ---- Copies ----

uint32_t cache_arena_add_table(struct cache_arena *c, uint64_t id, struct cache_table table)
{
	const uint32_t n_of_dips = table.is_ip4 ? (table.n_dips + DIPS4_PER_SLOT - 1) / DIPS4_PER_SLOT : table.n_dips;
	const uint32_t first = add_block(c, id, cache_dips_offset(table.n_buckets, table.is_narrow) + n_of_dips);
	if (first != 0)
		c->items[first].table = table;
	return first;
}

static union arena_slot *dips_of(const struct cache_arena *c, uint32_t table)
{
	const struct cache_table *t = &c->items[table].table;
	return &c->items[table + cache_dips_offset(t->n_buckets, t->is_narrow)];
}

struct cache_dip cache_arena_get_dip(const struct cache_arena *c, uint32_t table, uint32_t i)
{
	if (c->items[table].table.is_ip4)
		return cache_dip_of4(dips_of(c, table)[i / DIPS4_PER_SLOT].dips4[i % DIPS4_PER_SLOT]);
	return dips_of(c, table)[i].dip;
}

void cache_arena_set_dip(struct cache_arena *c, uint32_t table, uint32_t i, struct cache_dip dip)
{
	union arena_slot *dips = dips_of(c, table);
	if (c->items[table].table.is_ip4)
		dips[i / DIPS4_PER_SLOT].dips4[i % DIPS4_PER_SLOT] =
			(struct cache_dip4){ (uint32_t)(dip.tunnel_dst[1] >> 32), dip.ref };
	else
		dips[i].dip = dip;
}

uint32_t cache_arena_put_limits(struct cache_arena *c, const struct cache_limits *limits)
{
	const uint64_t id = hash_bytes(limits, sizeof *limits, 0);
	uint32_t block = cache_arena_find(c, id);
	if (block != 0)
		return memcmp(&c->items[block].limits, limits, sizeof *limits) == 0 ? block : 0;
	block = add_block(c, id, 1);
	if (block != 0)
		c->items[block].limits = *limits;
	return block;
}

uint32_t cache_arena_put_list(struct cache_arena *c, const struct access_list *list)
{
	const uint32_t n_roots = 1u << list->root_bits;
	const uint32_t n_before_nodes = 1 + (n_roots + ROOTS_PER_SLOT - 1) / ROOTS_PER_SLOT;
	uint32_t first = cache_arena_find(c, list->fingerprint);
	if (first != 0 || (first = add_block(c, list->fingerprint, n_before_nodes + list->n_nodes)) == 0)
		return first;
	c->items[first].list = (struct cache_list){ list->root_bits, first + n_before_nodes };
	memcpy(&c->items[first + 1], list->roots, n_roots * sizeof *list->roots);
	for (uint32_t i = 0; i < list->n_nodes; i++) {
		const struct access_node *node = &list->nodes[i];
		c->items[first + n_before_nodes + i].node =
			(struct cache_node){ node->has_node, node->allows, node->first_node };
	}
	return first;
}
