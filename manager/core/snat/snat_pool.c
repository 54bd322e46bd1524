#include "manager/core/snat/snat_pool.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "manager/core/snat/snat_pool_parts.h"

// ---- life ----

int snat_pool_create(const struct ip_addr *vip, uint32_t range_size, uint64_t seed, struct snat_pool **ret_pool)
{
	struct snat_pool *p = memory_array(1, sizeof *p);
	if (p == NULL)
		return ERR_NO_MEMORY;
	p->vip = *vip;
	p->n_refs = 1;
	snat_pool_set_shape(p, range_size, seed);
	if (snat_pool_recount(p) != 0) {
		snat_pool_unref(p);
		return ERR_NO_MEMORY;
	}
	*ret_pool = p;
	return 0;
}

int snat_pool_clone(const struct snat_pool *p, struct snat_pool **ret_pool)
{
	struct snat_pool *c = memory_copy(p, sizeof *p);
	if (c == NULL)
		return ERR_NO_MEMORY;
	c->n_refs = 1;
	c->excluded = c->unused = (struct snat_spans){ 0 };
	c->holders = (struct snat_holders){ 0 };
	c->held = (struct snat_held_list){ 0 };
	c->freed = c->parked = (struct snat_freed_list){ 0 };
	if (snat_spans_copy(&p->excluded, &c->excluded) != 0 || snat_spans_copy(&p->unused, &c->unused) != 0 ||
	    SNAT_SPLICE(&c->holders, 0, 0, p->holders.items, p->holders.n) != 0 ||
	    SNAT_SPLICE(&c->held, 0, 0, p->held.items, p->held.n) != 0 ||
	    SNAT_SPLICE(&c->freed, 0, 0, p->freed.items, p->freed.n) != 0 ||
	    SNAT_SPLICE(&c->parked, 0, 0, p->parked.items, p->parked.n) != 0) {
		snat_pool_unref(c);
		return ERR_NO_MEMORY;
	}
	*ret_pool = c;
	return 0;
}

void snat_pool_unref(struct snat_pool *p)
{
	if (p == NULL || --p->n_refs > 0)
		return;
	snat_spans_fini(&p->excluded);
	snat_spans_fini(&p->unused);
	memory_free(p->holders.items);
	memory_free(p->held.items);
	memory_free(p->freed.items);
	memory_free(p->parked.items);
	memory_free(p);
}

// ---- unused and freed ranges ----

int snat_pool_recount(struct snat_pool *p)
{
	int code = snat_spans_insert(&p->unused, snat_span_of(0, p->n_ranges));
	for (uint32_t i = 0; code == 0 && i < p->excluded.n; i++)
		code = snat_spans_remove(&p->unused, p->excluded.items[i]);
	for (uint32_t i = 0; code == 0 && i < p->held.n; i++)
		code = snat_spans_remove(&p->unused, p->held.items[i].span);
	p->n_freed = 0;
	for (uint32_t i = 0; code == 0 && i < p->freed.n; i++) {
		code = snat_spans_remove(&p->unused, p->freed.items[i].span);
		p->n_freed += snat_span_length(p->freed.items[i].span);
	}
	p->n_excluded = snat_spans_count(&p->excluded);
	p->n_unused = snat_spans_count(&p->unused);
	p->cursor = 0;
	return code;
}

int snat_pool_take_unused(struct snat_pool *p, struct snat_span span)
{
	for (struct snat_span part = span; part.first < span.end; part = snat_span_of(part.end, span.end))
		if (snat_spans_clip(&p->unused, &part))
			p->n_unused -= snat_span_length(part);
	return snat_spans_remove(&p->unused, span);
}

static int compare_first(const void *key, const void *item)
{
	return ((const struct snat_freed *)key)->span.first - ((const struct snat_freed *)item)->span.first;
}

static int compare_behind_time(const void *key, const void *item)
{
	return ((const struct snat_freed *)key)->ended_ms < ((const struct snat_freed *)item)->ended_ms ? -1 : 1;
}

static bool join_freed(const struct snat_pool *p, struct snat_freed *run, const struct snat_freed *other)
{
	if (run->ended_ms != other->ended_ms || snat_span_length(run->span) + snat_span_length(other->span) == p->n_ranges)
		return false;
	if (run->span.end == other->span.first)
		run->span.end = other->span.end;
	else if (run->span.first == other->span.end)
		run->span.first = other->span.first;
	else
		return false;
	return true;
}

