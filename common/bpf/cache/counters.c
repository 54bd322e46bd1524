#include "common/bpf/cache/counters.h"

static_assert(sizeof(struct cache_counters) == ARENA_SLOTS_PER_LINE * sizeof(union arena_slot),
              "each CPU has one line");

// At most a quarter of n_max entries can be busy, and any entry may use the other three quarters.
bool counters_want_per_cpu(const struct counters *c, uint32_t ref, uint64_t n_packets)
{
	const uint32_t n_max = COUNTERS_LINES_MAX / c->n_cpus;
	const uint32_t n_for_any = n_max / 4 * 3;
	const uint64_t n_busy = COUNTERS_BUSY_PACKETS + 4 * c->n_packets / n_max;
	if ((ref & CACHE_PER_CPU) != 0)
		return c->n_per_cpu <= n_for_any || n_packets >= n_busy / 2;
	if (n_packets >= n_busy)
		return c->n_per_cpu < n_max;
	if (ref != 0 && n_packets < COUNTERS_BUSY_PACKETS)
		return false;
	return c->n_per_cpu < n_for_any;
}

static uint32_t count_lines(const struct counters *c, uint32_t ref)
{
	return (ref & CACHE_PER_CPU) != 0 ? c->n_cpus : 1;
}

// With an even number of lines, one CPU's counters of all entries could compete for a few sets of its cache.
static uint32_t count_slots(const struct counters *c, uint32_t ref)
{
	return (count_lines(c, ref) | 1) * ARENA_SLOTS_PER_LINE;
}

uint32_t counters_allocate(struct counters *c, bool is_per_cpu)
{
	const uint32_t flag = is_per_cpu ? CACHE_PER_CPU : 0;
	const uint32_t first = cache_arena_allocate(c->arena, count_slots(c, flag));
	if (first == 0)
		return 0;
	c->n_per_cpu += is_per_cpu;
	return first | flag;
}

void counters_retire(struct counters *c, uint32_t ref)
{
	c->n_per_cpu -= ref & CACHE_PER_CPU;
}

void counters_free(struct counters *c, uint32_t ref)
{
	if (ref == 0)
		return;
	cache_arena_free(c->arena, cache_counters_slot(ref, 0), count_slots(c, ref));
}

// The CPU fetches further lines by itself.
void counters_prefetch(const struct counters *c, uint32_t ref)
{
	__builtin_prefetch(&c->arena->items[cache_counters_slot(ref, 0)]);
	__builtin_prefetch(&c->arena->items[cache_counters_slot(ref, 1)]);
}

struct cache_counters counters_read(const struct counters *c, uint32_t ref)
{
	struct cache_counters sum = {};
	for (uint32_t cpu = 0; cpu < count_lines(c, ref); cpu++) {
		const volatile union arena_slot *line = &c->arena->items[cache_counters_slot(ref, cpu)];
		sum.counts.bytes += line->counts.bytes;
		sum.counts.denied_bytes += line->counts.denied_bytes;
		sum.counts.packets += line->counts.packets;
		sum.counts.denied += line->counts.denied;
		sum.counts.with_history += line->counts.with_history;
		sum.counts.pinned += line->counts.pinned;
		for (int i = 0; i < CACHE_LIMIT_COUNTS; i++)
			sum.of_limits[i] += line[1].of_limits[i];
	}
	return sum;
}

struct cache_counters counters_subtract(struct cache_counters now, const struct cache_counters *then)
{
	now.counts.bytes -= then->counts.bytes;
	now.counts.denied_bytes -= then->counts.denied_bytes;
	now.counts.packets -= then->counts.packets;
	now.counts.denied -= then->counts.denied;
	now.counts.with_history -= then->counts.with_history;
	now.counts.pinned -= then->counts.pinned;
	for (int i = 0; i < CACHE_LIMIT_COUNTS; i++)
		now.of_limits[i] -= then->of_limits[i];
	return now;
}

uint64_t counters_offered(const struct cache_counters *n)
{
	uint64_t sum = (uint64_t)n->counts.packets + n->counts.denied;
	for (int i = 0; i <= CACHE_OVER_SHARE; i++)
		sum += n->of_limits[i];
	return sum;
}
