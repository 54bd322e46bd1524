#include "mux/core/overload/talkers.h"

static struct talker_note note_of(const struct vip_sums *s)
{
	return (struct talker_note){
		.packets = vip_sums_offered(s),
		.bytes = s->endpoints.bytes + s->snat.bytes + s->refused.bytes,
	};
}

void talkers_note(struct talkers *t, const struct vip_counts *vips, const struct vip_slots *slots, struct mono_time now)
{
	const uint32_t at = t->n_notes++;
	t->times[at % TALKER_NOTES] = now;
	for (uint32_t slot = 0; slot < slots->n_high; slot++) {
		if (!slots->slots[slot].is_used)
			continue;
		const struct vip_sums sums = vip_counts_sum(vips, slot);
		t->items[slot].notes[at % TALKER_NOTES] = note_of(&sums);
		if (sums.refused.over_limits != t->items[slot].refused[(at + 1) % 2].over_limits)
			t->items[slot].limited = now;
		t->items[slot].refused[at % 2] = sums.refused;
	}
}

void talkers_begin_vip(struct talkers *t, const struct vip_counts *vips, uint32_t slot)
{
	struct talker *item = &t->items[slot];
	const struct vip_sums sums = vip_counts_sum(vips, slot);
	for (uint32_t i = 0; i < TALKER_NOTES; i++)
		item->notes[i] = note_of(&sums);
	item->refused[0] = item->refused[1] = sums.refused;
	item->foreign_packets = note_of(&sums).packets;
	item->foreign_over_limits = sums.refused.over_limits;
	item->foreign_denied = sums.refused.denied;
}

// ---- rates ----

struct base { // since when
	uint32_t at; // a note
	uint64_t elapsed_us;
};

static struct base base_of(const struct talkers *t, uint32_t at, struct mono_time now)
{
	const uint64_t elapsed_us = mono_elapsed_us(t->times[at % TALKER_NOTES], now);
	return (struct base){ at, elapsed_us == 0 ? 1 : elapsed_us };
}

// The last note, or the one before when that is too young.
static struct base short_base(const struct talkers *t, struct mono_time now)
{
	const struct base last = base_of(t, t->n_notes - 1, now);
	return last.elapsed_us >= TALKER_AGE_MIN_US || t->n_notes < 2 ? last : base_of(t, t->n_notes - 2, now);
}

static uint64_t per_s(uint64_t before, uint64_t after, const struct base *since)
{
	return after <= before ? 0 : (uint64_t)((unsigned __int128)(after - before) * 1000000 / since->elapsed_us);
}

static struct vip_load load_of(const struct talkers *t, const struct vip_counts *vips, uint32_t slot,
                               const struct base *recent, const struct base *old)
{
	const struct talker *item = &t->items[slot];
	const struct vip_sums sums = vip_counts_sum(vips, slot);
	const struct talker_note now = note_of(&sums);
	const struct talker_note *a = &item->notes[recent->at % TALKER_NOTES];
	const struct talker_note *b = &item->notes[old->at % TALKER_NOTES];
	const struct vip_refused *refused = &item->refused[recent->at % 2];
	return (struct vip_load){
		.offered_pps = per_s(a->packets, now.packets, recent),
		.offered_bps = 8 * per_s(a->bytes, now.bytes, recent),
		.long_pps = per_s(b->packets, now.packets, old),
		.long_bps = 8 * per_s(b->bytes, now.bytes, old),
		.over_share_pps = per_s(refused->over_share, sums.refused.over_share, recent),
		.over_limit_pps = per_s(refused->over_limits, sums.refused.over_limits, recent),
		.denied_pps = per_s(refused->denied, sums.refused.denied, recent),
	};
}

static bool is_before(const struct vip_load *a, const struct vip_load *b, enum talker_order order)
{
	if (order == TALKERS_BY_EXCESS && a->over_share_pps != b->over_share_pps)
		return a->over_share_pps > b->over_share_pps;
	if (a->offered_pps != b->offered_pps)
		return a->offered_pps > b->offered_pps;
	return a->long_pps != b->long_pps ? a->long_pps > b->long_pps : ip_addr_compare(&a->vip, &b->vip) < 0;
}

uint32_t talkers_list(const struct talkers *t, const struct vip_counts *vips, const struct vip_slots *slots,
                      struct mono_time now, enum talker_order order, uint32_t max, struct vip_load *ret_loads,
                      uint32_t *ret_slots)
{
	if (t->n_notes == 0)
		return 0;
	const struct base recent = short_base(t, now);
	const struct base old = base_of(t, t->n_notes <= TALKER_NOTES ? 0 : t->n_notes - TALKER_NOTES, now);
	uint32_t n = 0;
	for (uint32_t slot = 0; slot < slots->n_high; slot++) {
		if (!slots->slots[slot].is_used)
			continue;
		struct vip_load load = load_of(t, vips, slot, &recent, &old);
		if (load.long_pps == 0 && load.offered_pps == 0)
			continue;
		load.vip = slots->slots[slot].vip;
		if (n == max && !is_before(&load, &ret_loads[n - 1], order))
			continue;
		uint32_t at = n < max ? n++ : n - 1;
		for (; at > 0 && is_before(&load, &ret_loads[at - 1], order); at--) {
			ret_loads[at] = ret_loads[at - 1];
			ret_slots[at] = ret_slots[at - 1];
		}
		ret_loads[at] = load;
		ret_slots[at] = slot;
	}
	return n;
}

// ---- arrivals ----

uint32_t talkers_list_unused(const struct talkers *t, const struct vip_counts *vips, const struct vip_slots *slots,
                             const struct store *store, const struct ip_addr *from, struct ip_addr *ret_unused)
{
	const struct object_key first = object_key_of_addr(OBJECT_VIP, from);
	uint32_t n = 0;
	for (uint32_t i = store_seek(&store->vips, &first); i < store->vips.n; i++) {
		const struct vip_config *vip = store_vip(store, i);
		const uint32_t slot = vip_slots_lookup(slots, &vip->vip);
		if (slot == VIP_SLOT_NONE || vip->vm.is_direct || (vip->n_endpoints == 0 && !vip_config_has_vm(vip)))
			continue;
		const struct vip_sums sums = vip_counts_sum(vips, slot);
		if (note_of(&sums).packets != t->items[slot].foreign_packets)
			continue;
		if (n == UNUSED_VIPS_MAX)
			return n + 1;
		ret_unused[n++] = vip->vip;
	}
	return n;
}

struct vip_arrivals talkers_arrivals(const struct talkers *t, const struct vip_counts *vips,
                                     const struct vip_slots *slots, const struct ip_addr *vip, struct mono_time now)
{
	struct vip_arrivals a = { .is_known = true, .counted_s = t->n_notes > 0 ? t->n_notes - 1 : 0 };
	const uint32_t slot = vip_slots_lookup(slots, vip);
	if (slot == VIP_SLOT_NONE)
		return a;
	const struct talker *item = &t->items[slot];
	const struct vip_sums sums = vip_counts_sum(vips, slot);
	a.vip = *vip;
	a.n_packets = note_of(&sums).packets - item->foreign_packets;
	a.n_over_limits = sums.refused.over_limits - item->foreign_over_limits;
	a.n_denied = sums.refused.denied - item->foreign_denied;
	if (a.n_over_limits > 0 && sums.refused.over_limits == item->refused[(t->n_notes + 1) % 2].over_limits)
		a.limited_ago_s = (uint32_t)(mono_elapsed_us(item->limited, now) / 1000000);
	return a;
}
