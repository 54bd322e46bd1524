#include "mux/core/overload/limit_watch.h"

#define SIGNS_MIN 5

static struct limit_counts read_counts(const struct vip_counts *counts, uint32_t slot)
{
	const struct vip_sums sums = vip_counts_sum(counts, slot);
	struct limit_counts c = { .passed = sums.endpoints.packets + sums.snat.packets,
		                      .dropped = sums.refused.over_limits };
	for (uint32_t i = 0; i < counts->n; i++) {
		const struct vip_limit_signs *s = &counts->workers[i]->limit_signs[slot];
		c.signs.mid_stream += s->mid_stream;
		c.signs.syns += s->syns;
		c.signs.syns_retried += s->syns_retried;
		c.signs.syns_in_a_row += s->syns_in_a_row;
	}
	return c;
}

static struct limit_counts added_since(const struct limit_counts *last, struct limit_counts c)
{
	c.passed -= last->passed;
	c.dropped -= last->dropped;
	c.signs.mid_stream -= last->signs.mid_stream;
	c.signs.syns -= last->signs.syns;
	c.signs.syns_retried -= last->signs.syns_retried;
	c.signs.syns_in_a_row -= last->signs.syns_in_a_row;
	return c;
}

// One SYN may show both signs.
static uint64_t syns_of_clients(const struct vip_limit_signs *s)
{
	return s->syns_retried > s->syns_in_a_row ? s->syns_retried : s->syns_in_a_row;
}

static bool is_high(const struct limit_counts *c)
{
	const struct vip_limit_signs *s = &c->signs;
	if (syns_of_clients(s) > 0 && 4 * syns_of_clients(s) >= s->syns)
		return true;
	return s->mid_stream > 0 && 3 * c->dropped >= c->passed && 8 * s->mid_stream >= c->dropped;
}

static void blend(uint64_t *recent, uint64_t added)
{
	*recent += added - *recent / 8;
}

static void add_second(struct limit_history *h, struct limit_counts added)
{
	if (added.signs.syns > LIMIT_WATCH_FLOOD_SYNS)
		added.signs.syns_in_a_row = h->recent.signs.syns_in_a_row = 0;
	blend(&h->recent.passed, added.passed);
	blend(&h->recent.dropped, added.dropped);
	blend(&h->recent.signs.mid_stream, added.signs.mid_stream);
	blend(&h->recent.signs.syns, added.signs.syns);
	blend(&h->recent.signs.syns_retried, added.signs.syns_retried);
	blend(&h->recent.signs.syns_in_a_row, added.signs.syns_in_a_row);
	if (is_high(&added) && is_high(&h->recent)) {
		h->hurt_second = h->second;
		h->n_clean_s = 0;
	} else if (3 * added.dropped < added.passed && !is_high(&added) && h->recent.dropped > 0) {
		h->n_clean_s++;
	}
}

static bool is_hurt(const struct limit_history *h)
{
	const struct vip_limit_signs *s = &h->recent.signs;
	return h->hurt_second != 0 && is_high(&h->recent) && s->mid_stream + syns_of_clients(s) >= SIGNS_MIN;
}

static uint32_t saturate(uint64_t n)
{
	return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

// Only limits make SYNs and drops count. So `last` stays right while a slot has none, and the first second of new limits is not lost.
void limit_watch_on_second(struct limit_watch *w, const struct vip_counts *counts)
{
	for (uint32_t slot = 0; slot < w->n_slots; slot++)
		if (w->vips[slot].second != 0 && w->vips[slot].second != w->second)
			w->vips[slot] = (struct limit_history){ .last = read_counts(counts, slot) };
	w->second++;
	w->n_failures = 0;
}

void limit_watch_note(struct limit_watch *w, uint32_t slot, const struct ip_addr *vip, const struct vip_counts *counts)
{
	struct limit_history *h = &w->vips[slot];
	const struct limit_counts now = read_counts(counts, slot);
	if (slot >= w->n_slots)
		w->n_slots = slot + 1;
	if (h->second == 0) {
		h->last.passed = now.passed;
		h->last.signs.mid_stream = now.signs.mid_stream; // their share of the packets is unknown
	} else if (!ip_addr_equal(&h->vip, vip)) {
		*h = (struct limit_history){ .last = now };
	}
	const struct limit_counts added = added_since(&h->last, now);
	const bool was_hurt = is_hurt(h);
	h->vip = *vip;
	h->second = w->second;
	h->last = now;
	if (added.passed + added.dropped > 0)
		add_second(h, added);
	h->is_reported |= was_hurt && is_hurt(h); // a flood's first moment looks like a client's burst
	const uint32_t age_s = w->second - h->hurt_second;
	if (h->n_clean_s >= LIMIT_WATCH_CLEAN_S || (h->hurt_second != 0 && age_s >= TRAFFIC_FAILURE_S))
		*h = (struct limit_history){ .vip = *vip, .second = w->second, .last = now };
	if (h->is_reported && w->n_failures < TRAFFIC_FAILURES_MAX)
		w->failures[w->n_failures++] = (struct traffic_failure){ .key = { .vip = *vip, .kind = TRAFFIC_OF_WHOLE },
			                                                     .cause = TRAFFIC_LIMITED,
			                                                     .n_failed = saturate(h->recent.dropped),
			                                                     .n_served = saturate(h->recent.passed),
			                                                     .age_s = age_s };
}
