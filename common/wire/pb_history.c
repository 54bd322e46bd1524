#include "common/wire/pb_model.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/base/yield.h"
#include "common/model/limits.h"

// ---- to pb ----

struct addresses {
	uint32_t n;
	struct ip_addr *items; // sorted, distinct
};

static uint32_t index_of(const struct addresses *all, const struct ip_addr *dip)
{
	bool is_found;
	return sorted_find(dip, all->items, all->n, sizeof *dip, ip_addr_compare_items, &is_found);
}

// Of a sorted list, where it is most often the one after the last.
static uint32_t index_after(const struct addresses *all, const uint32_t *indices, uint32_t i, const struct ip_addr *dip)
{
	const uint32_t next = i > 0 ? indices[i - 1] + 1 : 0;
	return next < all->n && ip_addr_equal(&all->items[next], dip) ? next : index_of(all, dip);
}

static void insert_addresses(struct addresses *all, const struct ip_addr *dips, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		const uint32_t at = index_of(all, &dips[i]);
		if (at < all->n && ip_addr_equal(&all->items[at], &dips[i]))
			continue;
		memmove(all->items + at + 1, all->items + at, (all->n++ - at) * sizeof *dips);
		all->items[at] = dips[i];
	}
}

// The DIPs of the history and its slow starts and idle backups, and those that are gone, silent, keepers or wanted.
static bool collect_addresses(struct arena *a, const struct vip_history *h, struct addresses *all)
{
	struct ip_addr *dips;
	if (vip_history_list_dips(h, &dips, &all->n) != 0)
		return false;
	size_t n = all->n + h->n_gone + h->n_silent + h->n_keepers + h->n_wanted;
	for (uint32_t i = 0; i < h->n_endpoints; i++)
		n += h->endpoints[i].n_starts + h->endpoints[i].n_idle_backups;
	all->items = arena_array(a, n, sizeof *all->items);
	if (all->items != NULL)
		memcpy(all->items, dips, all->n * sizeof *dips);
	memory_free(dips);
	if (all->items == NULL)
		return false;
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		for (uint32_t k = 0; k < h->endpoints[i].n_starts; k++)
			insert_addresses(all, &h->endpoints[i].starts[k].dip, 1);
		insert_addresses(all, h->endpoints[i].idle_backups, h->endpoints[i].n_idle_backups);
	}
	insert_addresses(all, h->gone, h->n_gone);
	insert_addresses(all, h->silent, h->n_silent);
	insert_addresses(all, h->keepers, h->n_keepers);
	insert_addresses(all, h->wanted, h->n_wanted);
	return true;
}

static bool fill_generation(struct arena *a, const struct addresses *all, const struct generation *g,
                            Ananta__Generation *pb)
{
	ananta__generation__init(pb);
	pb->since_ms = g->since_ms;
	pb->is_by_client = g->is_by_client;
	pb->has_candidates = g->has_candidates;
	pb->n_dip = pb->n_weight = g->n_members;
	pb->dip = arena_array(a, g->n_members, sizeof *pb->dip);
	pb->weight = arena_array(a, g->n_members, sizeof *pb->weight);
	if (pb->dip == NULL || pb->weight == NULL)
		return false;
	for (uint32_t i = 0; i < g->n_members; i++) {
		yield_point();
		pb->dip[i] = index_after(all, pb->dip, i, &g->members[i].dip);
		pb->weight[i] = g->members[i].weight;
	}
	return true;
}

