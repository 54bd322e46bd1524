#include "common/model/objects/owner_report.h"

#include "common/base/memory.h"

int owner_report_list_append(struct owner_report_list *list, const struct owner_report *report)
{
	struct owner_report *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	list->items = items;
	items[list->n] = *report;
	struct bucket_set *copy = &items[list->n].buckets;
	copy->items = copy->n > 0 ? memory_copy(copy->items, copy->n * sizeof *copy->items) : nullptr;
	if (copy->n > 0 && copy->items == nullptr)
		return ERR_NO_MEMORY;
	list->n++;
	return 0;
}

void owner_report_list_fini(struct owner_report_list *list)
{
	for (uint32_t i = 0; i < list->n; i++)
		memory_free(list->items[i].buckets.items);
	memory_free(list->items);
	*list = (struct owner_report_list){};
}

uint64_t owner_report_find_unreported(const struct endpoint_history *h, const struct ip_addr *dip, uint64_t by_ms)
{
	for (uint32_t g = h->n_generations - 1; g-- > 0;) {
		const uint64_t end_ms = h->generations[g + 1].since_ms;
		if (end_ms <= by_ms && generation_has_dip(&h->generations[g], dip))
			return endpoint_history_replaces(h, g, dip) ? 0 : end_ms;
	}
	return 0;
}

// The scan has left out the flows of the generation that was present then, so the history must still have that one.
static bool is_current(const struct endpoint_history *h, const struct bucket_set *s)
{
	const struct generation *present = endpoint_history_present(h);
	return s->as_of_ms >= h->generations[0].since_ms && s->as_of_ms <= present->since_ms &&
	       s->is_by_client == present->is_by_client && s->n_buckets != 0;
}

static bool has_halved(const struct bucket_set *stored, const struct bucket_set *s)
{
	return stored->n > 0 && 2ull * s->n * stored->n_buckets <= (uint64_t)stored->n * s->n_buckets;
}

bool owner_report_is_useful(const struct endpoint_history *h, uint32_t size, const struct owner_report *report)
{
	const struct bucket_set *s = &report->buckets;
	const struct merged_owner *m = endpoint_history_lookup_merged(h, &report->dip);
	if (!is_current(h, s) || (m != nullptr && s->as_of_ms < m->buckets.as_of_ms))
		return false;
	const uint32_t size_without = m != nullptr ? size - 1 - bucket_set_size(&m->buckets) : size;
	if (size_without + 1 + bucket_set_size(s) > HISTORY_MEMBERS_MAX && (m == nullptr || s->n > 0))
		return false;
	if (owner_report_find_unreported(h, &report->dip, s->as_of_ms) != 0)
		return true;
	if (m == nullptr)
		return false;
	return !merged_owner_is_placed(m) || m->buckets.is_by_client != s->is_by_client || has_halved(&m->buckets, s);
}
