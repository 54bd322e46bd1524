#include "hostagent/core/config/owners.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "hostagent/core/config/owner_search.h"

// ---- Which history it is made from ----

static uint64_t add_addr(uint64_t h, const struct ip_addr *addr)
{
	return hash_bytes(addr, sizeof *addr, h);
}

uint64_t owners_fingerprint(const struct vip_history *vip, const struct endpoint_history *h)
{
	uint64_t f = endpoint_history_fingerprint(vip, h);
	for (uint32_t i = 0; endpoint_history_present(h)->is_by_client && i < vip->n_keepers; i++)
		f = add_addr(hash_mix64(~f), &vip->keepers[i]);
	return f;
}

// ---- Life ----

static int compare_dips(const void *a, const void *b)
{
	struct addr_ref x = ((const struct owner_dip *)a)->dip;
	struct addr_ref y = ((const struct owner_dip *)b)->dip;
	return x.value < y.value ? -1 : x.value > y.value;
}

// Where the present generation has the DIP; both lists are sorted.
static bool is_in(const struct generation *present, const struct ip_addr *dip, uint32_t *at)
{
	while (*at < present->n_members && ip_addr_compare(&present->members[*at].dip, dip) < 0)
		++*at;
	return *at < present->n_members && ip_addr_equal(&present->members[*at].dip, dip);
}

static int fill_dips(struct endpoint_owners *o, struct addr_handles *handles, const struct vip_history *vip,
                     const struct generation *present)
{
	uint32_t at = 0;
	for (uint32_t i = 0; i < o->n_dips; i++) {
		const struct ip_addr *dip = &o->history.dips[i];
		o->dips[i] = addr_handles_give(handles, dip->bytes);
		o->words[i] = owners_word(dip->bytes);
		o->is_silent[i] = vip_history_is_silent(vip, dip);
		o->is_gone[i] = vip_history_is_gone(vip, dip);
		o->n_silent += o->is_silent[i];
		const bool is_present = is_in(present, dip, &at);
		o->by_dip[i] = (struct owner_dip){ .dip = o->dips[i],
			                               .is_present = is_present,
			                               .is_keeper = vip_history_is_keeper(vip, dip),
			                               .is_reachable = !o->is_silent[i] && !o->is_gone[i],
			                               .weight = is_present ? present->members[at].weight : 0 };
		if (addr_ref_is_none(o->dips[i]))
			return ERR_NO_MEMORY;
	}
	qsort(o->by_dip, o->n_dips, sizeof *o->by_dip, compare_dips);
	return 0;
}

struct keyed_dip {
	uint64_t key;
	struct addr_ref dip;
};

static int compare_keys(const void *a, const void *b)
{
	const uint64_t x = ((const struct keyed_dip *)a)->key;
	const uint64_t y = ((const struct keyed_dip *)b)->key;
	return x < y ? -1 : x > y;
}

static int fill_unlisted(struct endpoint_owners *o)
{
	struct keyed_dip *sorted = memory_array(o->n_dips, sizeof *sorted);
	if (sorted == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < o->n_dips; i++) {
		const struct ip_addr *dip = &o->history.dips[i];
		if (!o->history.is_unlisted[i])
			continue;
		const uint64_t key = ip_addr_is_v4(dip) ? be32_to(ip_addr_to_v4(dip)) : search_key6(dip->bytes);
		if (o->is_silent[i])
			o->has_silent_unlisted = true;
		else
			sorted[o->n_unlisted++] = (struct keyed_dip){ key, o->dips[i] };
	}
	qsort(sorted, o->n_unlisted, sizeof *sorted, compare_keys);
	o->is_plain = o->n_silent + o->n_unlisted == 0;
	o->unlisted_keys = memory_array(o->n_unlisted, sizeof *o->unlisted_keys);
	o->unlisted = memory_array(o->n_unlisted, sizeof *o->unlisted);
	const bool has_memory = o->unlisted_keys != NULL && o->unlisted != NULL;
	for (uint32_t i = 0; has_memory && i < o->n_unlisted; i++) {
		o->unlisted_keys[i] = sorted[i].key;
		o->unlisted[i] = sorted[i].dip;
	}
	memory_free(sorted);
	return has_memory ? 0 : ERR_NO_MEMORY;
}

