#include "manager/kubernetes/core/mapping/subset.h"

#include <stdlib.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/sorted.h"

struct subset {
	const struct kube_candidates *from;
	const struct endpoint *present;
	uint64_t seed;
	uint32_t size;
	uint32_t n_ready;
	struct endpoint *chosen;
};

struct ranked {
	uint64_t score;
	const struct kube_candidate *node;
};

static void take(struct subset *s, const struct kube_candidate *node)
{
	s->chosen->dips[s->chosen->n_dips++] = (struct endpoint_dip){ .dip = node->dip, .weight = node->weight };
	s->n_ready += node->is_ready;
}

static bool keep_present(struct subset *s)
{
	if (s->present == NULL || s->present->n_dips > s->size)
		return false;
	for (uint32_t i = 0; i < s->present->n_dips; i++) {
		const struct kube_candidate *node =
			sorted_lookup(&s->present->dips[i].dip, s->from->items, s->from->n, sizeof *node, ip_addr_compare_items);
		if (node == NULL)
			return false;
		take(s, node);
	}
	return s->chosen->n_dips == s->size || (s->n_ready > 0 && s->n_ready == s->from->n_ready);
}

static int compare_best_first(const void *a, const void *b)
{
	const struct ranked *x = a;
	const struct ranked *y = b;
	if (x->score == y->score)
		return ip_addr_compare(&x->node->dip, &y->node->dip);
	return x->score > y->score ? -1 : 1;
}

static int take_best(struct subset *s, bool drops_unready)
{
	struct ranked *all = memory_array(s->from->n, sizeof *all);
	if (all == NULL)
		return ERR_NO_MEMORY;
	uint32_t n = 0;
	for (uint32_t i = 0; i < s->from->n; i++) {
		const struct kube_candidate *node = &s->from->items[i];
		const bool is_present = s->present != NULL && endpoint_lookup_dip(s->present, &node->dip) != NULL;
		const uint64_t tier = drops_unready ? 2ull * node->is_ready + is_present : 2ull * is_present + node->is_ready;
		if (is_present || node->is_ready || s->from->n_ready == 0)
			all[n++] = (struct ranked){ tier << 62 | hash_bytes(&node->dip, sizeof node->dip, s->seed) >> 2, node };
	}
	qsort(all, n, sizeof *all, compare_best_first);
	s->chosen->n_dips = s->n_ready = 0;
	for (uint32_t i = 0; i < s->size && i < n; i++)
		take(s, all[i].node);
	memory_free(all);
	return 0;
}

static bool is_starved(const struct subset *s)
{
	if (s->n_ready == 0)
		return s->from->n_ready > 0;
	return 2 * s->n_ready < s->size && 2 * s->from->n_ready >= s->from->n;
}

int kube_subset_choose(const struct kube_candidates *from, uint32_t limit, const struct endpoint *present,
                       uint64_t seed, struct endpoint *e)
{
	struct subset s = { .from = from, .present = present, .seed = seed, .chosen = e };
	s.size = from->n < limit ? from->n : limit;
	e->dips = memory_array(s.size, sizeof *e->dips);
	if (e->dips == NULL || (!keep_present(&s) && take_best(&s, false) != 0))
		return ERR_NO_MEMORY;
	return is_starved(&s) ? take_best(&s, true) : 0;
}
