#include "common/bpf/cache/cells.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"

_Static_assert(sizeof(union cache_cell) == CELL_ROOTS * sizeof(uint32_t), "the roots of a list lie side by side");

bool cells_init(struct cells *c, union cache_cell *items, uint32_t n, uint32_t n_max)
{
	c->items = items;
	c->n = n;
	c->n_too_many = UINT32_MAX;
	c->next_line = 1; // slot 0 means "none"
	c->used_lines = memory_array(n_max / CELLS_PER_LINE / 64 + 1, sizeof *c->used_lines);
	return c->used_lines != NULL;
}

void cells_fini(struct cells *c)
{
	memory_free(c->used_lines);
}

// ---- Room ----

void cells_grow(struct cells *c, uint32_t n)
{
	if (n == c->n)
		return;
	c->n = n;
	c->n_too_many = UINT32_MAX;
	c->has_refused = false;
}

bool cells_are_short(const struct cells *c)
{
	const uint32_t n_free = c->n - c->n_used;
	return c->has_refused || (n_free < c->n / 2 && n_free < CELLS_PER_CHUNK / 2);
}

static uint32_t lines_for(uint32_t n_cells)
{
	return (n_cells + CELLS_PER_LINE - 1) / CELLS_PER_LINE;
}

// Returns the first line from `line` on that is used, or free if `is_used` is false. A result of at least `end` means
// that there is none before `end`.
static uint32_t find_line(const struct cells *c, uint32_t line, uint32_t end, bool is_used)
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
static uint32_t find_gap(const struct cells *c, uint32_t line, uint32_t n_lines)
{
	const uint32_t end = c->n / CELLS_PER_LINE;
	for (;;) {
		const uint32_t gap = find_line(c, line, end, false);
		if (gap + n_lines > end)
			return 0;
		line = find_line(c, gap, gap + n_lines, true);
		if (line >= gap + n_lines)
			return gap;
	}
}

static void flip_lines(struct cells *c, uint32_t first, uint32_t n_lines)
{
	for (uint32_t line = first; line < first + n_lines; line++)
		c->used_lines[line / 64] ^= 1ull << line % 64;
}

// Returns the first line of a gap for `n_cells` slots, or 0 if there is no room.
static uint32_t choose_line(struct cells *c, uint32_t n_cells)
{
	if (n_cells > (c->n - c->n_used) / 2 || n_cells >= c->n_too_many)
		return 0;
	uint32_t line = find_gap(c, c->next_line, lines_for(n_cells));
	if (line == 0)
		line = find_gap(c, 1, lines_for(n_cells));
	if (line == 0)
		c->n_too_many = n_cells;
	return line;
}

uint32_t cells_allocate(struct cells *c, uint32_t n)
{
	const uint32_t n_lines = lines_for(n);
	const uint32_t line = choose_line(c, n);
	if (line == 0) {
		c->has_refused = true;
		return 0;
	}
	const uint32_t first = line * CELLS_PER_LINE;
	flip_lines(c, line, n_lines);
	c->next_line = line + n_lines;
	c->n_used += n_lines * CELLS_PER_LINE;
	memset(&c->items[first], 0, n * sizeof *c->items);
	return first;
}

// The next search begins at the lowest new gap, which keeps the upper slots free for large blocks.
void cells_free(struct cells *c, uint32_t first, uint32_t n)
{
	const uint32_t line = first / CELLS_PER_LINE;
	flip_lines(c, line, lines_for(n));
	c->n_used -= lines_for(n) * CELLS_PER_LINE;
	c->n_too_many = UINT32_MAX;
	if (line < c->next_line)
		c->next_line = line;
}

// ---- Blocks ----

static struct cache_block *header_of(const struct cells *c, uint32_t block)
{
	return &c->items[block - 1].block;
}

static uint32_t chain_of(uint64_t id)
{
	return (id >> 32) % CELL_CHAINS;
}

uint32_t cells_find(const struct cells *c, uint64_t id)
{
	uint32_t block = c->chains[chain_of(id)];
	while (block != 0 && header_of(c, block)->id != id)
		block = header_of(c, block)->next;
	return block;
}

static uint32_t add_block(struct cells *c, uint64_t id, uint32_t n)
{
	const uint32_t header = cells_allocate(c, 1 + n);
	uint32_t *chain = &c->chains[chain_of(id)];
	if (header == 0)
		return 0;
	c->items[header].block = (struct cache_block){ id, 1 + n, .n_holders = 1, .next = *chain, .older = c->newest };
	*chain = c->newest = header + 1;
	return header + 1;
}

void cells_hold(struct cells *c, uint32_t block)
{
	if (block != 0)
		header_of(c, block)->n_holders++;
}

void cells_release(struct cells *c, uint32_t block)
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
	cells_free(c, block - 1, header->n_cells);
}

void cells_sweep(struct cells *c)
{
	while (c->newest != 0) {
		const uint32_t block = c->newest;
		c->newest = header_of(c, block)->older;
		cells_release(c, block);
	}
}

// ---- Copies ----

uint32_t cells_add_table(struct cells *c, uint64_t id, struct cache_table table)
{
	const uint32_t n_of_dips = table.is_ip4 ? (table.n_dips + CELL_DIPS4 - 1) / CELL_DIPS4 : table.n_dips;
	const uint32_t first = add_block(c, id, cache_dips_offset(table.n_buckets, table.is_narrow) + n_of_dips);
	if (first != 0)
		c->items[first].table = table;
	return first;
}

static union cache_cell *dips_of(const struct cells *c, uint32_t table)
{
	const struct cache_table *t = &c->items[table].table;
	return &c->items[table + cache_dips_offset(t->n_buckets, t->is_narrow)];
}

struct cache_dip cells_get_dip(const struct cells *c, uint32_t table, uint32_t i)
{
	if (c->items[table].table.is_ip4)
		return cache_dip_of4(dips_of(c, table)[i / CELL_DIPS4].dips4[i % CELL_DIPS4]);
	return dips_of(c, table)[i].dip;
}

void cells_set_dip(struct cells *c, uint32_t table, uint32_t i, struct cache_dip dip)
{
	union cache_cell *dips = dips_of(c, table);
	if (c->items[table].table.is_ip4)
		dips[i / CELL_DIPS4].dips4[i % CELL_DIPS4] = (struct cache_dip4){ (uint32_t)(dip.way[1] >> 32), dip.ref };
	else
		dips[i].dip = dip;
}

uint32_t cells_put_limits(struct cells *c, const struct cache_limits *limits)
{
	const uint64_t id = hash_bytes(limits, sizeof *limits, 0);
	uint32_t block = cells_find(c, id);
	if (block != 0)
		return memcmp(&c->items[block].limits, limits, sizeof *limits) == 0 ? block : 0;
	block = add_block(c, id, 1);
	if (block != 0)
		c->items[block].limits = *limits;
	return block;
}

uint32_t cells_put_list(struct cells *c, const struct access_list *list)
{
	const uint32_t n_roots = 1u << list->root_bits;
	const uint32_t n_before_nodes = 1 + (n_roots + CELL_ROOTS - 1) / CELL_ROOTS;
	uint32_t first = cells_find(c, list->fingerprint);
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
