// The slots of DIPs (snat_state.h).
#include <string.h>

#include "common/base/check.h"
#include "hostagent/core/snat/snat_state.h"

static uint16_t *head_of(const struct snat *s, struct addr_ref dip, struct addr_ref source)
{
	uint16_t *heads = addr_ref_is_none(source) ? s->dip_heads : s->source_heads;
	return &heads[(addr_map_start(dip) ^ addr_map_start(source) >> 8) & s->dip_mask];
}

uint16_t snat_source_lookup(const struct snat *s, struct addr_ref dip, struct addr_ref vip)
{
	uint16_t slot = *head_of(s, dip, vip);
	while (slot != SNAT_NO_SLOT &&
	       !(addr_ref_equal(s->dips[slot].dip, dip) && addr_ref_equal(s->dips[slot].source, vip)))
		slot = s->dips[slot].next;
	return slot;
}

// The caller has checked that there is room.
static uint16_t take_slot(struct snat *s, struct addr_ref dip, struct addr_ref source)
{
	uint16_t slot = 0;
	while (slot < s->n_dips_seen && s->dips[slot].is_used)
		slot++;
	s->n_dips_seen += slot == s->n_dips_seen;
	struct snat_dip *d = &s->dips[slot];
	bool is_due = d->is_due; // it is in the queue, whoever had the slot
	bool is_ready = d->is_ready;
	memset(d, 0, sizeof *d);
	d->is_due = is_due;
	d->is_ready = is_ready;
	d->dip = dip;
	d->source = source;
	d->common = slot;
	uint64_t key = s->seed ^ ((uint64_t)dip.value << 32 | dip.value);
	for (uint32_t i = 0; i < SNAT_ROUNDS; i++, key = key * 0x9e3779b97f4a7c15ULL + 1)
		d->keys[i] = (struct snat_round_key){ (uint32_t)key, (uint32_t)(key >> 32) | 1 };
	d->sibling = SNAT_NO_SLOT;
	d->period = s->now;
	d->max_ports = UINT32_MAX;
	d->cursor[MAPPED_UDP] = (uint32_t)hash_mix64(s->seed ^ dip.value);
	d->cursor[MAPPED_ICMP] = (uint32_t)(hash_mix64(s->seed ^ dip.value) >> 32);
	token_bucket_init(&d->answers, 10, 10, s->now);
	d->next = *head_of(s, dip, source);
	*head_of(s, dip, source) = slot;
	__atomic_store_n(&d->is_used, true, __ATOMIC_RELEASE);
	return slot;
}

uint16_t snat_slot_ensure(struct snat *s, struct addr_ref dip, struct addr_ref source)
{
	uint16_t slot = snat_source_lookup(s, dip, source);
	if (slot != SNAT_NO_SLOT)
		return slot;
	uint16_t common = snat_dip_lookup(s, dip);
	if (common == SNAT_NO_SLOT && s->n_dips < s->limits.n_dips) {
		common = take_slot(s, dip, ADDR_REF_NONE);
		s->n_dips++;
	}
	if (common == SNAT_NO_SLOT || addr_ref_is_none(source))
		return common;
	struct snat_dip *first = &s->dips[common];
	if (s->n_sources == s->limits.n_sources || first->n_sources == SNAT_SOURCES_PER_DIP)
		return SNAT_NO_SLOT;
	slot = take_slot(s, dip, source);
	s->dips[slot].common = common;
	s->dips[slot].sibling = first->sibling;
	first->sibling = slot;
	first->n_sources++;
	s->n_sources++;
	return slot;
}

void snat_slot_remove(struct snat *s, uint16_t slot)
{
	struct snat_dip *d = &s->dips[slot];
	CHECK(d->is_used && d->n_all_blocks == 0 && d->n_flows == 0 && d->n_sources == 0);
	uint16_t *link = head_of(s, d->dip, d->source);
	while (*link != slot)
		link = &s->dips[*link].next;
	*link = d->next;
	__atomic_store_n(&d->is_used, false, __ATOMIC_RELAXED);
	if (d->common == slot) {
		s->n_dips--;
		return;
	}
	for (link = &s->dips[d->common].sibling; *link != slot;)
		link = &s->dips[*link].sibling;
	*link = d->sibling;
	s->dips[d->common].n_sources--;
	s->n_sources--;
}

bool snat_lacks_mapping(const struct snat *s, const struct agent_config *config, uint16_t slot)
{
	uint32_t n_wanted = 1;
	for (uint16_t i = s->dips[slot].common; i != SNAT_NO_SLOT; i = s->dips[i].sibling)
		n_wanted += s->dips[i].n_mapped[MAPPED_UDP] + s->dips[i].n_mapped[MAPPED_ICMP];
	return s->n_mappings == s->limits.n_mappings ||
	       !agent_config_reserve_admits(config, s->dips[slot].dip, s->limits.n_mappings, n_wanted);
}

// The leases that come before the rebuild are those of the last process, which may use the reserve.
bool snat_lacks_blocks(const struct snat *s, const struct agent_config *config, uint16_t slot, uint32_t n_blocks)
{
	const uint32_t capacity = s->limits.n_blocks;
	if (n_blocks == 0 || !s->is_rebuilt || capacity - s->n_free_blocks + n_blocks <= reserve_start(capacity))
		return n_blocks > s->n_free_blocks;
	uint32_t n_wanted = n_blocks;
	for (uint16_t i = s->dips[slot].common; i != SNAT_NO_SLOT; i = s->dips[i].sibling)
		n_wanted += s->dips[i].n_all_blocks;
	return n_blocks > s->n_free_blocks || !agent_config_reserve_admits(config, s->dips[slot].dip, capacity, n_wanted);
}
