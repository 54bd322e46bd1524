#include "manager/clients/kubernetes/core/mapping/node_set.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"

SCOPED_PTR_DEFINE(struct kube_node_set *, kube_node_set_destroy)

struct inputs {
	const struct kube_node *const *nodes;
	uint32_t n_nodes;
	const struct kube_dip *dips;
	uint32_t n_dips;
	bool honours_label;
	enum kube_node_rank last_ranks[KUBE_FAMILIES]; // the worst that get new connections
};

// A backend begins with its name.
static int compare_names(const void *a, const void *b)
{
	return strcmp(a, b);
}

// Returns the DIP for the node's first address of this family that has one, or NULL.
static const struct kube_dip *find_dip(const struct kube_node *node, enum kube_family family, const struct inputs *in)
{
	for (const struct ip_addr *addr = node->addresses; addr < node->addresses + node->n_addresses; addr++) {
		const struct kube_dip *dip = sorted_lookup(addr, in->dips, in->n_dips, sizeof *dip, ip_addr_compare_items);
		if (dip != nullptr && kube_family_of(addr) == family)
			return dip;
	}
	return nullptr;
}

// The label that excludes a node from load balancers counts only if a usable node without it remains. Installers put
// the label on control planes, and a small cluster has no other nodes.
static bool is_label_honoured(const struct inputs *in)
{
	for (uint32_t i = 0; i < in->n_nodes; i++) {
		const struct kube_node *node = in->nodes[i];
		if (!node->is_labelled && node->rank != KUBE_NODE_LEAVING &&
		    (find_dip(node, KUBE_IPV4, in) != nullptr || find_dip(node, KUBE_IPV6, in) != nullptr))
			return true;
	}
	return false;
}

static bool is_excluded(const struct kube_node *node, const struct inputs *in)
{
	return node->rank == KUBE_NODE_LEAVING || (node->is_labelled && in->honours_label);
}

static enum kube_node_rank find_last_rank(enum kube_family family, const struct inputs *in)
{
	enum kube_node_rank best = KUBE_NODE_UNREADY;
	for (uint32_t i = 0; i < in->n_nodes; i++) {
		const struct kube_node *node = in->nodes[i];
		const struct kube_dip *dip = node->rank < best ? find_dip(node, family, in) : nullptr;
		if (dip != nullptr && !dip->is_gone && !is_excluded(node, in))
			best = node->rank;
	}
	return best;
}

static struct kube_backend backend_of(const struct kube_node *node, const struct inputs *in)
{
	struct kube_backend b = { .is_excluded = is_excluded(node, in), .is_unready = node->rank >= KUBE_NODE_UNREADY };
	text_copy(b.name, sizeof b.name, node->meta.name);
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		const struct kube_dip *dip = find_dip(node, f, in);
		if (dip == nullptr)
			continue;
		b.dips[f] = ip_addr_is_unspecified(&dip->member_dip) ? dip->addr : dip->member_dip;
		text_copy(b.host, sizeof b.host, dip->host);
		b.has_mux |= dip->has_mux;
		b.is_vm |= !dip->is_server;
		b.is_candidate[f] = !b.is_excluded && node->rank <= in->last_ranks[f];
	}
	return b;
}

// Sorts the candidates and removes duplicates. The Node of a replaced machine can linger with the address of its
// successor.
static void sort_candidates(struct kube_candidates *c, uint32_t n)
{
	qsort(c->items, n, sizeof *c->items, ip_addr_compare_items);
	for (uint32_t i = 0; i < n; i++)
		if (i == 0 || !ip_addr_equal(&c->items[c->n - 1].dip, &c->items[i].dip))
			c->items[c->n++] = c->items[i];
}

static bool list_candidates(struct kube_node_set *set, enum kube_family family)
{
	struct kube_candidates *c = &set->candidates[family];
	uint32_t n = 0;
	uint32_t n_usable = 0;
	c->items = memory_array(set->n, sizeof *c->items);
	if (c->items == nullptr)
		return false;
	for (const struct kube_backend *b = set->backends; b < set->backends + set->n; b++) {
		if (b->is_excluded)
			continue;
		if (!ip_addr_is_unspecified(&b->dips[family]))
			n_usable++;
		else if (c->stranger == nullptr)
			c->stranger = b->name;
		if (b->is_candidate[family])
			c->items[n++] = (struct kube_candidate){ .dip = b->dips[family], .weight = 1 };
	}
	c->are_few = 2 * n < n_usable;
	sort_candidates(c, n);
	return true;
}

static bool list_holders(const struct kube_node_set *set, enum kube_family family, bool takes_cordoned,
                         struct kube_candidates *c)
{
	uint32_t n = 0;
	c->items = memory_array(set->n, sizeof *c->items);
	if (c->items == nullptr)
		return false;
	for (const struct kube_backend *b = set->backends; b < set->backends + set->n; b++) {
		if (!b->has_mux || b->is_excluded || ip_addr_is_unspecified(&b->dips[family]))
			continue;
		if (b->is_candidate[family] || (takes_cordoned && !b->is_unready))
			c->items[n++] = (struct kube_candidate){ .dip = b->dips[family], .weight = 1 };
	}
	sort_candidates(c, n);
	return true;
}

static bool list_family(struct kube_node_set *set, enum kube_family f)
{
	return list_candidates(set, f) && list_holders(set, f, false, &set->best_holders[f]) &&
	       list_holders(set, f, true, &set->holders[f]);
}

struct kube_node_set *kube_node_set_create(const struct kube_node *const *nodes, uint32_t n_nodes,
                                           const struct kube_dip *dips, uint32_t n_dips)
{
	struct inputs in = { .nodes = nodes, .n_nodes = n_nodes, .dips = dips, .n_dips = n_dips };
	SCOPED_PTR(kube_node_set_destroy) struct kube_node_set *set = memory_array(1, sizeof *set);
	if (set == nullptr)
		return nullptr;
	in.honours_label = is_label_honoured(&in);
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
		in.last_ranks[f] = find_last_rank(f, &in);
	set->backends = memory_array(n_nodes, sizeof *set->backends);
	if (set->backends == nullptr)
		return nullptr;
	for (; set->n < n_nodes; set->n++) {
		const struct kube_backend b = backend_of(nodes[set->n], &in);
		set->backends[set->n] = b;
		set->has_vms |= b.is_vm && !b.is_excluded;
	}
	qsort(set->backends, set->n, sizeof *set->backends, compare_names);
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
		if (!list_family(set, f))
			return nullptr;
	return TAKE(set);
}

void kube_node_set_destroy(struct kube_node_set *set)
{
	if (set == nullptr)
		return;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		memory_free(set->candidates[f].items);
		memory_free(set->best_holders[f].items);
		memory_free(set->holders[f].items);
	}
	memory_free(set->backends);
	memory_free(set);
}

bool kube_node_set_equal(const struct kube_node_set *a, const struct kube_node_set *b)
{
	static_assert(alignof(struct kube_backend) == 1, "a backend has no padding");
	return a->n == b->n && memcmp(a->backends, b->backends, a->n * sizeof *a->backends) == 0;
}

const struct kube_backend *kube_node_set_lookup(const struct kube_node_set *set, const char *name)
{
	return sorted_lookup(name, set->backends, set->n, sizeof *set->backends, compare_names);
}