// An owner may pass a connection to any member of a generation with candidates, so a search must ask all of them.
static void unlist_candidates(struct endpoint_owners *o, const struct endpoint_history *h)
{
	for (const struct generation *g = h->generations; g < h->generations + h->n_generations; g++) {
		uint32_t at = 0;
		for (uint32_t i = 0; g->has_candidates && g->n_members > 2 && i < o->n_dips; i++)
			if (is_in(g, &o->history.dips[i], &at) && !o->is_gone[i])
				o->history.all_have_more = o->history.is_unlisted[i] = true;
	}
}

static void fill_joined(struct endpoint_owners *o, const struct endpoint_owners *before)
{
	for (uint32_t i = 0; i < o->n_dips && o->n_joined < OWNERS_JOINED_MAX; i++)
		if (o->by_dip[i].is_present && !owners_is_present(before, o->by_dip[i].dip))
			o->joined[o->n_joined++] = o->by_dip[i].dip;
	for (uint32_t i = 0; i < before->n_joined && o->n_joined < OWNERS_JOINED_MAX; i++)
		if (owners_is_present(o, before->joined[i]))
			o->joined[o->n_joined++] = before->joined[i];
}

static int fill(struct endpoint_owners *o, struct addr_handles *handles, const struct vip_history *vip,
                const struct endpoint_history *h)
{
	o->n_dips = o->history.n_dips;
	o->dips = memory_array(o->n_dips, sizeof *o->dips);
	o->words = memory_array(o->n_dips, sizeof *o->words);
	o->by_dip = memory_array(o->n_dips, sizeof *o->by_dip);
	o->is_silent = memory_array(2 * (size_t)o->n_dips, sizeof *o->is_silent);
	if (o->dips == NULL || o->words == NULL || o->by_dip == NULL || o->is_silent == NULL)
		return ERR_NO_MEMORY;
	o->is_gone = o->is_silent + o->n_dips;
	int code = fill_dips(o, handles, vip, endpoint_history_present(h));
	unlist_candidates(o, h);
	if (code == 0)
		code = fill_unlisted(o);
	memory_free(o->history.dips);
	o->history.dips = NULL;
	return code;
}

int owners_create(struct addr_handles *handles, const struct vip_history *vip, const struct endpoint_history *h,
                  struct endpoint_owners **ret_owners)
{
	return owners_create_next(handles, vip, h, NULL, ret_owners);
}

int owners_create_next(struct addr_handles *handles, const struct vip_history *vip, const struct endpoint_history *h,
                       const struct endpoint_owners *before, struct endpoint_owners **ret_owners)
{
	// SYNs search in all buckets only where the managers expect it, and have chosen the keepers for it.
	const enum fold_depth depth = endpoint_history_present(h)->is_by_client ? FOLD_ALL : FOLD_UNTIL_CROWDED;
	const struct fold_options options = { .depth = depth,
		                                  .keeps_tables = h->n_generations > 1 || h->n_merged > 0,
		                                  .before = before != NULL ? &before->history : NULL };
	struct endpoint_owners *o = memory_array(1, sizeof *o);
	if (o == NULL)
		return ERR_NO_MEMORY;
	o->n_refs = 1;
	o->vip_port = be16_from(h->port);
	o->protocol = h->protocol;
	o->fingerprint = owners_fingerprint(vip, h);
	o->vip = addr_handles_give(handles, vip->vip.bytes);
	int code = addr_ref_is_none(o->vip) ? ERR_NO_MEMORY : owner_history_fold(vip, h, &options, &o->history);
	if (code == 0)
		code = fill(o, handles, vip, h);
	if (code == 0 && before != NULL && o->history.has_candidates)
		fill_joined(o, before);
	if (code == 0)
		*ret_owners = o;
	else
		owners_unref(o);
	return code;
}

struct endpoint_owners *owners_ref(struct endpoint_owners *o)
{
	o->n_refs++;
	return o;
}

