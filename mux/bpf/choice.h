// Chooses a flow's DIP by the bucket table and the pins. It is the twin of mux/core/path/history_path.c.
#pragma once

#include "common/bpf/cache/mux_layout.h"
#include "common/bpf/lib/buckets.h"
#include "common/bpf/lib/outer_header.h"
#include "mux/core/tables/bucket.h"

SHARED_MEMORY(cache_pins, struct cache_pins); // the loader sets the size

static __always_inline void set_destination(struct tunnel_dst *dst, const uint64_t addr[2])
{
	__builtin_memcpy(&dst->to, addr, sizeof dst->to);
}

// Looks up a flow's pin, and marks it as used. Returns the ref of the pinned DIP, or 0 if the flow has no pin.
// `ret_hint` gets the DIP's index in the table, as far as the pin knows.
static __always_inline __u32 follow_pin(const struct flow_info *info, __u32 is_ip6, __u32 *ret_hint)
{
	if (settings.n_pin_sets == 0)
		return 0;
	const struct cache_control *control = find_control_block();
	if (control == nullptr || !control->has_pins)
		return 0;
	const __u64 hash = hash_flow(&info->key, (int)is_ip6, false);
	struct cache_pins *s = bpf_map_lookup_elem(&cache_pins, &(__u32){ (__u64)(__u32)hash * settings.n_pin_sets >> 32 });
	if (s == nullptr)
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

// Returns the table's DIP with this index. `dips` is the first arena slot of the table's DIPs.
static __always_inline struct cache_dip read_dip(const struct cache_table *table, __u32 dips, __u32 index)
{
	const union arena_slot *slot = find_arena_slot(dips + (table->is_ip4 ? index / DIPS4_PER_SLOT : index));
	if (slot == nullptr)
		return (struct cache_dip){};
	return table->is_ip4 ? cache_dip_of4(slot->dips4[index % DIPS4_PER_SLOT]) : slot->dip;
}

// Returns the ref of the DIP with this index, in the table that begins at the arena slot `at`.
// It takes no pointer, so that Linux 5.10 checks it only once.
__noinline __u32 ref_of_dip(__u32 at, __u32 index)
{
	const union arena_slot *head = find_arena_slot(at);
	if (head == nullptr)
		return 0;
	return read_dip(&head->table, at + cache_dips_offset(head->table.n_buckets, head->table.is_narrow), index).ref;
}

// Returns the index of a flow's DIP in the table of a CACHE_BY_LEASE entry.
static __always_inline __u32 lease_index_of(const struct cache_key *key)
{
	return (key->ports >> 24) / CACHE_LEASE_PORTS;
}

// Chooses a flow's tunnel destination by the leases at the arena slot `at`. Returns the reason to punt the packet, or
// PUNT_NONE.
static __always_inline enum punt_reason choose_lessee(__u32 at, const struct flow_info *info, bool is_ip6,
                                                      struct tunnel_dst *dst)
{
	const union arena_slot *slot = find_arena_slot(at + cache_dips_offset(0, false) + lease_index_of(&info->key));
	if (slot == nullptr)
		return PUNT_NO_ENTRY;
	set_destination(dst, slot->dip.tunnel_dst);
	return addr_is_ip6(&dst->to) == is_ip6 ? PUNT_NONE : PUNT_OTHER_FAMILY;
}

// Returns the table's number of buckets. The CPU predicts that the entry's hint `shift` is right, and so need not wait
// for the table's head.
static __always_inline __u32 count_buckets(const struct cache_table *table, __u32 shift)
{
	const __u32 hinted = CACHE_BUCKETS_MIN << shift % 16;
	__u32 difference = hinted ^ table->n_buckets;
	OPAQUE(difference);
	return difference == 0 ? hinted : table->n_buckets;
}

static __always_inline __u32 mark_of_table(__u32 table)
{
	const union arena_slot *head = find_arena_slot(table);
	if (head == nullptr)
		return 0;
	return head->table.mark;
}

// Returns true if the packet is a SYN that takes its pin along to the bucket's owner.
static __always_inline bool moves_pin(const struct cache_table *table, const struct flow_info *info)
{
	return (info->flags & TCP_SYN) != 0 && table->moves_pins;
}

// Chooses a flow's tunnel destination by the bucket table at the arena slot `at`, and by the flow's pin. Returns the
// reason to punt the packet, or PUNT_NONE.
// Only the worker writes pins, so it gets the packets whose pin must be looked for, passed or moved.
SUBPROGRAM enum punt_reason choose_dip(__u32 at, __u32 bucket_shift, const struct flow_info *info, __u32 is_ip6,
                                       struct tunnel_dst *dst)
{
	const union arena_slot *head = find_arena_slot(at);
	if (info == nullptr || dst == nullptr || head == nullptr)
		return PUNT_NO_ENTRY;
	const struct cache_table *table = &head->table;
	const __u64 hash = hash_flow(&info->key, (int)is_ip6, table->is_by_client);
	const __u32 n_buckets = count_buckets(table, bucket_shift);
	const __u32 owner = read_owner(at, table->is_narrow, flow_bucket(hash, n_buckets));
	const __u32 dips = at + cache_dips_offset(n_buckets, table->is_narrow);
	prefetch(find_arena_slot(dips));
	__u32 index = owner / 2;
	__u32 hint = 0;
	__u32 pinned = 0;
	dst->is_of_endpoint = true;
	dst->had_others = owner & BUCKET_HAD_OTHERS;
	if (dst->had_others)
		pinned = follow_pin(info, is_ip6, &hint);
	dst->is_pinned = pinned != 0;
	dst->mark = bucket_mark(table->mark, index >= table->n_pinnable, dst->is_pinned ? PIN_HIT : PIN_NONE);
	if (pinned != 0) {
		if (moves_pin(table, info) && ref_of_dip(at, index) != pinned)
			return PUNT_PIN;
		if (hint >= table->n_pinnable || ref_of_dip(at, hint) != pinned)
			return PUNT_PIN;
		index = hint;
	}
	const struct cache_dip dip = read_dip(table, dips, index);
	set_destination(dst, dip.tunnel_dst);
	if (addr_is_ip6(&dst->to) != is_ip6)
		return PUNT_OTHER_FAMILY;
	return PUNT_NONE;
}
