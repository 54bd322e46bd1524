#include "common/model/history.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/model/vip.h"

// ---- life ----

void endpoint_history_free_merged(struct endpoint_history *h)
{
	for (uint32_t i = 0; h->merged != NULL && i < h->n_merged; i++)
		memory_free(h->merged[i].buckets.items);
	memory_free(h->merged);
	h->merged = NULL;
	h->n_merged = 0;
}

int endpoint_history_copy_merged(const struct endpoint_history *from, struct endpoint_history *to)
{
	if (from->n_merged == 0)
		return 0;
	to->merged = memory_array(from->n_merged, sizeof *to->merged);
	if (to->merged == NULL)
		return ERR_NO_MEMORY;
	for (; to->n_merged < from->n_merged; to->n_merged++) {
		struct merged_owner m = from->merged[to->n_merged];
		m.buckets.items = m.buckets.n > 0 ? memory_copy(m.buckets.items, m.buckets.n * sizeof *m.buckets.items) : NULL;
		if (m.buckets.n > 0 && m.buckets.items == NULL)
			return ERR_NO_MEMORY;
		to->merged[to->n_merged] = m;
	}
	return 0;
}

void vip_history_destroy(struct vip_history *h)
{
	if (h == NULL)
		return;
	for (uint32_t i = 0; h->endpoints != NULL && i < h->n_endpoints; i++) {
		struct endpoint_history *e = &h->endpoints[i];
		for (uint32_t g = 0; e->generations != NULL && g < e->n_generations; g++)
			memory_free(e->generations[g].members);
		memory_free(e->generations);
		memory_free(e->starts);
		endpoint_history_free_merged(e);
		memory_free(e->idle_backups);
		memory_free(e->idle_instances);
	}
	memory_free(h->endpoints);
	memory_free(h->gone);
	memory_free(h->silent);
	memory_free(h->keepers);
	memory_free(h->wanted);
	memory_free(h);
}

static int clone_endpoint(const struct endpoint_history *from, struct endpoint_history *to)
{
	*to = *from;
	to->n_generations = 0;
	to->generations = memory_array(from->n_generations, sizeof *to->generations);
	to->starts = memory_copy(from->starts, from->n_starts * sizeof *to->starts);
	to->merged = NULL;
	to->n_merged = 0;
	to->idle_backups = NULL;
	if (from->n_idle_backups > 0)
		to->idle_backups = memory_copy(from->idle_backups, from->n_idle_backups * sizeof *to->idle_backups);
	to->idle_instances = memory_copy(from->idle_instances, from->n_idle_instances * sizeof *to->idle_instances);
	if (to->generations == NULL || to->starts == NULL || to->idle_instances == nullptr ||
	    endpoint_history_copy_merged(from, to) != 0 || (from->n_idle_backups > 0 && to->idle_backups == NULL))
		return ERR_NO_MEMORY;
	for (uint32_t g = 0; g < from->n_generations; g++) {
		const struct generation *old = &from->generations[g];
		struct maglev_member *members = memory_copy(old->members, old->n_members * sizeof *members);
		if (members == NULL)
			return ERR_NO_MEMORY;
		to->generations[to->n_generations] = *old;
		to->generations[to->n_generations++].members = members;
	}
	return 0;
}

struct vip_history *vip_history_clone(const struct vip_history *h)
{
	struct vip_history *copy = memory_array(1, sizeof *copy);
	if (copy == NULL)
		return NULL;
	copy->vip = h->vip;
	copy->endpoints = memory_array(h->n_endpoints, sizeof *copy->endpoints);
	copy->gone = memory_copy(h->gone, h->n_gone * sizeof *copy->gone);
	copy->n_gone = h->n_gone;
	copy->silent = memory_copy(h->silent, h->n_silent * sizeof *copy->silent);
	copy->n_silent = h->n_silent;
	copy->keepers = memory_copy(h->keepers, h->n_keepers * sizeof *copy->keepers);
	copy->n_keepers = h->n_keepers;
	copy->wanted = memory_copy(h->wanted, h->n_wanted * sizeof *copy->wanted);
	copy->n_wanted = h->n_wanted;
	copy->weight = h->weight;
	copy->is_withdrawn = h->is_withdrawn;
	int code = copy->endpoints == NULL || copy->gone == NULL || copy->silent == NULL || copy->keepers == NULL ||
	                   copy->wanted == NULL
	               ? ERR_NO_MEMORY
	               : 0;
	for (uint32_t i = 0; code == 0 && i < h->n_endpoints; i++)
		code = clone_endpoint(&h->endpoints[i], &copy->endpoints[copy->n_endpoints++]);
	if (code == 0)
		return copy;
	vip_history_destroy(copy);
	return NULL;
}