void owners_unref(struct endpoint_owners *o)
{
	if (o == NULL || --o->n_refs > 0)
		return;
	owner_history_fini(&o->history);
	memory_free(o->dips);
	memory_free(o->words);
	memory_free(o->by_dip);
	memory_free(o->is_silent);
	memory_free(o->unlisted_keys);
	memory_free(o->unlisted);
	memory_free(o);
}

// ---- Asking ----

static inline void add_owner(const struct endpoint_owners *o, uint16_t owner, struct bucket_owners *b)
{
	b->dips[b->n] = o->dips[owner];
	if (__builtin_expect(addr_ref_is_ip6(o->vip), 0))
		b->words[b->n] = o->words[owner];
	b->n++;
}

// The present owner and earlier ones that are not silent, then the others.
static struct bucket_owners name_by_silence(const struct endpoint_owners *o, const uint16_t *owners, bool has_more)
{
	struct bucket_owners b = { 0 };
	for (uint32_t i = 0; i < OWNERS_MAX && owners[i] != OWNER_NONE; i++)
		if (i == 0 || !o->is_silent[owners[i]])
			add_owner(o, owners[i], &b);
	const uint32_t n_first = b.n;
	for (uint32_t i = 1; i < OWNERS_MAX && owners[i] != OWNER_NONE; i++)
		if (o->is_silent[owners[i]])
			add_owner(o, owners[i], &b);
	if (has_more) {
		b.more = b.n > n_first || o->has_silent_unlisted ? MORE_AND_SILENT : MORE_TO_SEARCH;
		b.n = n_first;
	}
	b.n_silent = (uint16_t)(b.n - n_first);
	return b;
}

struct bucket_owners owners_of(const struct endpoint_owners *o, uint64_t flow_hash)
{
	const uint16_t *owners = owner_history_of(&o->history, flow_hash);
	if (__builtin_expect(!o->is_plain, 0))
		return name_by_silence(o, owners, owner_history_has_more(&o->history, flow_hash));
	struct bucket_owners b;
	b.n = b.n_silent = b.more = 0;
	while (b.n < OWNERS_MAX && owners[b.n] != OWNER_NONE)
		add_owner(o, owners[b.n], &b);
	return b;
}

struct bucket_owners owners_of_client(const struct endpoint_owners *o, uint64_t flow_hash, uint64_t client_hash)
{
	uint16_t owners[OWNERS_MAX];
	const bool has_more = owner_history_gather(&o->history, flow_hash, client_hash, owners);
	return name_by_silence(o, owners, has_more);
}

static inline const struct owner_dip *find_dip(const struct endpoint_owners *o, struct addr_ref dip)
{
	uint32_t low = 0;
	uint32_t high = o->n_dips;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (o->by_dip[middle].dip.value < dip.value)
			low = middle + 1;
		else
			high = middle;
	}
	return low < o->n_dips && addr_ref_equal(o->by_dip[low].dip, dip) ? &o->by_dip[low] : NULL;
}

struct bucket_pair owners_pair(const struct endpoint_owners *o, uint64_t flow_hash)
{
	const uint16_t *owners = owner_history_of(&o->history, flow_hash);
	struct bucket_pair pair = { .owner = o->dips[owners[0]], .owner_idx = owners[0] };
	if (o->history.has_candidates && !o->is_silent[owners[1]] && !o->is_gone[owners[1]])
		pair.candidate = o->dips[owners[1]];
	return pair;
}

uint32_t owners_weight(const struct endpoint_owners *o, struct addr_ref dip)
{
	const struct owner_dip *d = find_dip(o, dip);
	return d != NULL ? d->weight : 0;
}

bool owners_has_dip(const struct endpoint_owners *o, struct addr_ref dip)
{
	return find_dip(o, dip) != nullptr;
}

bool owners_is_present(const struct endpoint_owners *o, struct addr_ref dip)
{
	const struct owner_dip *d = find_dip(o, dip);
	return d != NULL && d->is_present;
}

bool owners_is_reachable(const struct endpoint_owners *o, struct addr_ref dip)
{
	const struct owner_dip *d = find_dip(o, dip);
	return d != NULL && d->is_reachable;
}

bool owners_is_keeper(const struct endpoint_owners *o, struct addr_ref dip)
{
	const struct owner_dip *d = find_dip(o, dip);
	return d != NULL && d->is_keeper;
}
