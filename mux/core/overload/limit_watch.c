#include "mux/core/overload/limit_watch.h"

#define HURT_MIN_S 2 // one burst is no fault
#define MID_STREAM_MIN 5

static struct limit_counts read_counts(const struct vip_counts *counts, uint32_t slot)
{
	const struct vip_sums sums = vip_counts_sum(counts, slot);
	struct limit_counts c = { .passed = sums.endpoints.packets + sums.snat.packets,
		                      .dropped = sums.refused.over_limits };
	for (uint32_t i = 0; i < counts->n; i++)
		c.mid_stream += counts->workers[i]->limited_mid_stream[slot];
	return c;
}

static bool is_high(const struct limit_counts *c)
{
	return c->mid_stream > 0 && 3 * c->dropped >= c->passed && 8 * c->mid_stream >= c->dropped;
}

static void add_second(struct limit_history *h, const struct limit_counts *added)
{
	h->recent.passed += added->passed - h->recent.passed / 8;
	h->recent.dropped += added->dropped - h->recent.dropped / 8;
	h->recent.mid_stream += added->mid_stream - h->recent.mid_stream / 8;
	if (is_high(added) && is_high(&h->recent)) {
		h->hurt_second = h->second;
		h->n_hurt_s++;
		h->n_clean_s = 0;
	} else if (3 * added->dropped < added->passed) {
		h->n_clean_s++;
	}
}

static uint32_t saturate(uint64_t n)
{
	return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

void limit_watch_on_second(struct limit_watch *w)
{
	w->second++;
	w->n_failures = 0;
}

void limit_watch_note(struct limit_watch *w, uint32_t slot, const struct ip_addr *vip, const struct vip_counts *counts)
{
	struct limit_history *h = &w->vips[slot];
	const struct limit_counts now = read_counts(counts, slot);
	if (h->second + 1 != w->second || !ip_addr_equal(&h->vip, vip))
		*h = (struct limit_history){ .vip = *vip, .last = now };
	const struct limit_counts added = { now.passed - h->last.passed, now.dropped - h->last.dropped,
		                                now.mid_stream - h->last.mid_stream };
	h->second = w->second;
	h->last = now;
	if (added.passed + added.dropped > 0)
		add_second(h, &added);
	const uint32_t age_s = w->second - h->hurt_second;
	if (h->n_clean_s >= LIMIT_WATCH_CLEAN_S || (h->n_hurt_s > 0 && age_s >= TRAFFIC_FAILURE_S))
		*h = (struct limit_history){ .vip = *vip, .second = w->second, .last = now };
	if (h->n_hurt_s >= HURT_MIN_S && h->recent.mid_stream >= MID_STREAM_MIN && w->n_failures < TRAFFIC_FAILURES_MAX)
		w->failures[w->n_failures++] = (struct traffic_failure){ .key = { .vip = *vip, .kind = TRAFFIC_OF_WHOLE },
			                                                     .cause = TRAFFIC_LIMITED,
			                                                     .n_failed = saturate(h->recent.dropped),
			                                                     .n_served = saturate(h->recent.passed),
			                                                     .age_s = age_s };
}
