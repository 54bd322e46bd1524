#include "manager/core/pools/pool_search.h"

#include "manager/core/index/owned_array.h"

void pool_search_init(struct pool_search *q, const struct pool_facts *s, const struct pool *pool, bool is_v4,
                      uint64_t now_ms)
{
	uint16_t port;
	*q = (struct pool_search){ .state = s, .pool = pool, .is_v4 = is_v4 };
	q->rests = pool_index_rests(s->index, (struct rest_filter){ RESTS_OF_POOL, pool->name, is_v4, "" }, now_ms);
	for (uint32_t i = 0; i < s->store->managers.n && i < LIMIT_MANAGERS; i++) {
		const struct manager_info *m = store_manager(s->store, i);
		if (ip_endpoint_parse(m->api, &q->managers[q->n_managers], &port, nullptr) == 0)
			q->n_managers++;
		if (ip_endpoint_parse(m->raft, &q->managers[q->n_managers], &port, nullptr) == 0)
			q->n_managers++;
	}
}

bool pool_search_is_taken(const struct pool_search *q, const struct ip_addr *addr)
{
	const struct pool_facts *s = q->state;

	for (uint32_t i = 0; i < q->n_managers; i++)
		if (ip_addr_equal(&q->managers[i], addr))
			return true;
	return store_match_vip(s->store, addr) != nullptr || store_lookup_address(s->store, addr) != nullptr ||
	       object_index_lookup(s->hosts, addr) != nullptr || object_index_lookup(s->muxes, addr) != nullptr ||
	       object_index_lookup(s->vias, addr) != nullptr ||
	       addr_index_at(s->holders, addr_index_key_of_addr(addr), 0) != nullptr;
}

// The number of objects below the address.
static uint32_t rank(const struct paged_array *objects, const struct ip_addr *addr)
{
	return owned_array_seek(objects, addr, ip_addr_compare_pointed);
}

// How many consecutive addresses from the start of the range on belong to objects of two arrays that have no address in common.
static uint32_t measure_run(struct pool_search *q, const struct paged_array *a, const struct paged_array *b,
                            const struct addr_range *r)
{
	const uint32_t n_below = rank(a, &r->first) + rank(b, &r->first);
	uint32_t least = 1;
	uint32_t most = a->n + b->n - n_below;
	for (; least < most; q->n_steps++) {
		const uint32_t n = most - (most - least) / 2;
		const struct ip_addr end = addr_range_at(r, n);
		if (rank(a, &end) + rank(b, &end) - n_below == n)
			least = n;
		else
			most = n - 1;
	}
	return least;
}

static struct ip_addr after(struct ip_addr addr)
{
	return addr_range_at(&(struct addr_range){ addr, addr }, 1);
}

// Moves `from` past its address, and past those that are taken in the same way. True: the address was free.
static bool pass(struct pool_search *q)
{
	const struct store *store = q->state->store;
	const struct addr_range here = { q->from, q->from };
	const struct vip_config *vip = store_match_vip(store, &here.first);
	q->n_steps++;
	if (vip != nullptr && vip->vm.prefix_bits != 0) {
		const struct ip_prefix prefix = vip_config_prefix(vip);
		q->from = after(addr_range_of_prefix(&prefix).last);
	} else if (vip != nullptr || store_lookup_rest(store, &here.first) != nullptr) {
		q->from = addr_range_at(&here, measure_run(q, &store->vips, &store->rests, &here));
	} else if (store_lookup_address(store, &here.first) != nullptr) {
		q->from = addr_range_at(&here, measure_run(q, &store->dips, &store->stopped, &here));
	} else {
		q->from = after(here.first);
		return !pool_search_is_taken(q, &here.first);
	}
	return false;
}

// A command never gives an address that it has freed: the new VIP would inherit the history and the leases of the old one.
static bool next_rested(struct pool_search *q, struct ip_addr *ret_addr)
{
	while (q->rests.first < q->rests.first_resting) {
		const struct pool_rest *rest = rest_span_at(&q->rests, q->rests.first++);
		q->n_steps++;
		if (rest->version == q->state->store->version) {
			q->rests.first = q->rests.first_resting; // those behind it are of this command, too
		} else if (!pool_search_is_taken(q, &rest->addr)) {
			*ret_addr = rest->addr;
			return true;
		}
	}
	return false;
}

bool pool_search_next(struct pool_search *q, struct ip_addr *ret_addr)
{
	if (next_rested(q, ret_addr))
		return true;
	for (; q->range_idx < q->pool->n_ranges; q->range_idx++) {
		const struct addr_range *r = &q->pool->ranges[q->range_idx];
		if (ip_addr_compare(&q->from, &r->first) < 0)
			q->from = r->first;
		while (ip_addr_is_v4(&r->first) == q->is_v4 && ip_addr_compare(&q->from, &r->last) <= 0) {
			const struct ip_addr addr = q->from;
			if (pass(q)) {
				*ret_addr = addr;
				return true;
			}
		}
	}
	return false;
}

struct pool_usage pool_usage_of(const struct pool_facts *s, const struct pool *pool, bool is_v4, uint64_t now_ms)
{
	struct pool_search q;
	struct ip_addr addr;
	pool_search_init(&q, s, pool, is_v4, now_ms);
	struct pool_usage u = { .n_resting = rest_span_n_resting(&q.rests) };
	for (uint32_t i = 0; i < pool->n_ranges; i++) {
		const struct addr_range *r = &pool->ranges[i];
		const struct ip_addr end = after(r->last);
		if (ip_addr_is_v4(&r->first) != is_v4)
			continue;
		u.n_addrs += addr_range_size(r);
		u.n_used += rank(&s->store->vips, &end) - rank(&s->store->vips, &r->first);
	}
	if (u.n_addrs > ADDR_COUNT_MAX)
		u.n_addrs = ADDR_COUNT_MAX;
	if (u.n_resting > 0)
		u.next_free_ms = rest_span_at(&q.rests, q.rests.first_resting)->until_ms;
	while (u.n_free <= POOL_FREE_COUNTED && pool_search_next(&q, &addr))
		u.n_free++;
	if (u.n_free > POOL_FREE_COUNTED)
		u.n_free = u.n_addrs - u.n_used - u.n_resting;
	return u;
}