static bool fill_starts(struct arena *a, const struct addresses *all, const struct endpoint_history *e,
                        Ananta__EndpointHistory *pb)
{
	pb->n_start_dip = pb->n_start_ms = pb->n_start_step = e->n_starts;
	pb->start_dip = arena_array(a, e->n_starts, sizeof *pb->start_dip);
	pb->start_ms = arena_array(a, e->n_starts, sizeof *pb->start_ms);
	pb->start_step = arena_array(a, e->n_starts, sizeof *pb->start_step);
	if (pb->start_dip == NULL || pb->start_ms == NULL || pb->start_step == NULL)
		return false;
	for (uint32_t i = 0; i < e->n_starts; i++) {
		pb->start_dip[i] = index_of(all, &e->starts[i].dip);
		pb->start_ms[i] = e->starts[i].since_ms;
		pb->start_step[i] = e->starts[i].step;
	}
	return true;
}

Ananta__BucketSet *pb_from_bucket_set(struct arena *a, const struct bucket_set *s)
{
	Ananta__BucketSet *pb = arena_array(a, 1, sizeof *pb);
	if (pb == NULL)
		return NULL;
	ananta__bucket_set__init(pb);
	pb->as_of_ms = s->as_of_ms;
	pb->n_buckets = s->n_buckets;
	pb->n_items = s->n;
	pb->items = s->items;
	pb->is_by_client = s->is_by_client;
	return pb;
}

static bool fill_merged(struct arena *a, const struct addresses *all, const struct endpoint_history *e,
                        Ananta__EndpointHistory *pb)
{
	pb->n_merged_dip = pb->n_merged_until_s = e->n_merged;
	pb->merged_dip = arena_array(a, e->n_merged, sizeof *pb->merged_dip);
	pb->merged_until_s = arena_array(a, e->n_merged, sizeof *pb->merged_until_s);
	pb->placed_owner = arena_array(a, e->n_merged, sizeof *pb->placed_owner);
	pb->placed_buckets = arena_array(a, e->n_merged, sizeof *pb->placed_buckets);
	if (pb->merged_dip == NULL || pb->merged_until_s == NULL || pb->placed_owner == NULL || pb->placed_buckets == NULL)
		return false;
	for (uint32_t i = 0; i < e->n_merged; i++) {
		pb->merged_dip[i] = index_after(all, pb->merged_dip, i, &e->merged[i].dip);
		pb->merged_until_s[i] = e->merged[i].until_s;
		if (!merged_owner_is_placed(&e->merged[i]))
			continue;
		Ananta__BucketSet *buckets = pb_from_bucket_set(a, &e->merged[i].buckets);
		if (buckets == NULL)
			return false;
		pb->placed_owner[pb->n_placed_owner++] = i;
		pb->placed_buckets[pb->n_placed_buckets++] = buckets;
	}
	return true;
}

// Their addresses are members of the present generation.
static bool fill_idle_instances(struct arena *a, const struct addresses *all, const struct endpoint_history *e,
                                Ananta__EndpointHistory *pb)
{
	pb->n_idle_dip = pb->n_idle_port = e->n_idle_instances;
	pb->idle_dip = arena_array(a, e->n_idle_instances, sizeof *pb->idle_dip);
	pb->idle_port = arena_array(a, e->n_idle_instances, sizeof *pb->idle_port);
	if (pb->idle_dip == nullptr || pb->idle_port == nullptr)
		return false;
	for (uint32_t i = 0; i < e->n_idle_instances; i++) {
		pb->idle_dip[i] = index_of(all, &e->idle_instances[i].dip);
		pb->idle_port[i] = e->idle_instances[i].port;
	}
	return true;
}

static bool fill_endpoint(struct arena *a, const struct addresses *all, const struct endpoint_history *e,
                          Ananta__EndpointHistory *pb)
{
	ananta__endpoint_history__init(pb);
	pb->protocol = e->protocol;
	pb->port = e->port;
	pb->is_refusing = e->is_refusing;
	pb->is_down = e->is_down;
	pb->starts_have_room = e->starts_have_room;
	pb->n_generations = e->n_generations;
	pb->generations = arena_array(a, e->n_generations, sizeof *pb->generations);
	Ananta__Generation *items = arena_array(a, e->n_generations, sizeof *items);
	if (pb->generations == NULL || items == NULL)
		return false;
	for (uint32_t g = 0; g < e->n_generations; g++) {
		if (!fill_generation(a, all, &e->generations[g], &items[g]))
			return false;
		pb->generations[g] = &items[g];
	}
	if (e->n_idle_instances > 0 && !fill_idle_instances(a, all, e, pb))
		return false;
	return (e->n_starts == 0 || fill_starts(a, all, e, pb)) && (e->n_merged == 0 || fill_merged(a, all, e, pb));
}

