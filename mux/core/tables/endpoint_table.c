#include "mux/core/tables/endpoint_table.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "mux/core/tables/family.h"

void endpoint_table_unref(struct endpoint_table *e)
{
	if (e == NULL || --e->n_refs > 0)
		return;
	memory_free(e->dips);
	memory_free(e);
}

// ---- what it was made from ----

// Where packets for the DIP are sent.
static uint64_t add_way(uint64_t f, const struct endpoint_source *from, const struct ip_addr *dip)
{
	const struct addr_ref way =
		from->vias->n == 0 ? ADDR_REF_NONE : vias_find(from->vias, family_give_handle(from->handles, dip));
	return hash_mix64(f ^ way.value) + 1;
}

static uint64_t add_member(uint64_t f, const struct endpoint_source *from, const struct ip_addr *dip, uint16_t weight)
{
	return add_way(hash_bytes(dip, sizeof *dip, hash_mix64(f + weight)), from, dip);
}

static uint64_t settled_fingerprint(const struct endpoint_source *from)
{
	const struct endpoint_history *h = from->history;
	uint64_t f = 0;
	if (h == NULL) {
		for (uint32_t i = 0; i < from->config->n_dips; i++)
			f = add_member(f, from, &from->config->dips[i].dip, from->config->dips[i].weight);
		return f;
	}
	const struct generation *g = endpoint_history_present(h);
	if (h->n_generations == 1 && h->n_merged == 0 && !g->is_by_client && !g->has_candidates) { // as without a history
		for (uint32_t i = 0; i < g->n_members; i++)
			f = add_member(f, from, &g->members[i].dip, g->members[i].weight);
		return f;
	}
	f = endpoint_history_fingerprint(from->vip_history, h);
	struct history_walk w = { 0 };
	for (const struct ip_addr *dip; (dip = endpoint_history_next_dip(h, &w)) != NULL;)
		f = add_way(f, from, dip);
	return f;
}

static struct stand_in_source stand_in_source_of(const struct endpoint_source *from)
{
	return (struct stand_in_source){ from->store, from->avoided, from->vip, from->config };
}

// Odd if the endpoint is unsettled. Its table may then list any DIP of the configuration.
static uint64_t fingerprint_of(const struct endpoint_source *from)
{
	const struct stand_in_source source = stand_in_source_of(from);
	uint64_t f = stand_ins_fingerprint(&source);
	if (f == 0)
		return settled_fingerprint(from) << 1;
	for (uint32_t i = 0; i < from->config->n_dips; i++)
		f = add_way(f, from, &from->config->dips[i].dip);
	return hash_mix64(f ^ settled_fingerprint(from)) | 1;
}

bool endpoint_table_is_same(const struct endpoint_table *e, const struct endpoint_source *from)
{
	return e->fingerprint == fingerprint_of(from);
}

// ---- making ----

static int allocate(struct endpoint_table *e, uint32_t n_dips, uint32_t n_buckets)
{
	const size_t dips_bytes = sizeof *e->dips + n_dips * sizeof *e->dips->items;
	e->n_buckets = n_buckets;
	e->is_wide = n_dips > NARROW_DIPS_MAX;
	e->dips = memory_aligned(64, dips_bytes + ((size_t)n_buckets << e->is_wide) + 1);
	if (e->dips == NULL)
		return ERR_NO_MEMORY;
	e->owners = (uint8_t *)e->dips + dips_bytes;
	return 0;
}

static void set_bucket(uint8_t *owners, bool is_wide, size_t bucket, uint32_t dip_idx, bool had_others)
{
	const uint32_t owner = dip_idx * 2 + (had_others ? BUCKET_HAD_OTHERS : 0);
	if (is_wide)
		store16(owners + bucket * 2, (uint16_t)owner);
	else
		owners[bucket] = (uint8_t)owner;
}

static void set_buckets(uint8_t *owners, bool is_wide, const uint16_t *dip_idxs, uint32_t n_buckets)
{
	for (uint32_t b = 0; b < n_buckets; b++)
		set_bucket(owners, is_wide, b, dip_idxs[b], false);
}

static void add_dip(struct endpoint_table *e, const struct endpoint_source *from, const struct ip_addr *dip)
{
	struct addr_ref addr = family_give_handle(from->handles, dip);
	// The table of an IPv6 endpoint is not renewed when a via comes or goes.
	e->may_have_vias |= addr_ref_is_handle(addr) || !addr_ref_equal(vias_way_to(from->vias, addr), addr);
	e->dips->items[e->dips->n++] = addr;
}

