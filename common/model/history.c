#include "common/model/history.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/model/vip.h"

// ---- life ----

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
	}
	memory_free(h->endpoints);
	memory_free(h->gone);
	memory_free(h->silent);
	memory_free(h->keepers);
	memory_free(h);
}

static int clone_endpoint(const struct endpoint_history *from, struct endpoint_history *to)
{
	*to = *from;
	to->n_generations = 0;
	to->generations = memory_array(from->n_generations, sizeof *to->generations);
	to->starts = memory_copy(from->starts, from->n_starts * sizeof *to->starts);
	if (to->generations == NULL || to->starts == NULL)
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
	copy->weight = h->weight;
	int code = copy->endpoints == NULL || copy->gone == NULL || copy->silent == NULL || copy->keepers == NULL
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
	if (a->n_members != b->n_members || a->is_by_client != b->is_by_client)
		return false;
	for (uint32_t i = 0; i < a->n_members; i++)
		if (!ip_addr_equal(&a->members[i].dip, &b->members[i].dip) || a->members[i].weight != b->members[i].weight)
			return false;
	return true;
}

static bool endpoint_equal(const struct endpoint_history *a, const struct endpoint_history *b)
{
	if (a->port != b->port || a->protocol != b->protocol || a->n_generations != b->n_generations ||
	    a->is_refusing != b->is_refusing || a->n_starts != b->n_starts)
		return false;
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

bool vip_history_equal(const struct vip_history *a, const struct vip_history *b)
{
	if (!ip_addr_equal(&a->vip, &b->vip) || a->n_endpoints != b->n_endpoints)
		return false;
	for (uint32_t i = 0; i < a->n_endpoints; i++)
		if (!endpoint_equal(&a->endpoints[i], &b->endpoints[i]))
			return false;
	return addrs_equal(a->gone, a->n_gone, b->gone, b->n_gone) &&
	       addrs_equal(a->silent, a->n_silent, b->silent, b->n_silent) &&
	       addrs_equal(a->keepers, a->n_keepers, b->keepers, b->n_keepers) && a->weight == b->weight;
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

static int compare_member(const void *dip, const void *member)
{
	return ip_addr_compare(dip, &((const struct maglev_member *)member)->dip);
}

bool generation_has_dip(const struct generation *g, const struct ip_addr *dip)
{
	return bsearch(dip, g->members, g->n_members, sizeof *g->members, compare_member) != NULL;
}

bool vip_history_has_dip(const struct vip_history *h, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < h->n_endpoints; i++)
		for (uint32_t g = 0; g < h->endpoints[i].n_generations; g++)
			if (generation_has_dip(&h->endpoints[i].generations[g], dip))
				return true;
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

// ---- folding ----

static int collect_dips(const struct endpoint_history *h, struct owner_history *o)
{
	size_t n = 0;
	for (uint32_t g = 0; g < h->n_generations; g++)
		n += h->generations[g].n_members;
	o->dips = memory_array(n, sizeof *o->dips);
	if (o->dips == NULL)
		return ERR_NO_MEMORY;
	n = 0;
	for (uint32_t g = 0; g < h->n_generations; g++)
		for (uint32_t i = 0; i < h->generations[g].n_members; i++)
			o->dips[n++] = h->generations[g].members[i].dip;
	qsort(o->dips, n, sizeof *o->dips, ip_addr_compare_items);
	for (size_t i = 0; i < n; i++)
		if (o->n_dips == 0 || !ip_addr_equal(&o->dips[o->n_dips - 1], &o->dips[i]))
			o->dips[o->n_dips++] = o->dips[i];
	return 0;
}

static uint16_t dip_index(const struct owner_history *o, const struct ip_addr *dip)
{
	const struct ip_addr *found = bsearch(dip, o->dips, o->n_dips, sizeof *o->dips, ip_addr_compare_items);
	return (uint16_t)(found - o->dips);
}

// The owner becomes the first; the others keep their order, and the last goes when there is no room.
static void push_owner(uint16_t owners[OWNERS_MAX], uint16_t owner)
{
	uint32_t at = 0;
	while (at < OWNERS_MAX - 1 && owners[at] != owner && owners[at] != OWNER_NONE)
		at++;
	for (; at > 0; at--)
		owners[at] = owners[at - 1];
	owners[0] = owner;
}

struct fold {
	struct owner_history *o;
	bool *gone; // of dips
	uint16_t *slots; // of one generation's table
	uint16_t *index; // of a generation's member: into dips; OWNER_NONE: it is left out
};

// Which owners count: those that are gone only in the present generation, where nobody else can answer.
static void index_members(struct fold *f, const struct generation *g, bool is_present)
{
	for (uint32_t i = 0; i < g->n_members; i++) {
		uint16_t dip = dip_index(f->o, &g->members[i].dip);
		f->index[i] = f->gone[dip] && !is_present ? OWNER_NONE : dip;
	}
}

static int fold_generation(struct fold *f, const struct generation *g, bool is_present)
{
	uint32_t n_slots = maglev_table_size(g->n_members);
	uint32_t shift = (uint32_t)__builtin_ctz(f->o->n_buckets / n_slots);
	int code = maglev_build(g->members, g->n_members, f->slots, n_slots);
	if (code != 0)
		return code;
	index_members(f, g, is_present);
	for (uint32_t b = 0; b < f->o->n_buckets; b++) {
		uint16_t owner = f->index[f->slots[b >> shift]];
		if (owner != OWNER_NONE)
			push_owner(f->o->owners[b], owner);
	}
	return 0;
}

// Those from `first` on that are before `end`.
static int fold_run(const struct endpoint_history *h, uint32_t first, uint32_t end, struct fold *f)
{
	int code = 0;
	memset(f->o->owners, 0xff, f->o->n_buckets * sizeof *f->o->owners);
	for (uint32_t g = first; code == 0 && g < end; g++)
		code = fold_generation(f, &h->generations[g], g + 1 == h->n_generations);
	return code;
}

static void find_gone(const struct vip_history *vip, struct fold *f)
{
	for (uint32_t i = 0; i < f->o->n_dips; i++)
		f->gone[i] = vip_history_is_gone(vip, &f->o->dips[i]);
}

static uint32_t find_first_of_run(const struct endpoint_history *h, uint32_t end)
{
	uint32_t first = end - 1;
	while (first > 0 && h->generations[first - 1].is_by_client == h->generations[end - 1].is_by_client)
		first--;
	return first;
}

// Of the last run before `end`. Returns where it begins in *ret_first.
static int build_run(const struct vip_history *vip, const struct endpoint_history *h, uint32_t end,
                     struct owner_history *o, uint32_t *ret_first)
{
	const uint32_t first = find_first_of_run(h, end);
	uint32_t n_members = 0;
	for (uint32_t g = first; g < end; g++)
		if (h->generations[g].n_members > n_members)
			n_members = h->generations[g].n_members;
	*ret_first = first;
	o->is_by_client = h->generations[first].is_by_client;
	o->n_buckets = maglev_table_size(n_members);
	o->owners = memory_array(o->n_buckets, sizeof *o->owners);
	struct fold f = { .o = o,
		              .gone = memory_array(o->n_dips, sizeof *f.gone),
		              .slots = memory_array(o->n_buckets, sizeof *f.slots),
		              .index = memory_array(n_members, sizeof *f.index) };
	int code = o->owners == NULL || f.gone == NULL || f.slots == NULL || f.index == NULL ? ERR_NO_MEMORY : 0;
	if (code == 0) {
		find_gone(vip, &f);
		code = fold_run(h, first, end, &f);
	}
	memory_free(f.gone);
	memory_free(f.slots);
	memory_free(f.index);
	return code;
}

static int build_owners(const struct vip_history *vip, const struct endpoint_history *h, struct owner_history *o)
{
	uint32_t end;
	int code = build_run(vip, h, h->n_generations, o, &end);
	for (struct owner_history *last = o; code == 0 && end > 0; last = last->earlier) {
		last->earlier = memory_array(1, sizeof *last->earlier);
		if (last->earlier == NULL)
			return ERR_NO_MEMORY;
		last->earlier->n_dips = o->n_dips;
		last->earlier->dips = o->dips;
		code = build_run(vip, h, end, last->earlier, &end);
		last->earlier->n_dips = 0;
		last->earlier->dips = NULL;
	}
	return code;
}

int owner_history_build(const struct vip_history *vip, const struct endpoint_history *h,
                        struct owner_history *ret_history)
{
	struct owner_history o = { 0 };
	int code = collect_dips(h, &o);
	if (code == 0)
		code = build_owners(vip, h, &o);
	if (code != 0) {
		owner_history_fini(&o);
		return code;
	}
	*ret_history = o;
	return 0;
}

void owner_history_fini(struct owner_history *h)
{
	while (h->earlier != NULL) {
		struct owner_history *next = h->earlier;
		h->earlier = next->earlier;
		memory_free(next->owners);
		memory_free(next);
	}
	memory_free(h->dips);
	memory_free(h->owners);
	*h = (struct owner_history){ 0 };
}

void owner_history_gather(const struct owner_history *h, uint64_t flow_hash, uint64_t client_hash,
                          uint16_t ret_owners[OWNERS_MAX])
{
	uint32_t n = 0;
	for (; h != NULL; h = h->earlier) {
		const uint16_t *owners = owner_history_of(h, h->is_by_client ? client_hash : flow_hash);
		for (uint32_t i = 0; i < OWNERS_MAX && owners[i] != OWNER_NONE && n < OWNERS_MAX; i++) {
			uint32_t at = 0;
			while (at < n && ret_owners[at] != owners[i])
				at++;
			ret_owners[at] = owners[i];
			n += at == n;
		}
	}
	while (n < OWNERS_MAX)
		ret_owners[n++] = OWNER_NONE;
}