static bool fill_addresses(struct arena *a, const struct addresses *all, Ananta__VipHistory *pb)
{
	pb->addresses = arena_array(a, all->n, sizeof *pb->addresses);
	if (pb->addresses == NULL)
		return false;
	pb->n_addresses = all->n;
	for (uint32_t i = 0; i < all->n; i++)
		pb->addresses[i] = pb_from_addr(&all->items[i]);
	return true;
}

// Sets the bits of these.
static bool fill_bits(struct arena *a, const struct addresses *all, const struct ip_addr *dips, uint32_t n,
                      ProtobufCBinaryData *bits)
{
	if (n == 0)
		return true;
	bits->len = (all->n + 7) / 8;
	bits->data = arena_array(a, bits->len, 1);
	if (bits->data == NULL)
		return false;
	memset(bits->data, 0, bits->len);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t bit = index_of(all, &dips[i]);
		bits->data[bit / 8] |= (uint8_t)(1 << bit % 8);
	}
	return true;
}

Ananta__VipHistory *pb_from_history(struct arena *a, const struct vip_history *h)
{
	struct addresses all;
	Ananta__VipHistory *pb = arena_array(a, 1, sizeof *pb);
	if (pb == NULL || !collect_addresses(a, h, &all))
		return NULL;
	ananta__vip_history__init(pb);
	pb->vip = pb_from_addr(&h->vip);
	pb->weight = h->weight;
	pb->is_withdrawn = h->is_withdrawn;
	pb->n_endpoints = h->n_endpoints;
	pb->endpoints = arena_array(a, h->n_endpoints, sizeof *pb->endpoints);
	Ananta__EndpointHistory *endpoints = arena_array(a, h->n_endpoints, sizeof *endpoints);
	if (pb->endpoints == NULL || endpoints == NULL || !fill_addresses(a, &all, pb) ||
	    !fill_bits(a, &all, h->gone, h->n_gone, &pb->gone) ||
	    !fill_bits(a, &all, h->silent, h->n_silent, &pb->silent) ||
	    !fill_bits(a, &all, h->keepers, h->n_keepers, &pb->keepers) ||
	    !fill_bits(a, &all, h->wanted, h->n_wanted, &pb->wanted))
		return NULL;
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		const struct endpoint_history *e = &h->endpoints[i];
		if (!fill_endpoint(a, &all, e, &endpoints[i]) ||
		    !fill_bits(a, &all, e->idle_backups, e->n_idle_backups, &endpoints[i].idle_backups))
			return NULL;
		pb->endpoints[i] = &endpoints[i];
	}
	return pb;
}

// ---- from pb ----

struct reading {
	const Ananta__VipHistory *pb;
	uint32_t n_members; // read so far
	struct error *err;
};

