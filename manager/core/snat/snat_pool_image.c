// How a pool is taken over: into a snapshot and out of it, and into another shape.
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "manager/core/snat/snat_pool_parts.h"

static bool overlap(struct snat_span a, struct snat_span b)
{
	return a.first < b.end && b.first < a.end;
}

// Is it a run of this pool, of which no range is held or freed?
static bool is_untaken(const struct snat_pool *p, const struct lease *run)
{
	if (!lease_is_valid(run) || lease_range_size(run) != p->range_size)
		return false;
	const struct snat_span span = snat_pool_span_of(p, run);
	struct snat_span part = span;
	if (snat_spans_clip(&p->unused, &part) && part.end == span.end)
		return true;
	bool is_taken = false;
	for (uint32_t i = 0; i < p->held.n; i++)
		is_taken |= overlap(p->held.items[i].span, span);
	for (uint32_t i = 0; i < p->freed.n; i++)
		is_taken |= overlap(p->freed.items[i].span, span);
	for (uint32_t i = 0; i < p->parked.n; i++)
		is_taken |= overlap(p->parked.items[i].span, span);
	return !is_taken;
}

int snat_pool_restore_held(struct snat_pool *p, const struct lease *run)
{
	struct snat_holder *holder = snat_pool_lookup_holder(p, &run->dip);
	if (holder == NULL || run->granted_ms == 0 || !is_untaken(p, run))
		return ERR_INVALID;
	const struct snat_held held = { run->dip, run->granted_ms, run->epoch, snat_pool_span_of(p, run) };
	return snat_pool_take_unused(p, held.span) != 0 ? ERR_NO_MEMORY : snat_pool_hold(p, holder, &held);
}

int snat_pool_restore_freed(struct snat_pool *p, const struct lease *run)
{
	if (run->ended_ms == 0 || !is_untaken(p, run))
		return ERR_INVALID;
	const struct snat_freed freed = { run->ended_ms, snat_pool_span_of(p, run) };
	return snat_pool_take_unused(p, freed.span) != 0 ? ERR_NO_MEMORY : snat_pool_put_freed(p, freed, false);
}

bool snat_pool_next_freed(const struct snat_pool *p, uint32_t *at, struct lease *ret_run)
{
	if (*at == p->freed.n + p->parked.n)
		return false;
	const struct snat_freed *run = *at < p->freed.n ? &p->freed.items[*at] : &p->parked.items[*at - p->freed.n];
	*ret_run = snat_pool_ports_of(p, run->span);
	ret_run->ended_ms = run->ended_ms;
	++*at;
	return true;
}

// ---- another shape ----

struct aged {
	uint64_t time_ms;
	uint32_t position; // among those of the same time
	uint32_t range;
};

static int compare_aged(const void *a, const void *b)
{
	const struct aged *x = a;
	const struct aged *y = b;
	if (x->time_ms != y->time_ms)
		return x->time_ms < y->time_ms ? -1 : 1;
	return x->position < y->position ? -1 : x->position > y->position;
}

// Every range that holds a freed port counts as freed when the last of its ports was.
static int carry_freed(struct snat_pool *p, uint32_t old_size, bool has_runs)
{
	struct aged *aged = memory_array(p->n_ranges, sizeof *aged);
	if (aged == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < p->freed.n; i++) {
		const struct snat_freed *run = &p->freed.items[i];
		for (uint32_t port = run->span.first * old_size; port < run->span.end * old_size; port += SNAT_UNIT_PORTS)
			aged[port / p->range_size].time_ms = run->ended_ms;
	}
	uint32_t n = 0;
	for (uint32_t range = 0; range < p->n_ranges; range++)
		if (aged[range].time_ms != 0)
			aged[n++] = (struct aged){ aged[range].time_ms, has_runs ? range : snat_pool_position_of(p, range), range };
	qsort(aged, n, sizeof *aged, compare_aged);
	int code = 0;
	p->freed.n = 0;
	for (uint32_t i = 0; code == 0 && i < n; i++)
		code = snat_pool_put_freed(
			p, (struct snat_freed){ aged[i].time_ms, snat_span_of(aged[i].range, aged[i].range + 1) }, has_runs);
	memory_free(aged);
	return code;
}

int snat_pool_reshape(struct snat_pool *p, uint32_t range_size, uint64_t seed, bool has_runs)
{
	const uint32_t old_size = p->range_size;
	CHECK(p->n_held == 0 || range_size == old_size);
	if (snat_pool_set_exclusions(p, NULL) != 0) // so that nothing is parked
		return ERR_NO_MEMORY;
	snat_pool_set_shape(p, range_size, seed);
	snat_spans_fini(&p->unused);
	return p->freed.n > 0 && carry_freed(p, old_size, has_runs) != 0 ? ERR_NO_MEMORY : snat_pool_recount(p);
}
