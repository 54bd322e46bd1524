// Chooses a flow's DIP by the bucket table and the pins. It is the twin of mux/core/path/history_path.c.
#pragma once

#include "common/bpf/buckets.h"
#include "common/bpf/visit.h"
#include "mux/core/tables/bucket.h"

SHARED_MEMORY(cache_pins, struct cache_pins); // the loader sets the size

struct way {
	_Alignas(8) struct shared_addr to;
	__u32 mark;
	__u16 had_others;
	__u16 is_pinned;
};

static __always_inline void set_destination(struct way *way, const uint64_t addr[2])
{
	__builtin_memcpy(&way->to, addr, sizeof way->to);
}

// Returns the DIP's ref, or 0. `ret_hint` gets its place in the table, as far as the pin knows.
static __always_inline __u32 follow_pin(const struct visit *v, __u32 is_ip6, __u32 *ret_hint)
{
	if (settings.n_pin_sets == 0)
		return 0;
	const struct cache_board *board = find_board();
	if (board == NULL || !board->has_pins)
		return 0;
	const __u64 hash = hash_flow(&v->key, (int)is_ip6, false);
	struct cache_pins *s = bpf_map_lookup_elem(&cache_pins, &(__u32){ (__u64)(__u32)hash * settings.n_pin_sets >> 32 });
	if (s == NULL)
		return 0;
#pragma unroll
	for (__u32 i = 0; i < CACHE_PIN_WAYS; i++) {
		if (s->tags[i] != hash >> 32)
			continue;
		if (s->dips[i] != 0 && (s->used & 1u << i) == 0)
			s->used |= 1u << i;
		*ret_hint = s->hints[i];
		return s->dips[i];
	}
	return 0;
}

static __always_inline const struct cache_dip *find_dip(__u32 table, __u32 index)
{
	return (const struct cache_dip *)find_cell(table + 1 + index);
}

static __always_inline __u32 mark_of_table(__u32 table)
{
	const union cache_cell *head = find_cell(table);
	if (head == NULL)
		return 0;
	return head->table.mark;
}

// In an unsettled endpoint, a SYN takes its pin along to the bucket's owner.
static __always_inline bool moves_pin(const struct cache_table *table, const struct visit *v)
{
	return (v->flags & TCP_SYN) != 0 && table->n_dips != table->n_pinnable;
}

// Only the worker writes pins, so it gets the packets whose pin must be looked for, passed or moved.
SUBPROGRAM enum punt_reason choose_dip(__u32 at, const struct visit *v, __u32 is_ip6, struct way *way)
{
	const union cache_cell *head = find_cell(at);
	if (v == NULL || way == NULL || head == NULL)
		return PUNT_NO_ENTRY;
	const __u32 owner = owner_of(at, &v->key, (int)is_ip6);
	const struct cache_dip *dip = find_dip(at, owner / 2);
	if (dip == NULL)
		return PUNT_NO_ENTRY;
	__u32 hint = 0;
	__u32 pinned = 0;
	way->had_others = owner & BUCKET_HAD_OTHERS;
	if (way->had_others)
		pinned = follow_pin(v, is_ip6, &hint);
	if (pinned != 0) {
		if (dip->ref != pinned && moves_pin(&head->table, v))
			return PUNT_PIN;
		if (hint >= head->table.n_pinnable)
			return PUNT_PIN;
		dip = find_dip(at, hint);
		if (dip == NULL || dip->ref != pinned)
			return PUNT_PIN;
	}
	const bool is_at_stand_in = owner / 2 >= head->table.n_pinnable;
	set_destination(way, dip->way);
	way->is_pinned = pinned != 0;
	way->mark = bucket_mark(head->table.mark, is_at_stand_in, way->is_pinned ? PIN_HIT : PIN_NONE);
	if (addr_is_ip6(&way->to) != is_ip6)
		return PUNT_OTHER_FAMILY;
	return PUNT_NONE;
}
