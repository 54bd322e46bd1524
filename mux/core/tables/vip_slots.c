#include "mux/core/tables/vip_slots.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/hash.h"

void vip_slots_init(struct vip_slots *s)
{
	memset(s, 0, sizeof *s);
}

static uint32_t chain_of(const struct ip_addr *vip)
{
	return hash_mix64(hash_mix64(load64(vip->bytes)) ^ load64(vip->bytes + 8)) % VIP_SLOT_CHAINS;
}

uint32_t vip_slots_lookup(const struct vip_slots *s, const struct ip_addr *vip)
{
	for (uint32_t at = s->chains[chain_of(vip)]; at != 0; at = s->slots[at - 1].next)
		if (ip_addr_equal(&s->slots[at - 1].vip, vip))
			return at - 1;
	return VIP_SLOT_NONE;
}

static void release(struct vip_slots *s, uint32_t slot)
{
	uint16_t *link = &s->chains[chain_of(&s->slots[slot].vip)];
	while (*link != slot + 1)
		link = &s->slots[*link - 1].next;
	*link = s->slots[slot].next;
	s->slots[slot] = (struct vip_slot){ .next = s->first_free };
	s->first_free = (uint16_t)(slot + 1);
	s->freed.items[s->freed.n++] = (uint16_t)slot;
}

static uint32_t take(struct vip_slots *s, const struct ip_addr *vip)
{
	const uint32_t slot = s->first_free != 0 ? s->first_free - 1u : s->n_high++;
	uint16_t *chain = &s->chains[chain_of(vip)];
	CHECK(slot < VIP_SLOTS_MAX);
	if (s->first_free != 0) {
		s->first_free = s->slots[slot].next;
		s->reused.items[s->reused.n++] = (uint16_t)slot;
	}
	s->slots[slot] = (struct vip_slot){ .is_used = true, .vip = *vip, .next = *chain };
	*chain = (uint16_t)(slot + 1);
	return slot;
}

// Returns how many slots stay.
static uint32_t release_absent(struct vip_slots *s, const struct store *store)
{
	uint32_t n_kept = 0;
	for (uint32_t i = 0; s->n_high > 0 && i < store->vips.n; i++) {
		const uint32_t slot = vip_slots_of(s, store, i);
		if (slot != VIP_SLOT_NONE)
			s->slots[slot].is_kept = true;
	}
	for (uint32_t slot = 0; slot < s->n_high; slot++) {
		if (s->slots[slot].is_used && !s->slots[slot].is_kept)
			release(s, slot);
		n_kept += s->slots[slot].is_kept;
		s->slots[slot].is_kept = false;
	}
	return n_kept;
}

int vip_slots_update(struct vip_slots *s, const struct store *store, bool *is_new)
{
	if (store->vips.n > VIP_SLOTS_MAX)
		return ERR_LIMIT;
	s->freed.n = s->reused.n = 0;
	if (is_new != NULL)
		memset(is_new, 0, VIP_SLOTS_MAX * sizeof *is_new);
	for (uint32_t i = 0, n = release_absent(s, store); n < store->vips.n; i++) {
		const struct ip_addr *vip = &store_vip(store, i)->vip;
		if (vip_slots_lookup(s, vip) != VIP_SLOT_NONE)
			continue;
		const uint32_t slot = take(s, vip);
		n++;
		if (is_new != NULL)
			is_new[slot] = true;
	}
	return 0;
}

int vip_slots_update_some(struct vip_slots *s, const struct store *store, const struct ip_addr *vips, uint32_t n_vips)
{
	if (store->vips.n > VIP_SLOTS_MAX)
		return ERR_LIMIT;
	s->freed.n = s->reused.n = 0;
	for (uint32_t i = 0; i < n_vips; i++) {
		const uint32_t slot = vip_slots_lookup(s, &vips[i]);
		if (slot != VIP_SLOT_NONE && store_lookup_vip(store, &vips[i]) == NULL)
			release(s, slot);
	}
	for (uint32_t i = 0; i < n_vips; i++)
		if (vip_slots_lookup(s, &vips[i]) == VIP_SLOT_NONE && store_lookup_vip(store, &vips[i]) != NULL)
			(void)take(s, &vips[i]);
	return 0;
}
