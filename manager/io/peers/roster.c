#include "manager/io/peers/roster.h"

#include <string.h>

#include "common/base/memory.h"
#include "manager/io/peers/node.h"

void roster_fini(struct roster *r)
{
	memory_free(r->items);
	object_index_fini(&r->gateways);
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

static void count(struct roster *r, const struct node *node, int step)
{
	r->n += (uint32_t)step;
	r->n_muxes += node->role == ROLE_MUX ? (uint32_t)step : 0;
	r->n_of_schema[node->schema < ROSTER_SCHEMAS ? node->schema : ROSTER_SCHEMAS - 1] += (uint32_t)step;
}

static void remove_gateways(struct roster *r, const struct node *node)
{
	for (uint32_t i = 0; i < node->subscribe->n_gateways; i++)
		object_index_remove(&r->gateways, &node->subscribe->gateways[i].addr, node);
}

int roster_insert(struct roster *r, struct node *node)
{
	struct node **items = memory_grow(r->items, r->n, &r->capacity, sizeof(struct node *));
	if (items == NULL)
		return ERR_NO_MEMORY;
	r->items = items;
	for (uint32_t k = 0; k < node->subscribe->n_gateways; k++)
		if (object_index_insert(&r->gateways, &node->subscribe->gateways[k].addr, node) != 0) {
			remove_gateways(r, node);
			return ERR_NO_MEMORY;
		}
	uint32_t i = find(r, node->role, node->name);
	memmove(r->items + i + 1, r->items + i, (r->n - i) * sizeof *r->items);
	r->items[i] = node;
	count(r, node, 1);
	return 0;
}

bool roster_remove(struct roster *r, struct node *node)
{
	uint32_t i = find(r, node->role, node->name);
	if (i == r->n || r->items[i] != node)
		return false;
	memmove(r->items + i, r->items + i + 1, (r->n - i - 1) * sizeof *r->items);
	count(r, node, -1);
	remove_gateways(r, node);
	return true;
}

uint32_t roster_schema(const struct roster *r, uint32_t known)
{
	for (uint32_t schema = 0; schema < known && schema < ROSTER_SCHEMAS; schema++)
		if (r->n_of_schema[schema] > 0)
			return schema;
	return known;
}

const struct node *roster_find_gateway(const struct roster *r, const struct ip_addr *addr)
{
	struct object_walk walk = object_index_at(&r->gateways, addr);
	const struct node *first = NULL;
	for (const struct node *node; (node = object_walk_next(&walk)) != NULL;)
		if (first == NULL || compare(node, first->role, first->name) < 0)
			first = node;
	return first;
}

static void fini(struct server *s)
{
	roster_fini(s->roster);
}

const struct service roster_hooks = {
	SERVICE_STATE(roster),
	.fini = fini,
};