// ---- comparing and finding ----

bool generation_equal(const struct generation *a, const struct generation *b)
{
	if (a->n_members != b->n_members || a->is_by_client != b->is_by_client || a->has_candidates != b->has_candidates)
		return false;
	for (uint32_t i = 0; i < a->n_members; i++)
		if (!ip_addr_equal(&a->members[i].dip, &b->members[i].dip) || a->members[i].weight != b->members[i].weight)
			return false;
	return true;
}

static bool addrs_equal(const struct ip_addr *a, uint32_t n_a, const struct ip_addr *b, uint32_t n_b)
{
	if (n_a != n_b)
		return false;
	for (uint32_t i = 0; i < n_a; i++)
		if (!ip_addr_equal(&a[i], &b[i]))
			return false;
	return true;
}

static bool bucket_set_equal(const struct bucket_set *a, const struct bucket_set *b)
{
	if (a->as_of_ms != b->as_of_ms || a->n_buckets != b->n_buckets || a->is_by_client != b->is_by_client)
		return false;
	return a->n == b->n && (a->n == 0 || memcmp(a->items, b->items, a->n * sizeof *a->items) == 0);
}

static int compare_instances(const void *a, const void *b)
{
	const struct idle_instance *x = a;
	const struct idle_instance *y = b;
	const int order = ip_addr_compare(&x->dip, &y->dip);
	return order != 0 ? order : (int)x->port - (int)y->port;
}

static bool endpoint_equal(const struct endpoint_history *a, const struct endpoint_history *b)
{
	if (a->port != b->port || a->protocol != b->protocol || a->n_generations != b->n_generations ||
	    a->is_refusing != b->is_refusing || a->is_down != b->is_down || a->n_starts != b->n_starts)
		return false;
	if (a->starts_have_room != b->starts_have_room || a->n_merged != b->n_merged ||
	    a->n_idle_instances != b->n_idle_instances)
		return false;
	for (uint32_t i = 0; i < a->n_idle_instances; i++)
		if (compare_instances(&a->idle_instances[i], &b->idle_instances[i]) != 0)
			return false;
	for (uint32_t i = 0; i < a->n_merged; i++) {
		const struct merged_owner *x = &a->merged[i];
		const struct merged_owner *y = &b->merged[i];
		if (!ip_addr_equal(&x->dip, &y->dip) || x->until_s != y->until_s || !bucket_set_equal(&x->buckets, &y->buckets))
			return false;
	}
	for (uint32_t i = 0; i < a->n_starts; i++) {
		const struct dip_start *x = &a->starts[i];
		const struct dip_start *y = &b->starts[i];
		if (!ip_addr_equal(&x->dip, &y->dip) || x->since_ms != y->since_ms || x->step != y->step)
			return false;
	}
	for (uint32_t g = 0; g < a->n_generations; g++) {
		const struct generation *x = &a->generations[g];
		const struct generation *y = &b->generations[g];
		if (x->since_ms != y->since_ms || !generation_equal(x, y))
			return false;
	}
	return addrs_equal(a->idle_backups, a->n_idle_backups, b->idle_backups, b->n_idle_backups);
}