static int no_memory(struct error *err)
{
	return error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int read_member(struct reading *r, const Ananta__Generation *pb, uint32_t i, struct generation *g)
{
	struct maglev_member *m = &g->members[i];
	if (pb->dip[i] >= r->pb->n_addresses || pb->weight[i] == 0 || pb->weight[i] > LIMIT_WEIGHT)
		return error_set(r->err, ERR_MALFORMED, "a generation with an invalid DIP or weight");
	m->weight = (uint16_t)pb->weight[i];
	int code = pb_to_addr(&r->pb->addresses[pb->dip[i]], &m->dip, r->err);
	if (code == 0 && i > 0 && ip_addr_compare(&g->members[i - 1].dip, &m->dip) >= 0)
		code = error_set(r->err, ERR_MALFORMED, "a generation whose DIPs are not in order");
	return code;
}

static int read_generation(struct reading *r, const Ananta__Generation *pb, struct generation *g)
{
	r->n_members += (uint32_t)pb->n_dip;
	if (pb->n_dip == 0 || pb->n_dip != pb->n_weight || pb->n_dip > LIMIT_DIPS_PER_ENDPOINT ||
	    r->n_members > HISTORY_MEMBERS_MAX)
		return error_set(r->err, ERR_MALFORMED, "a generation of %zu DIPs", pb->n_dip);
	g->since_ms = pb->since_ms;
	g->is_by_client = pb->is_by_client;
	g->has_candidates = pb->has_candidates && pb->n_dip > 1;
	g->members = memory_array(pb->n_dip, sizeof *g->members);
	if (g->members == NULL)
		return no_memory(r->err);
	g->n_members = (uint32_t)pb->n_dip;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < g->n_members; i++)
		code = read_member(r, pb, i, g);
	return code;
}

static int read_starts(struct reading *r, const Ananta__EndpointHistory *pb, struct endpoint_history *e)
{
	const size_t n = pb->n_start_dip;
	if (n > LIMIT_DIPS_PER_ENDPOINT || pb->n_start_ms != n || pb->n_start_step != n)
		return error_set(r->err, ERR_MALFORMED, "slow starts of %zu DIPs", n);
	e->starts = memory_array(n, sizeof *e->starts);
	if (e->starts == NULL)
		return no_memory(r->err);
	e->n_starts = (uint32_t)n;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < n; i++) {
		struct dip_start *s = &e->starts[i];
		if (pb->start_dip[i] >= r->pb->n_addresses || pb->start_step[i] == 0 || pb->start_step[i] > SLOW_START_STEPS)
			return error_set(r->err, ERR_MALFORMED, "a slow start with an invalid DIP or step");
		s->since_ms = pb->start_ms[i];
		s->step = (uint8_t)pb->start_step[i];
		code = pb_to_addr(&r->pb->addresses[pb->start_dip[i]], &s->dip, r->err);
		if (code == 0 && i > 0 && ip_addr_compare(&e->starts[i - 1].dip, &s->dip) >= 0)
			code = error_set(r->err, ERR_MALFORMED, "slow starts whose DIPs are not in order");
	}
	return code;
}

int pb_to_bucket_set(const Ananta__BucketSet *pb, struct bucket_set *ret_set, struct error *err)
{
	if (pb == NULL || pb->n_buckets == 0 || pb->n_buckets > maglev_table_size(LIMIT_DIPS_PER_ENDPOINT) ||
	    pb->n_items > BUCKET_SET_MAX)
		return error_set(err, ERR_MALFORMED, "a set of buckets that is missing or too large");
	for (size_t i = 0; i < pb->n_items; i++)
		if (pb->items[i] >= pb->n_buckets || (i > 0 && pb->items[i - 1] >= pb->items[i]))
			return error_set(err, ERR_MALFORMED, "buckets that are not in order, or not in their table");
	uint32_t *items = pb->n_items > 0 ? memory_copy(pb->items, pb->n_items * sizeof *items) : NULL;
	if (pb->n_items > 0 && items == NULL)
		return no_memory(err);
	*ret_set = (struct bucket_set){ pb->as_of_ms, pb->n_buckets, (uint32_t)pb->n_items, items, pb->is_by_client };
	return 0;
}

