#include "manager/clients/api/facts/traffic_rates.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"

enum { BEGUN, FAILED, BITS_IN, BITS_OUT, RATES };

struct traffic_sample {
	struct traffic_key key;
	uint64_t open;
	uint64_t counts[RATES];
};

void traffic_reading_add(const struct traffic_row *row, const char *host, void *reading)
{
	struct traffic_reading *r = reading;
	const struct traffic_counts *c = &row->counts;
	struct traffic_sample *items = memory_grow(r->items, r->n, &r->capacity, sizeof *items);
	if (items == nullptr)
		return;
	r->items = items;
	items[r->n++] = (struct traffic_sample){ row->key,
		                                     c->open,
		                                     { c->begun, traffic_row_failed(row), 8 * c->bytes_in, 8 * c->bytes_out } };
}

void traffic_reading_sort(struct traffic_reading *r)
{
	if (r->n > 0)
		qsort(r->items, r->n, sizeof *r->items, traffic_key_compare);
}

void traffic_reading_fini(struct traffic_reading *r)
{
	memory_free(r->items);
	*r = (struct traffic_reading){};
}

static bool has_grown(const struct traffic_sample *old, const struct traffic_sample *new)
{
	for (int i = 0; old != nullptr && i < RATES; i++)
		if (new->counts[i] < old->counts[i])
			return false;
	return old != nullptr;
}

json_t *traffic_rates_make(const struct traffic_reading *before, const struct traffic_reading *after,
                           const struct ip_addr *vip)
{
	static const char *const names[RATES] = { "connections_per_s", "failed_per_s", "in_bps", "out_bps" };
	const uint64_t elapsed_ms = after->at_ms - before->at_ms;
	struct traffic_sample sum = {};
	bool is_known = false;
	bool is_found;
	uint32_t i = sorted_find(vip, after->items, after->n, sizeof sum, ip_addr_compare_items, &is_found);
	for (; i < after->n && ip_addr_equal(&after->items[i].key.vip, vip); i++) {
		const struct traffic_sample *new = &after->items[i];
		const struct traffic_sample *old =
			sorted_lookup(new, before->items, before->n, sizeof sum, traffic_key_compare);
		sum.open += new->open;
		if (!has_grown(old, new))
			continue;
		is_known = true;
		for (int k = 0; k < RATES; k++)
			sum.counts[k] += new->counts[k] - old->counts[k];
	}
	if (!is_known || elapsed_ms == 0)
		return json_null();
	json_t *rates = json_pack("{s:I}", "open", (json_int_t)sum.open);
	for (int k = 0; k < RATES; k++) // rounded up, so that one failure shows
		json_object_set_new(rates, names[k],
		                    json_integer((json_int_t)((sum.counts[k] * 1000 + elapsed_ms - 1) / elapsed_ms)));
	return rates;
}
