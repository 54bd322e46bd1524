#include "manager/io/nodes/roster.h"

#include <string.h>

#include "common/base/memory.h"
#include "manager/io/nodes/node.h"

void roster_fini(struct roster *r)
{
	memory_free(r->items);
	memset(r, 0, sizeof *r);
}

static int compare(const struct node *node, enum node_role role, const char *name)
{
	if (node->role != role)
		return node->role < role ? -1 : 1;
	return strcmp(node->name, name);
}

static uint32_t find(const struct roster *r, enum node_role role, const char *name)
{
	uint32_t low = 0;
	uint32_t high = r->n;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (compare(r->items[middle], role, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct node *roster_lookup(const struct roster *r, enum node_role role, const char *name)
{
	uint32_t i = find(r, role, name);
	return i < r->n && compare(r->items[i], role, name) == 0 ? r->items[i] : NULL;
}

int roster_insert(struct roster *r, struct node *node)
{
	struct node **items = memory_grow(r->items, r->n, &r->capacity, sizeof(struct node *));
	if (items == NULL)
		return ERR_NO_MEMORY;
	r->items = items;
	uint32_t i = find(r, node->role, node->name);
	memmove(r->items + i + 1, r->items + i, (r->n - i) * sizeof *r->items);
	r->items[i] = node;
	r->n++;
	return 0;
}

bool roster_remove(struct roster *r, struct node *node)
{
	uint32_t i = find(r, node->role, node->name);
	if (i == r->n || r->items[i] != node)
		return false;
	memmove(r->items + i, r->items + i + 1, (r->n - i - 1) * sizeof *r->items);
	r->n--;
	return true;
}

uint32_t roster_schema(const struct roster *r, uint32_t known)
{
	for (uint32_t i = 0; i < r->n; i++)
		if (r->items[i]->schema < known)
			known = r->items[i]->schema;
	return known;
}
