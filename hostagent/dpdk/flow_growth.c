#include "hostagent/dpdk/flow_growth.h"

#include "common/io/os/pages.h"

static uint32_t add_steps(const struct flow_table *t, uint32_t n, uint32_t n_steps)
{
	const uint32_t sum = n + n_steps * FLOW_GROWTH_STEP;
	return sum < t->capacity ? sum : t->capacity;
}

void flow_growth_begin(struct flow_table *t)
{
	const uint32_t n_wanted = add_steps(t, t->high_water, 2);
	const uint32_t n = n_wanted < t->n_usable ? n_wanted : t->n_usable;
	if (t->n_usable == t->capacity) // otherwise only the flows have touched the index
		pages_trim(t->buckets, flow_table_bytes(t->capacity) - flow_table_persistent_bytes(t->capacity));
	flow_table_set_usable(t, n);
	pages_punch(t->entries + n, (t->capacity - n) * sizeof *t->entries);
	pages_punch(t->addrs6 + n, (t->capacity - n) * sizeof *t->addrs6);
}

static bool grow_to(struct flow_growth *g, struct flow_table *t, uint32_t n, bool has_ip6)
{
	if (has_ip6) {
		if (pages_populate(t->addrs6 + g->n_usable6, (n - g->n_usable6) * sizeof *t->addrs6) != 0)
			return false;
		g->n_usable6 = n;
	}
	if (pages_populate(t->entries + t->n_usable, (n - t->n_usable) * sizeof *t->entries) != 0)
		return false;
	flow_table_set_usable(t, n);
	return true;
}

void flow_growth_step(struct flow_growth *g, struct flow_table *t, bool has_ip6, struct mono_time now)
{
	const uint32_t n = add_steps(t, t->n_usable, t->n_usable - t->n_flows < FLOW_GROWTH_STEP);
	const bool is_due = n > t->n_usable || (has_ip6 && g->n_usable6 < n);
	if (is_due && !mono_is_before(now, g->retry_at)) {
		const bool has_failed = !grow_to(g, t, n, has_ip6);
		if (has_failed)
			g->retry_at = mono_add_us(now, FLOW_GROWTH_RETRY_US);
		t->cannot_grow = has_failed;
		atomic_store_explicit(&g->has_failed, has_failed, memory_order_relaxed);
	}
	t->lacks_room6 = g->n_usable6 < t->n_usable;
}