bool vip_history_equal(const struct vip_history *a, const struct vip_history *b)
{
	if (!ip_addr_equal(&a->vip, &b->vip) || a->n_endpoints != b->n_endpoints || a->is_withdrawn != b->is_withdrawn)
		return false;
	for (uint32_t i = 0; i < a->n_endpoints; i++)
		if (!endpoint_equal(&a->endpoints[i], &b->endpoints[i]))
			return false;
	return addrs_equal(a->gone, a->n_gone, b->gone, b->n_gone) &&
	       addrs_equal(a->silent, a->n_silent, b->silent, b->n_silent) &&
	       addrs_equal(a->keepers, a->n_keepers, b->keepers, b->n_keepers) &&
	       addrs_equal(a->wanted, a->n_wanted, b->wanted, b->n_wanted) && a->weight == b->weight;
}

const struct endpoint_history *vip_history_lookup(const struct vip_history *h, uint8_t protocol, uint16_t port)
{
	for (uint32_t i = 0; h != NULL && i < h->n_endpoints; i++)
		if (h->endpoints[i].protocol == protocol && h->endpoints[i].port == port)
			return &h->endpoints[i];
	return NULL;
}

const struct dip_start *endpoint_history_lookup_start(const struct endpoint_history *h, const struct ip_addr *dip)
{
	return h == NULL ? NULL : sorted_lookup(dip, h->starts, h->n_starts, sizeof *h->starts, ip_addr_compare_items);
}

struct merged_owner *endpoint_history_lookup_merged(const struct endpoint_history *h, const struct ip_addr *dip)
{
	return sorted_lookup(dip, h->merged, h->n_merged, sizeof *h->merged, ip_addr_compare_items);
}

bool endpoint_history_replaces(const struct endpoint_history *h, uint32_t generation_idx, const struct ip_addr *dip)
{
	const struct merged_owner *m = endpoint_history_lookup_merged(h, dip);
	return m != NULL && merged_owner_is_placed(m) && generation_idx + 1 < h->n_generations &&
	       h->generations[generation_idx + 1].since_ms <= m->buckets.as_of_ms;
}

static int compare_member(const void *dip, const void *member)
{
	return ip_addr_compare(dip, &((const struct maglev_member *)member)->dip);
}

bool endpoint_history_is_idle_backup(const struct endpoint_history *h, const struct ip_addr *dip)
{
	return h != NULL &&
	       sorted_lookup(dip, h->idle_backups, h->n_idle_backups, sizeof *dip, ip_addr_compare_items) != NULL;
}

bool endpoint_history_serves(const struct endpoint_history *h, const struct endpoint_dip *d)
{
	const struct idle_instance key = { d->dip, d->port };
	if (h == nullptr)
		return true;
	return generation_has_dip(endpoint_history_present(h), &d->dip) &&
	       sorted_lookup(&key, h->idle_instances, h->n_idle_instances, sizeof key, compare_instances) == nullptr;
}

bool generation_has_dip(const struct generation *g, const struct ip_addr *dip)
{
	return bsearch(dip, g->members, g->n_members, sizeof *g->members, compare_member) != NULL;
}

bool vip_history_has_dip(const struct vip_history *h, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		const struct endpoint_history *e = &h->endpoints[i];
		if (endpoint_history_lookup_merged(e, dip) != NULL)
			return true;
		for (uint32_t g = 0; g < e->n_generations; g++)
			if (generation_has_dip(&e->generations[g], dip))
				return true;
	}
	return false;
}

static bool has_addr(const struct ip_addr *sorted, uint32_t n, const struct ip_addr *addr)
{
	return n > 0 && bsearch(addr, sorted, n, sizeof *sorted, ip_addr_compare_items) != NULL;
}

bool vip_history_is_gone(const struct vip_history *h, const struct ip_addr *dip)
{
	return has_addr(h->gone, h->n_gone, dip);
}

bool vip_history_is_silent(const struct vip_history *h, const struct ip_addr *dip)
{
	return has_addr(h->silent, h->n_silent, dip);
}

bool vip_history_is_keeper(const struct vip_history *h, const struct ip_addr *dip)
{
	return has_addr(h->keepers, h->n_keepers, dip);
}