int snat_pool_put_freed(struct snat_pool *p, struct snat_freed run, bool joins)
{
	for (const uint32_t end = run.span.end; run.span.first < end; run.span = snat_span_of(run.span.end, end)) {
		bool found;
		const bool is_excluded = snat_spans_clip(&p->excluded, &run.span);
		struct snat_freed_list *list = is_excluded ? &p->parked : &p->freed;
		const uint32_t i = sorted_find(&run, list->items, list->n, sizeof run,
		                               is_excluded ? compare_first : compare_behind_time, &found);
		if (!is_excluded)
			p->n_freed += snat_span_length(run.span);
		if (!(joins && i > 0 && join_freed(p, &list->items[i - 1], &run)) && SNAT_SPLICE(list, i, 0, &run, 1) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

int snat_pool_forget(struct snat_pool *p, uint64_t until_ms)
{
	uint32_t n = 0;
	for (; n < p->freed.n && p->freed.items[n].ended_ms <= until_ms; n++) {
		const struct snat_span span = p->freed.items[n].span;
		if (snat_spans_insert(&p->unused, span) != 0)
			return ERR_NO_MEMORY;
		p->n_freed -= snat_span_length(span);
		p->n_unused += snat_span_length(span);
		for (uint32_t range = span.first; p->cursor > 0 && range < span.end; range++)
			if (snat_pool_position_of(p, range) < p->cursor)
				p->cursor = snat_pool_position_of(p, range);
	}
	return SNAT_SPLICE(&p->freed, 0, n, NULL, 0);
}

uint32_t snat_pool_count_quarantined(const struct snat_pool *p, struct snat_now now)
{
	uint32_t n = 0;
	for (uint32_t i = p->freed.n; i-- > 0 && p->freed.items[i].ended_ms + now.quarantine_ms > now.ms;)
		n += snat_span_length(p->freed.items[i].span);
	return n;
}

// ---- exclusions ----

// Freed runs are parked or come back. One that comes back goes behind those of the same time.
static int sort_freed(struct snat_pool *p)
{
	const struct snat_freed_list lists[] = { p->freed, p->parked };
	int code = 0;
	p->freed = p->parked = (struct snat_freed_list){ 0 };
	for (size_t k = 0; k < sizeof lists / sizeof *lists; k++) {
		for (uint32_t i = 0; code == 0 && i < lists[k].n; i++)
			code = snat_pool_put_freed(p, lists[k].items[i], false);
		memory_free(lists[k].items);
	}
	return code;
}

int snat_pool_set_exclusions(struct snat_pool *p, const struct vip_config *vip)
{
	struct snat_spans wanted = { 0 };
	int code = vip == NULL ? 0 : snat_spans_insert(&wanted, snat_span_of(0, vip->snat.first_port / p->range_size));
	for (uint32_t i = 0; code == 0 && vip != NULL && i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		code = snat_spans_insert(&wanted,
		                         snat_span_of(e->port / p->range_size, endpoint_last_port(e) / p->range_size + 1));
	}
	if (code != 0 || snat_spans_equal(&wanted, &p->excluded)) {
		snat_spans_fini(&wanted);
		return code;
	}
	snat_spans_fini(&p->excluded);
	p->excluded = wanted;
	return sort_freed(p) != 0 ? ERR_NO_MEMORY : snat_pool_recount(p);
}

// ---- holders ----

struct snat_holder *snat_pool_lookup_holder(const struct snat_pool *p, const struct ip_addr *dip)
{
	return sorted_lookup(dip, p->holders.items, p->holders.n, sizeof *p->holders.items, ip_addr_compare_items);
}

struct snat_holder *snat_pool_insert_holder(struct snat_pool *p, const struct ip_addr *dip)
{
	bool found;
	const struct snat_holder holder = { .demand.dip = *dip };
	const uint32_t i = sorted_find(dip, p->holders.items, p->holders.n, sizeof holder, ip_addr_compare_items, &found);
	return found || SNAT_SPLICE(&p->holders, i, 0, &holder, 1) == 0 ? &p->holders.items[i] : NULL;
}

void snat_pool_remove_holder(struct snat_pool *p, struct snat_holder *holder)
{
	CHECK(holder->n_ranges == 0);
	(void)SNAT_SPLICE(&p->holders, (uint32_t)(holder - p->holders.items), 1, NULL, 0);
}

// ---- leases ----

struct lease snat_pool_ports_of(const struct snat_pool *p, struct snat_span span)
{
	return (struct lease){
		.vip = p->vip,
		.first_port = (uint16_t)(span.first * p->range_size),
		.n_ports = (uint16_t)(snat_span_length(span) * p->range_size),
		.n_more = (uint16_t)(snat_span_length(span) - 1),
	};
}

struct lease snat_pool_lease_of(const struct snat_pool *p, const struct snat_held *run)
{
	struct lease lease = snat_pool_ports_of(p, run->span);
	lease.dip = run->dip;
	lease.epoch = run->epoch;
	lease.granted_ms = run->granted_ms;
	return lease;
}

struct lease snat_pool_run_at(const struct snat_pool *p, uint32_t i)
{
	return snat_pool_lease_of(p, &p->held.items[i]);
}

static int compare_behind_dip(const void *dip, const void *item)
{
	return ip_addr_compare_items(dip, item) < 0 ? -1 : 1;
}

static uint32_t find_held(const struct snat_pool *p, const struct ip_addr *dip, sorted_compare_fn compare)
{
	bool found;
	return sorted_find(dip, p->held.items, p->held.n, sizeof *p->held.items, compare, &found);
}

int snat_pool_hold(struct snat_pool *p, struct snat_holder *holder, const struct snat_held *run)
{
	if (SNAT_SPLICE(&p->held, find_held(p, &run->dip, compare_behind_dip), 0, run, 1) != 0)
		return ERR_NO_MEMORY;
	holder->n_ranges += snat_span_length(run->span);
	p->n_held += snat_span_length(run->span);
	return 0;
}

// The run of the DIP (NULL: of any) that holds the range; held.n if there is none.
static uint32_t find_run(const struct snat_pool *p, const struct ip_addr *dip, uint32_t range)
{
	const uint32_t end = dip == NULL ? p->held.n : find_held(p, dip, compare_behind_dip);
	for (uint32_t i = dip == NULL ? 0 : find_held(p, dip, ip_addr_compare_items); i < end; i++)
		if (range - p->held.items[i].span.first < snat_span_length(p->held.items[i].span))
			return i;
	return p->held.n;
}

bool snat_pool_lookup_of(const struct snat_pool *p, const struct ip_addr *dip, uint32_t port, struct lease *ret_lease)
{
	const uint32_t i = find_run(p, dip, port / p->range_size);
	if (i == p->held.n)
		return false;
	const struct lease run = snat_pool_run_at(p, i);
	*ret_lease = lease_range_of_port(&run, port);
	return true;
}

// The rules ask for each port of a VIP's endpoints, and nearly all of those are answered without a search of the runs.
bool snat_pool_lookup(const struct snat_pool *p, uint32_t port, struct lease *ret_lease)
{
	const uint32_t range = port / p->range_size;
	const bool holds_excluded = p->n_excluded + p->n_unused + p->n_freed + p->n_held > p->n_ranges;
	if ((!holds_excluded && snat_spans_has(&p->excluded, range)) || snat_spans_has(&p->unused, range))
		return false;
	return snat_pool_lookup_of(p, NULL, port, ret_lease);
}

int snat_pool_end(struct snat_pool *p, const struct lease *run, struct snat_now now)
{
	const struct snat_span span = snat_pool_span_of(p, run);
	const uint32_t i = find_run(p, &run->dip, span.first);
	struct snat_holder *holder = snat_pool_lookup_holder(p, &run->dip);
	CHECK(holder != NULL && i < p->held.n && span.end <= p->held.items[i].span.end);
	const struct snat_held whole = p->held.items[i];
	struct snat_held rest[2] = { whole, whole };
	uint32_t n_rest = 0;
	if (whole.span.first < span.first)
		rest[n_rest++].span.end = span.first;
	if (whole.span.end > span.end) {
		rest[n_rest].epoch += (uint32_t)(span.end - whole.span.first);
		rest[n_rest++].span.first = span.end;
	}
	if (SNAT_SPLICE(&p->held, i, 1, rest, n_rest) != 0)
		return ERR_NO_MEMORY;
	holder->n_ranges -= snat_span_length(span);
	p->n_held -= snat_span_length(span);
	return snat_pool_put_freed(p, (struct snat_freed){ now.ms, span }, now.has_runs);
}

bool snat_pool_next_of(const struct snat_pool *p, const struct ip_addr *dip, uint32_t *at, struct lease *ret_run)
{
	const uint32_t i = *at == 0 ? find_held(p, dip, ip_addr_compare_items) : *at;
	if (i == p->held.n || !ip_addr_equal(&p->held.items[i].dip, dip))
		return false;
	*ret_run = snat_pool_run_at(p, i);
	*at = i + 1;
	return true;
}