static int fill_from_config(struct endpoint_table *e, const struct endpoint_source *from)
{
	const struct endpoint *config = from->config;
	if (config->n_dips == 0)
		return allocate(e, 0, 0);
	const uint32_t n_buckets = maglev_table_size(config->n_dips);
	struct maglev_member *members = memory_array(config->n_dips, sizeof *members);
	uint16_t *dip_idxs = memory_array(n_buckets, sizeof *dip_idxs);
	int code = members == NULL || dip_idxs == NULL ? ERR_NO_MEMORY : allocate(e, config->n_dips, n_buckets);
	for (uint32_t i = 0; code == 0 && i < config->n_dips; i++) {
		members[i] = (struct maglev_member){ .dip = config->dips[i].dip, .weight = config->dips[i].weight };
		add_dip(e, from, &config->dips[i].dip);
	}
	if (code == 0)
		code = maglev_build(members, config->n_dips, dip_idxs, n_buckets);
	if (code == 0)
		set_buckets(e->owners, e->is_wide, dip_idxs, n_buckets);
	memory_free(dip_idxs);
	memory_free(members);
	return code;
}

static bool can_answer(const struct vip_history *h, const struct ip_addr *dip)
{
	return !vip_history_is_gone(h, dip) && !vip_history_is_silent(h, dip);
}

// Lists all that can answer, and where in that list each DIP of the history is. One that cannot and yet is a present owner
// gets no new owner by that: packets go where the configuration says.
static void choose_dips(struct endpoint_table *e, const struct endpoint_source *from, const struct owner_history *o,
                        uint16_t *index_of)
{
	const struct generation *present = endpoint_history_present(from->history);
	uint32_t k = 0;
	for (uint32_t i = 0; i < o->n_dips; i++) { // both are sorted
		while (k < present->n_members && ip_addr_compare(&present->members[k].dip, &o->dips[i]) < 0)
			k++;
		bool is_present = k < present->n_members && ip_addr_equal(&present->members[k].dip, &o->dips[i]);
		index_of[i] = (uint16_t)e->dips->n;
		if (is_present || can_answer(from->vip_history, &o->dips[i]))
			add_dip(e, from, &o->dips[i]);
	}
}

static void fill_owners(struct endpoint_table *e, const struct owner_history *o, const uint16_t *index_of)
{
	for (uint32_t b = 0; b < e->n_buckets; b++) {
		bool had_others = o->owners[b][1] != OWNER_NONE || o->earlier != NULL;
		had_others |= o->all_have_more;
		set_bucket(e->owners, e->is_wide, b, index_of[o->owners[b][0]], had_others);
		e->n_flagged += had_others;
	}
}

static int fill_from_history(struct endpoint_table *e, const struct endpoint_source *from)
{
	struct owner_history o;
	int code = owner_history_fold(from->vip_history, from->history,
	                              &(struct fold_options){ .depth = FOLD_ALL_OR_PRESENT }, &o);
	if (code != 0)
		return code;
	uint16_t *index_of = memory_array(o.n_dips, sizeof *index_of);
	code = index_of == NULL ? ERR_NO_MEMORY : allocate(e, o.n_dips, o.n_buckets);
	if (code == 0) {
		e->is_by_client = o.is_by_client;
		e->moves_pins = o.has_candidates;
		choose_dips(e, from, &o, index_of);
		fill_owners(e, &o, index_of);
	}
	memory_free(index_of);
	owner_history_fini(&o);
	return code;
}

static int fill_settled(struct endpoint_table *e, const struct endpoint_source *from)
{
	return from->history != NULL ? fill_from_history(e, from) : fill_from_config(e, from);
}

static int fill_unsettled(struct endpoint_table *e, const struct endpoint_source *from)
{
	const struct stand_in_source source = stand_in_source_of(from);
	struct stand_in_table t;
	int code = stand_in_table_build(&source, &t);
	if (code == 0)
		code = allocate(e, 2 * t.n_dips, t.n_buckets);
	if (code == 0) {
		for (uint32_t i = 0; i < t.n_dips; i++)
			add_dip(e, from, &t.dips[i]);
		memcpy(e->dips->items + t.n_dips, e->dips->items, t.n_dips * sizeof *e->dips->items);
		for (uint32_t b = 0; b < t.n_buckets; b++)
			set_bucket(e->owners, e->is_wide, b, t.owners[b], true);
		e->dips->mark = t.mark;
		e->n_flagged = t.n_buckets;
		e->is_by_client = t.is_by_client;
		e->is_unsettled = e->moves_pins = true;
	}
	stand_in_table_fini(&t);
	return code == ERR_LIMIT ? fill_settled(e, from) : code;
}

struct endpoint_table *endpoint_table_create(const struct endpoint_source *from)
{
	struct endpoint_table *e = memory_array(1, sizeof *e);
	if (e == NULL)
		return NULL;
	e->n_refs = 1;
	e->vip = from->vip->vip;
	e->port = from->config->port;
	e->protocol = from->config->protocol;
	e->fingerprint = fingerprint_of(from);
	const int code = (e->fingerprint & 1) != 0 ? fill_unsettled(e, from) : fill_settled(e, from);
	if (code == 0)
		return e;
	endpoint_table_unref(e);
	return NULL;
}