bool vip_history_is_wanted(const struct vip_history *h, const struct ip_addr *dip)
{
	return has_addr(h->wanted, h->n_wanted, dip);
}

uint32_t vip_longest_list(const struct vip_config *vip)
{
	uint32_t n = vip->n_snat_dips > 1 ? vip->n_snat_dips : 1;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (vip->endpoints[i].n_dips > n)
			n = vip->endpoints[i].n_dips;
	return n;
}

uint32_t vip_history_weight(const struct vip_history *h, const struct vip_config *vip)
{
	if (vip->weight != 0)
		return vip->weight;
	const uint32_t n_listed = vip_longest_list(vip);
	return h != NULL && h->weight != 0 && h->weight < n_listed ? h->weight : n_listed;
}

// ---- all its DIPs ----

const struct ip_addr *endpoint_history_next_dip(const struct endpoint_history *h, struct history_walk *w)
{
	for (; w->generation_idx < h->n_generations; w->generation_idx++, w->member_idx = 0)
		if (w->member_idx < h->generations[w->generation_idx].n_members)
			return &h->generations[w->generation_idx].members[w->member_idx++].dip;
	return w->member_idx < h->n_merged ? &h->merged[w->member_idx++].dip : NULL;
}

const struct ip_addr *vip_history_next_dip(const struct vip_history *h, struct history_walk *w)
{
	for (; w->endpoint_idx < h->n_endpoints; *w = (struct history_walk){ .endpoint_idx = w->endpoint_idx + 1 }) {
		const struct ip_addr *dip = endpoint_history_next_dip(&h->endpoints[w->endpoint_idx], w);
		if (dip != NULL)
			return dip;
	}
	return NULL;
}

uint32_t endpoint_history_count_members(const struct endpoint_history *h)
{
	uint32_t n = h->n_merged;
	for (uint32_t g = 0; g < h->n_generations; g++)
		n += h->generations[g].n_members;
	return n;
}

uint32_t vip_history_count_members(const struct vip_history *h)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < h->n_endpoints; i++)
		n += endpoint_history_count_members(&h->endpoints[i]);
	return n;
}

uint32_t vip_history_size(const struct vip_history *h)
{
	uint32_t n = vip_history_count_members(h);
	for (uint32_t i = 0; i < h->n_endpoints; i++)
		for (uint32_t k = 0; k < h->endpoints[i].n_merged; k++)
			n += bucket_set_size(&h->endpoints[i].merged[k].buckets);
	return n;
}

// Appends the members of g that `before` lacks. Generations differ little, so that few DIPs remain to be sorted.
static struct ip_addr *append_newcomers(const struct generation *before, const struct generation *g,
                                        struct ip_addr *end)
{
	uint32_t k = 0;
	for (uint32_t i = 0; i < g->n_members; i++) {
		int order = -1;
		while (order < 0 && k < before->n_members) {
			order = ip_addr_compare(&before->members[k].dip, &g->members[i].dip);
			k += order <= 0;
		}
		if (order != 0)
			*end++ = g->members[i].dip;
	}
	return end;
}

int vip_history_list_dips(const struct vip_history *h, struct ip_addr **ret_dips, uint32_t *ret_n)
{
	const struct generation *before = &(struct generation){ 0 };
	struct ip_addr *dips = memory_array(vip_history_count_members(h), sizeof *dips);
	struct ip_addr *end = dips;
	if (dips == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		const struct endpoint_history *e = &h->endpoints[i];
		for (uint32_t k = 0; k < e->n_merged; k++)
			*end++ = e->merged[k].dip;
		for (uint32_t g = 0; g < e->n_generations; before = &e->generations[g++])
			end = append_newcomers(before, &e->generations[g], end);
	}
	qsort(dips, (size_t)(end - dips), sizeof *dips, ip_addr_compare_items);
	uint32_t n = 0;
	for (const struct ip_addr *dip = dips; dip < end; dip++)
		if (n == 0 || !ip_addr_equal(&dips[n - 1], dip))
			dips[n++] = *dip;
	*ret_dips = dips;
	*ret_n = n;
	return 0;
}

