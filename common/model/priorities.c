#include "common/model/priorities.h"

struct priority_choice priorities_choose(const struct endpoint *e, const struct priority_counts *counts, uint8_t kept)
{
	const uint32_t n_needed = e->min_backends != 0 ? e->min_backends : 1;
	if (counts->n_eligible[kept] >= n_needed)
		return (struct priority_choice){ .first = kept };
	uint32_t n = 0;
	uint8_t last = 0;
	while (last < LIMIT_PRIORITY && n < n_needed)
		n += counts->n_eligible[++last];
	return (struct priority_choice){ .first = n == 0 ? kept : 1, .last = last };
}

static uint8_t best_of(uint64_t priorities)
{
	return priorities != 0 ? (uint8_t)__builtin_ctzll(priorities) : 1;
}

static uint64_t find_serving_since(const struct endpoint *e, const struct endpoint *old,
                                   const struct endpoint_history *h)
{
	uint64_t serving = 0;
	for (const struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++) {
		const struct endpoint_dip *was = endpoint_lookup_counterpart(old, e, d);
		if (was != nullptr && endpoint_history_serves(h, was))
			serving |= 1ull << endpoint_dip_priority(d);
	}
	return serving;
}

uint8_t priorities_find_kept(const struct vip_config *vip, const struct endpoint *e, const struct endpoint *old,
                             const struct endpoint_history *h)
{
	return vip->has_manual_failback ? best_of(find_serving_since(e, old, h)) : 1;
}

uint64_t priorities_find_serving(const struct endpoint *e, const struct endpoint_history *h)
{
	return find_serving_since(e, e, h);
}

uint8_t priorities_of_address(const struct endpoint *e, const struct endpoint_history *h, const struct ip_addr *dip)
{
	const struct endpoint_dip *d = endpoint_lookup_dip(e, dip);
	if (d != nullptr && !endpoint_dip_is_instance(e, d))
		return endpoint_dip_priority(d);
	uint64_t listed = 0;
	uint64_t serving = 0;
	for (; d != nullptr; d = endpoint_next_instance(e, d)) {
		listed |= 1ull << endpoint_dip_priority(d);
		serving |= (uint64_t)endpoint_history_serves(h, d) << endpoint_dip_priority(d);
	}
	return best_of(serving != 0 ? serving : listed);
}

bool priorities_are_fenced(const struct vip_config *vip, const struct endpoint *e)
{
	return vip->closes_on_failover && endpoint_count_backups(e) > 0;
}