static int read_placed(struct reading *r, const Ananta__EndpointHistory *pb, struct endpoint_history *e)
{
	if (pb->n_placed_owner != pb->n_placed_buckets)
		return error_set(r->err, ERR_MALFORMED, "placed owners without their buckets");
	for (size_t i = 0; i < pb->n_placed_owner; i++) {
		const uint32_t at = pb->placed_owner[i];
		if (at >= e->n_merged || (i > 0 && pb->placed_owner[i - 1] >= at))
			return error_set(r->err, ERR_MALFORMED, "placed owners that are not merged, or not in order");
		TRY(pb_to_bucket_set(pb->placed_buckets[i], &e->merged[at].buckets, r->err));
		r->n_members += bucket_set_size(&e->merged[at].buckets);
	}
	return r->n_members > HISTORY_MEMBERS_MAX ? error_set(r->err, ERR_MALFORMED, "a history of too many buckets") : 0;
}

static int read_merged(struct reading *r, const Ananta__EndpointHistory *pb, struct endpoint_history *e)
{
	const size_t n = pb->n_merged_dip;
	if (pb->n_merged_until_s != n || r->n_members + n > HISTORY_MEMBERS_MAX)
		return error_set(r->err, ERR_MALFORMED, "a history of %zu merged owners", n);
	if (n == 0)
		return 0;
	e->merged = memory_array(n, sizeof *e->merged);
	if (e->merged == NULL)
		return no_memory(r->err);
	e->n_merged = (uint32_t)n;
	r->n_members += e->n_merged;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < n; i++) {
		if (pb->merged_dip[i] >= r->pb->n_addresses)
			return error_set(r->err, ERR_MALFORMED, "a merged owner without an address");
		e->merged[i].until_s = pb->merged_until_s[i];
		code = pb_to_addr(&r->pb->addresses[pb->merged_dip[i]], &e->merged[i].dip, r->err);
		if (code == 0 && i > 0 && ip_addr_compare(&e->merged[i - 1].dip, &e->merged[i].dip) >= 0)
			code = error_set(r->err, ERR_MALFORMED, "merged owners that are not in order");
	}
	return code;
}

static int read_endpoint(struct reading *r, const Ananta__EndpointHistory *pb, struct endpoint_history *e)
{
	if (pb->protocol > UINT8_MAX || pb->port > UINT16_MAX || pb->n_generations == 0 ||
	    pb->n_generations > GENERATIONS_MAX)
		return error_set(r->err, ERR_MALFORMED, "a history of %zu generations", pb->n_generations);
	e->protocol = (uint8_t)pb->protocol;
	e->port = (uint16_t)pb->port;
	e->is_refusing = pb->is_refusing;
	e->is_down = pb->is_down;
	e->starts_have_room = pb->starts_have_room;
	e->generations = memory_array(pb->n_generations, sizeof *e->generations);
	if (e->generations == NULL)
		return no_memory(r->err);
	e->n_generations = (uint32_t)pb->n_generations;
	int code = read_starts(r, pb, e);
	for (uint32_t g = 0; code == 0 && g < e->n_generations; g++)
		code = read_generation(r, pb->generations[g], &e->generations[g]);
	if (code == 0)
		code = read_merged(r, pb, e);
	return code != 0 ? code : read_placed(r, pb, e);
}

static bool has_bit(const ProtobufCBinaryData *bits, size_t i)
{
	return i / 8 < bits->len && (bits->data[i / 8] >> i % 8 & 1) != 0;
}

// The addresses whose bits are set. *ret_dips is the caller's, also on failure.
static int read_bits(struct reading *r, const ProtobufCBinaryData *bits, struct ip_addr **ret_dips, uint32_t *ret_n)
{
	uint32_t n = 0;
	for (size_t i = 0; i < bits->len * 8; i++)
		n += has_bit(bits, i);
	struct ip_addr *dips = *ret_dips = memory_array(n, sizeof *dips);
	if (dips == NULL)
		return no_memory(r->err);
	int code = 0;
	uint32_t k = 0;
	for (size_t i = 0; code == 0 && i < r->pb->n_addresses; i++) {
		if (!has_bit(bits, i))
			continue;
		code = pb_to_addr(&r->pb->addresses[i], &dips[k], r->err);
		if (code == 0 && k > 0 && ip_addr_compare(&dips[k - 1], &dips[k]) >= 0)
			code = error_set(r->err, ERR_MALFORMED, "DIPs that are gone or silent are not in order");
		k++;
	}
	if (code == 0 && k != n)
		code = error_set(r->err, ERR_MALFORMED, "more gone or silent DIPs than DIPs");
	*ret_n = k;
	return code;
}