int endpoint_history_list_dips(const struct endpoint_history *h, struct ip_addr **ret_dips, uint32_t *ret_n)
{
	struct endpoint_history alone = *h;
	return vip_history_list_dips(&(struct vip_history){ .n_endpoints = 1, .endpoints = &alone }, ret_dips, ret_n);
}

static uint64_t add_addr(uint64_t f, const struct ip_addr *addr, uint64_t detail)
{
	return hash_mix64(hash_bytes(addr, sizeof *addr, f) ^ detail);
}

static uint64_t generation_fingerprint(const struct generation *g)
{
	uint64_t f = g->n_members;
	for (uint32_t i = 0; i < g->n_members; i++)
		f = add_addr(f, &g->members[i].dip, g->members[i].weight);
	return f;
}

// Returns true if the merged owner may have flows in any bucket of the present generation's hash.
static bool may_be_anywhere(const struct endpoint_history *h, const struct merged_owner *m)
{
	return !merged_owner_is_placed(m) ||
	       (m->buckets.n > 0 && m->buckets.is_by_client != endpoint_history_present(h)->is_by_client);
}

static bool has_owner_anywhere(const struct endpoint_history *h)
{
	for (uint32_t i = 0; i < h->n_merged; i++)
		if (may_be_anywhere(h, &h->merged[i]))
			return true;
	return false;
}

// The oldest generation that a quick fold takes.
static uint32_t find_first_of_quick(const struct vip_history *vip, const struct endpoint_history *h)
{
	const bool is_searched = has_owner_anywhere(h);
	uint64_t n_buckets = 0;
	for (uint32_t n = 1; n <= h->n_generations; n++) {
		const uint32_t size = maglev_table_size(h->generations[h->n_generations - n].n_members);
		n_buckets = size > n_buckets ? size : n_buckets;
		if ((n > 1 && n * n_buckets * vip->n_endpoints > FOLD_QUICK_BUCKETS) ||
		    (is_searched && n > FOLD_MERGED_GENERATIONS))
			return h->n_generations - n + 1;
	}
	return 0;
}

// Returns the number of generations that had ended by this time. A set of members that recurs has a new time.
static uint32_t count_ended(const struct endpoint_history *h, uint64_t by_ms)
{
	uint32_t n = 0;
	while (n + 1 < h->n_generations && h->generations[n + 1].since_ms <= by_ms)
		n++;
	return n;
}

uint64_t endpoint_history_fingerprint(const struct vip_history *vip, const struct endpoint_history *h)
{
	enum { MERGED, GONE, SILENT };
	uint64_t f = find_first_of_quick(vip, h);
	for (uint32_t i = 0; i < h->n_generations; i++) {
		const struct generation *g = &h->generations[i];
		f = hash_mix64(f ^ generation_fingerprint(g)) + g->is_by_client + 2ull * g->has_candidates;
	}
	for (uint32_t i = 0; i < h->n_merged; i++) {
		const struct bucket_set *s = &h->merged[i].buckets;
		f = add_addr(f, &h->merged[i].dip, MERGED);
		if (s->n_buckets != 0)
			f = hash_mix64(f ^ count_ended(h, s->as_of_ms)) + 2ull * s->n_buckets + s->is_by_client;
		if (s->n > 0)
			f = hash_bytes(s->items, s->n * sizeof *s->items, f);
	}
	struct history_walk w = { 0 };
	for (const struct ip_addr *dip;
	     vip->n_gone + vip->n_silent > 0 && (dip = endpoint_history_next_dip(h, &w)) != NULL;) {
		if (vip_history_is_gone(vip, dip))
			f = add_addr(f, dip, GONE);
		else if (vip_history_is_silent(vip, dip))
			f = add_addr(f, dip, SILENT);
	}
	return f;
}

// ---- folding ----

struct generation_table {
	uint64_t fingerprint;
	uint32_t n_refs;
	uint32_t n_members;
	uint16_t slots[];
};

