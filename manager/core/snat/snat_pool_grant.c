// Chooses the ranges that a pool grants next.
#include "common/base/hash.h"
#include "common/base/scope.h"
#include "manager/core/snat/snat_pool_parts.h"

#define FREED_RUNS_TRIED 128 // for one grant; bounds its cost in a pool of many small runs

// ---- the scrambled order ----

// Returns the inverse of an odd number modulo 2^32. Each step of Newton's iteration doubles the number of correct bits.
static uint32_t inverse_of(uint32_t odd)
{
	uint32_t inverse = odd;
	for (int i = 0; i < 5; i++)
		inverse *= 2 - odd * inverse;
	return inverse;
}

static struct snat_scramble make_scramble(uint32_t n, uint64_t seed)
{
	struct snat_scramble s = { .mask = n - 1, .add = (uint32_t)hash_mix64(seed + 1) };
	uint32_t n_bits = (uint32_t)__builtin_ctz(n);
	s.shift = (n_bits + 1) / 2; // at least half: x ^= x >> shift is then its own inverse
	uint64_t factors = hash_mix64(seed + 2);
	s.factor[0] = (uint32_t)factors | 1;
	s.factor[1] = (uint32_t)(factors >> 32) | 1;
	s.inverse[0] = inverse_of(s.factor[0]);
	s.inverse[1] = inverse_of(s.factor[1]);
	return s;
}

static uint32_t range_at(const struct snat_pool *p, uint32_t position)
{
	const struct snat_scramble *s = &p->scramble;
	uint32_t x = (position * s->factor[0] + s->add) & s->mask;
	x ^= x >> s->shift;
	return (x * s->factor[1]) & s->mask;
}

uint32_t snat_pool_position_of(const struct snat_pool *p, uint32_t range)
{
	const struct snat_scramble *s = &p->scramble;
	uint32_t x = (range * s->inverse[1]) & s->mask;
	x ^= x >> s->shift;
	return ((x - s->add) * s->inverse[0]) & s->mask;
}

void snat_pool_set_shape(struct snat_pool *p, uint32_t range_size, uint64_t seed)
{
	p->range_size = range_size;
	p->n_ranges = 65536 / range_size;
	p->seed = seed;
	p->scramble = make_scramble(p->n_ranges, seed);
}

static struct snat_span choose_range(struct snat_pool *p)
{
	if (p->n_unused == 0)
		return snat_span_of(p->freed.items[0].span.first, p->freed.items[0].span.first + 1u);
	while (!snat_spans_has(&p->unused, range_at(p, p->cursor)))
		p->cursor++;
	const uint32_t range = range_at(p, p->cursor++);
	return snat_span_of(range, range + 1);
}

// ---- runs ----

static bool is_ripe(const struct snat_pool *p, uint32_t i, struct snat_now now)
{
	return i < p->freed.n && p->freed.items[i].ended_ms + now.quarantine_ms <= now.ms;
}

static bool find_free_run(const struct snat_spans *set, uint32_t from, uint32_t n, uint32_t align,
                          struct snat_span *ret_span)
{
	for (uint32_t i = snat_spans_find(set, from); i < set->n; i++) {
		const uint32_t first = ((set->items[i].first > from ? set->items[i].first : from) + align - 1) & ~(align - 1);
		if (first + n <= set->items[i].end) {
			*ret_span = snat_span_of(first, first + n);
			return true;
		}
	}
	return false;
}

static struct snat_span longest_of(const struct snat_spans *set)
{
	struct snat_span longest = {};
	for (uint32_t i = 0; i < set->n; i++)
		if (snat_span_length(set->items[i]) > snat_span_length(longest))
			longest = set->items[i];
	return longest;
}

// Whole blocks are aligned if possible, because a mux then needs no entry for each of their units.
static bool place_run(const struct snat_pool *p, const struct snat_spans *set, uint32_t n, struct snat_span *ret_span)
{
	const uint32_t block = SNAT_RANGE_PORTS_MAX / p->range_size;
	const uint32_t origin = p->scramble.add & p->scramble.mask & ~(block - 1);
	const uint32_t align = n % block == 0 ? block : 1;
	return find_free_run(set, origin, n, align, ret_span) || find_free_run(set, 0, n, align, ret_span) ||
	       (align > 1 && find_free_run(set, 0, n, 1, ret_span));
}

static int choose_run(const struct snat_pool *p, uint32_t n, struct snat_now now, struct snat_span *ret_span)
{
	if (place_run(p, &p->unused, n, ret_span))
		return 0;
	SCOPED(snat_spans_fini) struct snat_spans open = {};
	TRY(snat_spans_copy(&p->unused, &open));
	bool fits = false;
	for (uint32_t i = 0; !fits && i < FREED_RUNS_TRIED && is_ripe(p, i, now); i++) {
		const struct snat_span span = p->freed.items[i].span;
		TRY(snat_spans_insert(&open, span));
		fits = snat_span_length(open.items[snat_spans_find(&open, span.first)]) >= n;
	}
	if (!fits || !place_run(p, &open, n, ret_span))
		*ret_span = longest_of(&open);
	return 0;
}

// ---- grants ----

// Removes a span from the pool's unused ranges and from its freed ones. The span may have ranges of both kinds.
static int take_span(struct snat_pool *p, struct snat_span span)
{
	const uint32_t n_left = p->n_unused + p->n_freed - snat_span_length(span);
	TRY(snat_pool_take_unused(p, span));
	for (uint32_t i = 0; p->n_unused + p->n_freed > n_left;) {
		struct snat_freed run = p->freed.items[i];
		struct snat_freed rest[2];
		uint32_t n_rest = 0;
		if (run.span.end <= span.first || run.span.first >= span.end) {
			i++;
			continue;
		}
		if (run.span.first < span.first) {
			rest[n_rest++] = (struct snat_freed){ run.ended_ms, { run.span.first, span.first } };
			run.span.first = span.first;
		}
		if (run.span.end > span.end) {
			rest[n_rest++] = (struct snat_freed){ run.ended_ms, { span.end, run.span.end } };
			run.span.end = span.end;
		}
		p->n_freed -= snat_span_length(run.span);
		TRY(SNAT_SPLICE(&p->freed, i, 1, rest, n_rest));
	}
	return 0;
}

bool snat_pool_has_room(const struct snat_pool *p, struct snat_now now)
{
	return p->n_unused > 0 || is_ripe(p, 0, now);
}

int snat_pool_grant(struct snat_pool *p, struct snat_holder *holder, uint32_t n_ranges, struct snat_now now,
                    uint32_t epoch, struct lease *ret_run)
{
	struct snat_held run = { .dip = holder->demand.dip, .granted_ms = now.ms, .epoch = epoch };
	if (!snat_pool_has_room(p, now))
		return ERR_LIMIT;
	const uint32_t n = n_ranges < p->n_ranges ? n_ranges : p->n_ranges - 1; // ports have 16 bits
	if (!now.has_runs)
		run.span = choose_range(p);
	else
		TRY(choose_run(p, n, now, &run.span));
	TRY(take_span(p, run.span));
	TRY(snat_pool_hold(p, holder, &run));
	*ret_run = snat_pool_lease_of(p, &run);
	return 0;
}