static int read_idle_instances(struct reading *r, const Ananta__EndpointHistory *pb, struct endpoint_history *e)
{
	if (pb->n_idle_dip != pb->n_idle_port || pb->n_idle_dip > LIMIT_DIPS_PER_ENDPOINT)
		return error_set(r->err, ERR_MALFORMED, "%zu idle instances with %zu ports", pb->n_idle_dip, pb->n_idle_port);
	e->idle_instances = memory_array(pb->n_idle_dip, sizeof *e->idle_instances);
	if (e->idle_instances == nullptr)
		return no_memory(r->err);
	for (size_t i = 0; i < pb->n_idle_dip; i++) {
		struct idle_instance *idle = &e->idle_instances[e->n_idle_instances++];
		if (pb->idle_dip[i] >= r->pb->n_addresses || pb->idle_port[i] > UINT16_MAX)
			return error_set(r->err, ERR_MALFORMED, "an idle instance without an address or a port");
		TRY(pb_to_addr(&r->pb->addresses[pb->idle_dip[i]], &idle->dip, r->err));
		idle->port = (uint16_t)pb->idle_port[i];
		if (!generation_has_dip(endpoint_history_present(e), &idle->dip))
			return error_set(r->err, ERR_MALFORMED, "an idle instance of no present member");
	}
	return 0;
}

static int read_history(struct reading *r, struct vip_history *h)
{
	int code = pb_to_addr(&r->pb->vip, &h->vip, r->err);
	if (code == 0 && r->pb->n_endpoints > LIMIT_ENDPOINTS_PER_VIP)
		code = error_set(r->err, ERR_MALFORMED, "a history of %zu endpoints", r->pb->n_endpoints);
	if (code != 0)
		return code;
	h->endpoints = memory_array(r->pb->n_endpoints, sizeof *h->endpoints);
	if (h->endpoints == NULL)
		return no_memory(r->err);
	h->n_endpoints = (uint32_t)r->pb->n_endpoints;
	for (uint32_t i = 0; code == 0 && i < h->n_endpoints; i++) {
		const Ananta__EndpointHistory *pb = r->pb->endpoints[i];
		struct endpoint_history *e = &h->endpoints[i];
		code = read_endpoint(r, pb, e);
		if (code == 0 && pb->idle_backups.len > 0)
			code = read_bits(r, &pb->idle_backups, &e->idle_backups, &e->n_idle_backups);
		if (code == 0 && pb->n_idle_dip > 0)
			code = read_idle_instances(r, pb, e);
	}
	if (code == 0)
		code = read_bits(r, &r->pb->gone, &h->gone, &h->n_gone);
	if (code == 0)
		code = read_bits(r, &r->pb->keepers, &h->keepers, &h->n_keepers);
	if (code == 0)
		code = read_bits(r, &r->pb->wanted, &h->wanted, &h->n_wanted);
	h->weight = r->pb->weight;
	h->is_withdrawn = r->pb->is_withdrawn;
	return code != 0 ? code : read_bits(r, &r->pb->silent, &h->silent, &h->n_silent);
}

int pb_to_history(const Ananta__VipHistory *pb, struct vip_history **ret_history, struct error *err)
{
	struct reading r = { .pb = pb, .err = err };
	struct vip_history *h = memory_array(1, sizeof *h);
	if (h == NULL)
		return no_memory(err);
	int code = read_history(&r, h);
	if (code != 0) {
		vip_history_destroy(h);
		return code;
	}
	*ret_history = h;
	return 0;
}