static void table_unref(struct generation_table *t)
{
	if (t != NULL && --t->n_refs == 0)
		memory_free(t);
}

// With a reference; NULL: `before` has none for this generation.
static struct generation_table *share_table(const struct owner_history *before, const struct generation *g)
{
	const uint64_t fingerprint = generation_fingerprint(g);
	for (uint32_t i = 0; before != NULL && i < before->n_tables; i++) {
		struct generation_table *t = before->tables[i];
		if (t->fingerprint == fingerprint && t->n_members == g->n_members) {
			t->n_refs++;
			return t;
		}
	}
	return NULL;
}

// NULL when memory is short.
static struct generation_table *table_create(const struct generation *g)
{
	const uint32_t n_slots = maglev_table_size(g->n_members);
	struct generation_table *t = memory_array(1, sizeof *t + n_slots * sizeof *t->slots);
	if (t == NULL || maglev_build(g->members, g->n_members, t->slots, n_slots) != 0) {
		memory_free(t);
		return NULL;
	}
	*t = (struct generation_table){ .fingerprint = generation_fingerprint(g), .n_refs = 1, .n_members = g->n_members };
	return t;
}

struct fold {
	const struct vip_history *vip;
	const struct endpoint_history *h;
	const struct owner_history *before;
	struct owner_history *o; // of the latest run
	uint32_t oldest; // generation that is folded
	uint32_t n_optional; // so many of the oldest generations are left out once the buckets are crowded
	uint32_t n_crowded; // buckets that have more owners
	uint16_t *index; // of a generation's member: into dips; OWNER_NONE: it is left out
};

// Which owners count: those that are gone only in the present generation, where nobody else can answer.
static uint16_t index_of(const struct fold *f, const struct ip_addr *dip, bool is_present)
{
	if (!is_present && vip_history_is_gone(f->vip, dip))
		return OWNER_NONE;
	bool is_found;
	return (uint16_t)sorted_find(dip, f->o->dips, f->o->n_dips, sizeof *dip, ip_addr_compare_items, &is_found);
}

static uint16_t index_of_member(const struct fold *f, uint32_t generation_idx, const struct ip_addr *dip)
{
	if (endpoint_history_replaces(f->h, generation_idx, dip))
		return OWNER_NONE;
	return index_of(f, dip, generation_idx + 1 == f->h->n_generations);
}

// Compares four owners at a time: the subtraction borrows where two are equal.
static inline bool lists_owner(const uint16_t owners[OWNERS_MAX], uint16_t owner)
{
	_Static_assert(OWNERS_MAX >= 4 && OWNERS_MAX <= 8, "two words cover them");
	const uint64_t ones = 0x0001000100010001;
	const uint64_t first = load64(owners) ^ owner * ones;
	const uint64_t last = load64(owners + OWNERS_MAX - 4) ^ owner * ones;
	return ((((first - ones) & ~first) | ((last - ones) & ~last)) & ones << 15) != 0;
}

// Generations come from the latest to the oldest, so an owner that is new to a bucket becomes its last.
static inline void append_owner(struct fold *f, struct owner_history *run, uint32_t bucket, uint16_t owner)
{
	uint16_t *owners = run->owners[bucket];
	if (lists_owner(owners, owner) || owner == OWNER_NONE)
		return;
	if (owners[OWNERS_MAX - 1] != OWNER_NONE) {
		f->n_crowded += !run->has_more[bucket];
		run->has_more[bucket] = f->o->is_unlisted[owner] = true;
		return;
	}
	while (*owners != OWNER_NONE)
		owners++;
	*owners = owner;
}

static void append_owners(struct fold *f, struct owner_history *run, const uint16_t *slots, uint32_t n_slots)
{
	const uint32_t n_buckets = run->n_buckets;
	const uint32_t shift = (uint32_t)__builtin_ctz(n_buckets / n_slots);
	for (uint32_t b = 0; b < n_buckets; b++)
		append_owner(f, run, b, f->index[slots[b >> shift]]);
}

