#include "manager/clients/kubernetes/core/mapping/subset.h"

#include <stdlib.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"

struct subset {
	const struct kube_candidates *from;
	const struct endpoint *present;
	uint64_t seed;
	uint32_t size;
	struct endpoint *chosen;
};

struct ranked {
	uint64_t score;
	const struct kube_candidate *node;
};

static void add_to_subset(struct subset *s, const struct kube_candidate *node)
{
	s->chosen->dips[s->chosen->n_dips++] = (struct endpoint_dip){ .dip = node->dip, .weight = node->weight };
}

static bool keep_present(struct subset *s)
{
	if (s->present == nullptr || s->present->n_dips > s->size)
		return false;
	for (uint32_t i = 0; i < s->present->n_dips; i++) {
		const struct kube_candidate *node =
			sorted_lookup(&s->present->dips[i].dip, s->from->items, s->from->n, sizeof *node, ip_addr_compare_items);
		if (node == nullptr)
			return false;
		add_to_subset(s, node);
	}
	return s->chosen->n_dips == s->size;
}

static int compare_best_first(const void *a, const void *b)
{
	const struct ranked *x = a;
	const struct ranked *y = b;
	if (x->score == y->score)
		return ip_addr_compare(&x->node->dip, &y->node->dip);
	return x->score > y->score ? -1 : 1;
}

static int take_best(struct subset *s)
{
	SCOPED_MEMORY struct ranked *all = memory_array(s->from->n, sizeof *all);
	if (all == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < s->from->n; i++) {
		const struct kube_candidate *node = &s->from->items[i];
		const uint64_t is_present = s->present != nullptr && endpoint_lookup_dip(s->present, &node->dip) != nullptr;
		all[i] = (struct ranked){ is_present << 62 | hash_bytes(&node->dip, sizeof node->dip, s->seed) >> 2, node };
	}
	qsort(all, s->from->n, sizeof *all, compare_best_first);
	s->chosen->n_dips = 0;
	for (uint32_t i = 0; i < s->size; i++)
		add_to_subset(s, all[i].node);
	return 0;
}

int kube_subset_choose(const struct kube_candidates *from, uint32_t limit, const struct endpoint *present,
                       uint64_t seed, struct endpoint *e)
{
	struct subset s = { .from = from, .present = from->are_few ? nullptr : present, .seed = seed, .chosen = e };
	s.size = from->n < limit ? from->n : limit;
	e->dips = memory_array(s.size, sizeof *e->dips);
	if (e->dips == nullptr)
		return ERR_NO_MEMORY;
	return keep_present(&s) ? 0 : take_best(&s);
}
