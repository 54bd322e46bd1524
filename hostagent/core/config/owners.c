#include "hostagent/core/config/owners.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"

// ---- Which history it is made from ----

static uint64_t add_addr(uint64_t h, const struct ip_addr *addr)
{
	return hash_bytes(addr, sizeof *addr, h);
}

uint64_t owners_fingerprint(const struct vip_history *vip, const struct endpoint_history *h)
{
	uint64_t f = add_addr(h->port | (uint64_t)h->protocol << 16, &vip->vip);
	for (uint32_t g = 0; g < h->n_generations; g++) {
		const struct generation *generation = &h->generations[g];
		f = hash_mix64(f ^ generation->n_members ^ (uint64_t)generation->is_by_client << 32);
		for (uint32_t i = 0; i < generation->n_members; i++)
			f = hash_mix64(add_addr(f, &generation->members[i].dip) ^ generation->members[i].weight);
	}
	for (uint32_t i = 0; i < vip->n_gone; i++)
		f = add_addr(f, &vip->gone[i]);
	for (uint32_t i = 0; i < vip->n_silent; i++)
		f = add_addr(hash_mix64(f), &vip->silent[i]); // another one than if it were gone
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
		o->n_silent += o->is_silent[i];
		o->by_dip[i] = (struct owner_dip){ .dip = o->dips[i],
			                               .is_present = is_in(present, dip, &at),
			                               .is_keeper = vip_history_is_keeper(vip, dip) };
		if (addr_ref_is_none(o->dips[i]))
			return ERR_NO_MEMORY;
	}
	qsort(o->by_dip, o->n_dips, sizeof *o->by_dip, compare_dips);
	return 0;
}

static int fill(struct endpoint_owners *o, struct addr_handles *handles, const struct vip_history *vip,
                const struct endpoint_history *h)
{
	o->n_dips = o->history.n_dips;
	o->dips = memory_array(o->n_dips, sizeof *o->dips);
	o->words = memory_array(o->n_dips, sizeof *o->words);
	o->by_dip = memory_array(o->n_dips, sizeof *o->by_dip);
	o->is_silent = memory_array(o->n_dips, sizeof *o->is_silent);
	if (o->dips == NULL || o->words == NULL || o->by_dip == NULL || o->is_silent == NULL)
		return ERR_NO_MEMORY;
	int code = fill_dips(o, handles, vip, endpoint_history_present(h));
	memory_free(o->history.dips);
	o->history.dips = NULL;
	return code;
}

int owners_create(struct addr_handles *handles, const struct vip_history *vip, const struct endpoint_history *h,
                  struct endpoint_owners **ret_owners)
{
	struct endpoint_owners *o = memory_array(1, sizeof *o);
	if (o == NULL)
		return ERR_NO_MEMORY;
	o->n_refs = 1;
	o->vip_port = be16_from(h->port);
	o->protocol = h->protocol;
	o->fingerprint = owners_fingerprint(vip, h);
	o->vip = addr_handles_give(handles, vip->vip.bytes);
	int code = addr_ref_is_none(o->vip) ? ERR_NO_MEMORY : owner_history_build(vip, h, &o->history);
	if (code == 0)
		code = fill(o, handles, vip, h);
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
static struct bucket_owners name_by_silence(const struct endpoint_owners *o, const uint16_t *owners)
{
	struct bucket_owners b = { 0 };
	for (uint32_t i = 0; i < OWNERS_MAX && owners[i] != OWNER_NONE; i++)
		if (i == 0 || !o->is_silent[owners[i]])
			add_owner(o, owners[i], &b);
	const uint32_t n_first = b.n;
	for (uint32_t i = 1; i < OWNERS_MAX && owners[i] != OWNER_NONE; i++)
		if (o->is_silent[owners[i]])
			add_owner(o, owners[i], &b);
	b.n_silent = b.n - n_first;
	return b;
}

static inline struct bucket_owners name_owners(const struct endpoint_owners *o, const uint16_t *owners)
{
	if (__builtin_expect(o->n_silent > 0, 0))
		return name_by_silence(o, owners);
	struct bucket_owners b;
	b.n = b.n_silent = 0;
	while (b.n < OWNERS_MAX && owners[b.n] != OWNER_NONE)
		add_owner(o, owners[b.n], &b);
	return b;
}

struct bucket_owners owners_of(const struct endpoint_owners *o, uint64_t flow_hash)
{
	return name_owners(o, owner_history_of(&o->history, flow_hash));
}

struct bucket_owners owners_of_client(const struct endpoint_owners *o, uint64_t flow_hash, uint64_t client_hash)
{
	uint16_t owners[OWNERS_MAX];
	owner_history_gather(&o->history, flow_hash, client_hash, owners);
	return name_owners(o, owners);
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

bool owners_is_present(const struct endpoint_owners *o, struct addr_ref dip)
{
	const struct owner_dip *d = find_dip(o, dip);
	return d != NULL && d->is_present;
}

bool owners_is_keeper(const struct endpoint_owners *o, struct addr_ref dip)
{
	const struct owner_dip *d = find_dip(o, dip);
	return d != NULL && d->is_keeper;
}