static int append_candidates(struct fold *f, struct owner_history *run, const struct generation_table *t)
{
	const uint32_t n_slots = maglev_table_size(t->n_members);
	uint16_t *candidates = memory_array(n_slots, sizeof *candidates);
	if (candidates == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t slot = 0; slot < n_slots; slot++)
		candidates[slot] = maglev_candidate(t->slots, n_slots, t->n_members, slot);
	append_owners(f, run, candidates, n_slots);
	memory_free(candidates);
	return 0;
}

static int fold_generation(struct fold *f, struct owner_history *run, uint32_t generation_idx)
{
	const struct generation *g = &f->h->generations[generation_idx];
	struct generation_table *t = share_table(f->before, g);
	if (t == NULL)
		t = table_create(g);
	if (t == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < g->n_members; i++) {
		f->index[i] = index_of_member(f, generation_idx, &g->members[i].dip);
		if (run != f->o && f->index[i] != OWNER_NONE) // later runs may fill the list of a flow
			f->o->is_unlisted[f->index[i]] = true;
	}
	append_owners(f, run, t->slots, maglev_table_size(g->n_members));
	const int code = g->has_candidates ? append_candidates(f, run, t) : 0;
	if (f->o->tables != NULL)
		f->o->tables[f->o->n_tables++] = t;
	else
		table_unref(t);
	return code;
}

// The generations from `first` on that are before `end`. They have one hash.
static int fold_run(struct fold *f, struct owner_history *run, uint32_t first, uint32_t end)
{
	const struct generation *generations = f->h->generations;
	uint32_t n_members = 0;
	for (uint32_t g = first; g < end; g++)
		if (generations[g].n_members > n_members)
			n_members = generations[g].n_members;
	run->is_by_client = generations[first].is_by_client;
	run->n_buckets = maglev_table_size(n_members);
	run->owners = memory_array(run->n_buckets, sizeof *run->owners);
	run->has_more = memory_array(run->n_buckets, sizeof *run->has_more);
	if (run->owners == NULL || run->has_more == NULL)
		return ERR_NO_MEMORY;
	memset(run->owners, 0xff, run->n_buckets * sizeof *run->owners);
	int code = 0;
	for (uint32_t g = end; code == 0 && g > first && g > f->oldest; g--) {
		code = fold_generation(f, run, g - 1);
		if (g - 1 <= f->n_optional && f->n_crowded > run->n_buckets / FOLD_CROWDED_PART)
			f->oldest = g - 1;
	}
	return code;
}

static int fold_runs(struct fold *f)
{
	const struct generation *generations = f->h->generations;
	uint32_t end = f->h->n_generations;
	for (struct owner_history *run = f->o; run != NULL; run = run->earlier) {
		uint32_t first = end - 1;
		while (first > f->oldest && generations[first - 1].is_by_client == generations[first].is_by_client)
			first--;
		const int code = fold_run(f, run, first, end);
		if (code != 0 || first <= f->oldest)
			return code;
		end = first;
		run->earlier = memory_array(1, sizeof *run->earlier);
	}
	return ERR_NO_MEMORY;
}

static void note_anywhere(struct fold *f, uint16_t owner)
{
	if (owner != OWNER_NONE)
		f->o->all_have_more = f->o->is_unlisted[owner] = true;
}

// The set's table may be smaller or larger than the folded one. A bucket is a range of hashes in either.
static void append_placed(struct fold *f, const struct bucket_set *s, uint16_t owner)
{
	const uint64_t n_buckets = f->o->n_buckets;
	for (uint32_t i = 0; i < s->n; i++)
		for (uint64_t b = s->items[i] * n_buckets / s->n_buckets; b * s->n_buckets < (s->items[i] + 1) * n_buckets; b++)
			append_owner(f, f->o, (uint32_t)b, owner);
}

