#include "manager/kubernetes/core/mapping/node_set.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"

// A backend begins with its name.
static int compare_names(const void *a, const void *b)
{
	return strcmp(a, b);
}

static struct kube_backend backend_of(const struct kube_node *node, const struct ip_addr *dips, uint32_t n_dips)
{
	struct kube_backend b = { .is_ready = node->is_ready, .is_excluded = node->is_excluded };
	(void)text_copy(b.name, sizeof b.name, node->meta.name);
	for (uint32_t i = 0; i < node->n_addresses; i++) {
		const struct ip_addr *addr = &node->addresses[i];
		struct ip_addr *dip = &b.dips[kube_family_of(addr)];
		if (ip_addr_is_unspecified(dip) &&
		    sorted_lookup(addr, dips, n_dips, sizeof *dips, ip_addr_compare_items) != NULL)
			*dip = *addr;
	}
	return b;
}

static int compare_ready_first(const void *a, const void *b)
{
	const struct kube_candidate *x = a;
	const struct kube_candidate *y = b;
	const int order = ip_addr_compare(&x->dip, &y->dip);
	return order != 0 ? order : y->is_ready - x->is_ready;
}

static bool list_candidates(struct kube_node_set *set, enum kube_family family)
{
	struct kube_candidates *c = &set->candidates[family];
	uint32_t n = 0;
	c->items = memory_array(set->n, sizeof *c->items);
	if (c->items == NULL)
		return false;
	for (const struct kube_backend *b = set->backends; b < set->backends + set->n; b++) {
		if (b->is_excluded)
			continue;
		if (!ip_addr_is_unspecified(&b->dips[family]))
			c->items[n++] = (struct kube_candidate){ .dip = b->dips[family], .weight = 1, .is_ready = b->is_ready };
		else if (c->stranger == NULL)
			c->stranger = b->name;
	}
	qsort(c->items, n, sizeof *c->items, compare_ready_first);
	// The Node of a replaced machine can linger with the address of its successor.
	for (uint32_t i = 0; i < n; i++)
		if (i == 0 || !ip_addr_equal(&c->items[c->n - 1].dip, &c->items[i].dip)) {
			c->n_ready += c->items[i].is_ready;
			c->items[c->n++] = c->items[i];
		}
	return true;
}

struct kube_node_set *kube_node_set_create(const struct kube_node *const *nodes, uint32_t n_nodes,
                                           const struct ip_addr *dips, uint32_t n_dips)
{
	struct kube_node_set *set = memory_array(1, sizeof *set);
	if (set == NULL)
		return NULL;
	set->backends = memory_array(n_nodes, sizeof *set->backends);
	if (set->backends != NULL) {
		for (; set->n < n_nodes; set->n++)
			set->backends[set->n] = backend_of(nodes[set->n], dips, n_dips);
		qsort(set->backends, set->n, sizeof *set->backends, compare_names);
		if (list_candidates(set, KUBE_IPV4) && list_candidates(set, KUBE_IPV6))
			return set;
	}
	kube_node_set_destroy(set);
	return NULL;
}

void kube_node_set_destroy(struct kube_node_set *set)
{
	if (set == NULL)
		return;
	memory_free(set->candidates[KUBE_IPV4].items);
	memory_free(set->candidates[KUBE_IPV6].items);
	memory_free(set->backends);
	memory_free(set);
}

bool kube_node_set_equal(const struct kube_node_set *a, const struct kube_node_set *b)
{
	_Static_assert(_Alignof(struct kube_backend) == 1, "a backend has no padding");
	return a->n == b->n && memcmp(a->backends, b->backends, a->n * sizeof *a->backends) == 0;
}

const struct kube_backend *kube_node_set_lookup(const struct kube_node_set *set, const char *name)
{
	return sorted_lookup(name, set->backends, set->n, sizeof *set->backends, compare_names);
}
