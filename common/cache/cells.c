#include "common/cache/cells.h"

#include <stdlib.h>
#include <string.h>

_Static_assert(sizeof(union cache_cell) == CELL_ROOTS * sizeof(uint32_t), "the roots of a list lie side by side");

uint32_t cells_find(struct cells *c, uint64_t id)
{
	for (struct cell_block *b = c->blocks; b < c->blocks + c->n_blocks; b++)
		if (b->id == id) {
			b->is_kept = true;
			return b->first;
		}
	return 0;
}

// It takes the first gap that is large enough.
static uint32_t add_block(struct cells *c, uint64_t id, uint32_t n)
{
	uint32_t first = 1;
	uint32_t i = 0;
	for (; i < c->n_blocks && c->blocks[i].first - first < n; i++)
		first = c->blocks[i].first + c->blocks[i].n;
	if (c->n_blocks == CELL_BLOCKS_MAX || n > (c->n - c->n_used) / 2 || n > c->n - first)
		return 0;
	memmove(&c->blocks[i + 1], &c->blocks[i], (c->n_blocks++ - i) * sizeof *c->blocks);
	c->blocks[i] = (struct cell_block){ id, first, n, true };
	c->n_used += n;
	return first;
}

uint32_t cells_add_table(struct cells *c, uint64_t id, struct cache_table table)
{
	const uint32_t first = add_block(c, id, 1 + table.n_dips + (table.n_buckets + CELL_OWNERS - 1) / CELL_OWNERS);
	if (first != 0)
		c->items[first].table = table;
	return first;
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

static int compare_first(const void *first, const void *block)
{
	return (int)(*(const uint32_t *)first - ((const struct cell_block *)block)->first);
}

void cells_keep(struct cells *c, uint32_t first)
{
	struct cell_block *b = first != 0 ? bsearch(&first, c->blocks, c->n_blocks, sizeof *b, compare_first) : NULL;
	if (b != NULL)
		b->is_kept = true;
}

void cells_sweep(struct cells *c)
{
	uint32_t n_kept = 0;
	for (uint32_t i = 0; i < c->n_blocks; i++) {
		const struct cell_block b = c->blocks[i];
		if (b.is_kept)
			c->blocks[n_kept++] = (struct cell_block){ b.id, b.first, b.n, false };
		else
			c->n_used -= b.n;
	}
	c->n_blocks = n_kept;
}