// Adds the members of the generations before the oldest that is folded, and the merged owners.
static void fold_rest(struct fold *f)
{
	const struct endpoint_history *h = f->h;
	for (uint32_t g = 0; g < f->oldest; g++)
		for (uint32_t i = 0; i < h->generations[g].n_members; i++)
			note_anywhere(f, index_of_member(f, g, &h->generations[g].members[i].dip));
	for (uint32_t i = 0; i < h->n_merged; i++) {
		const uint16_t owner = index_of(f, &h->merged[i].dip, false);
		if (may_be_anywhere(h, &h->merged[i]))
			note_anywhere(f, owner);
		else
			append_placed(f, &h->merged[i].buckets, owner);
	}
}

int owner_history_fold(const struct vip_history *vip, const struct endpoint_history *h,
                       const struct fold_options *options, struct owner_history *ret_history)
{
	struct owner_history o = { .has_candidates = endpoint_history_present(h)->has_candidates };
	if (endpoint_history_list_dips(h, &o.dips, &o.n_dips) != 0)
		return ERR_NO_MEMORY;
	const uint32_t quick = find_first_of_quick(vip, h);
	struct fold f = { .vip = vip, .h = h, .before = options->before, .o = &o };
	const bool is_searched = has_owner_anywhere(h);
	if (options->depth == FOLD_ALL_OR_PRESENT && (quick > 0 || is_searched))
		f.oldest = h->n_generations - 1;
	else if (is_searched)
		f.oldest = quick;
	else if (options->depth == FOLD_UNTIL_CROWDED)
		f.n_optional = quick;
	f.index = memory_array(o.n_dips, sizeof *f.index);
	o.is_unlisted = memory_array(o.n_dips, sizeof *o.is_unlisted);
	o.tables = options->keeps_tables ? memory_array(h->n_generations, sizeof *o.tables) : NULL;
	const bool has_memory = f.index != NULL && o.is_unlisted != NULL && (o.tables != NULL || !options->keeps_tables);
	const int code = has_memory ? fold_runs(&f) : ERR_NO_MEMORY;
	memory_free(f.index);
	if (code != 0) {
		owner_history_fini(&o);
		return code;
	}
	fold_rest(&f);
	for (uint32_t g = 0; o.tables != NULL && f.n_optional > 0 && g < f.oldest; g++) { // the next fold may go further
		o.tables[o.n_tables] = share_table(f.before, &h->generations[g]);
		o.n_tables += o.tables[o.n_tables] != NULL;
	}
	*ret_history = o;
	return 0;
}

int owner_history_build(const struct vip_history *vip, const struct endpoint_history *h,
                        struct owner_history *ret_history)
{
	return owner_history_fold(vip, h, &(struct fold_options){ 0 }, ret_history);
}

void owner_history_fini(struct owner_history *h)
{
	while (h->earlier != NULL) {
		struct owner_history *next = h->earlier;
		h->earlier = next->earlier;
		memory_free(next->owners);
		memory_free(next->has_more);
		memory_free(next);
	}
	for (uint32_t i = 0; i < h->n_tables; i++)
		table_unref(h->tables[i]);
	memory_free(h->tables);
	memory_free(h->dips);
	memory_free(h->owners);
	memory_free(h->has_more);
	memory_free(h->is_unlisted);
	*h = (struct owner_history){ 0 };
}

bool owner_history_gather(const struct owner_history *h, uint64_t flow_hash, uint64_t client_hash,
                          uint16_t ret_owners[OWNERS_MAX])
{
	uint32_t n = 0;
	bool has_more = false;
	memset(ret_owners, 0xff, OWNERS_MAX * sizeof *ret_owners);
	for (; h != NULL; h = h->earlier) {
		const uint64_t hash = h->is_by_client ? client_hash : flow_hash;
		const uint16_t *owners = owner_history_of(h, hash);
		has_more = has_more || owner_history_has_more(h, hash);
		for (uint32_t i = 0; i < OWNERS_MAX && owners[i] != OWNER_NONE; i++) {
			if (lists_owner(ret_owners, owners[i]))
				continue;
			if (n == OWNERS_MAX)
				return true;
			ret_owners[n++] = owners[i];
		}
	}
	return has_more;
}
