// The filters' view of the table of delivered connections (common/bpf/cache/records.h).
// Once the table has its large part, that takes all new records. No record moves, so lookups try both parts.
#pragma once

#include "common/bpf/lib/cache.h"

SHARED_MEMORY(small_records, struct record_block); // the loader sets the size, also of the next map
SHARED_MEMORY(record_signs, union record_signs);

struct record_map {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE | BPF_F_INNER_MAP);
	__uint(max_entries, 1);
	__uint(key_size, sizeof(__u32));
	__uint(value_size, sizeof(struct record_block));
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);
	__uint(max_entries, 1);
	__type(key, __u32);
	__array(values, struct record_map);
} large_records SEC(".maps");

// The state of the next agent's requests (reports.h).
struct handover_state {
	__u64 cursor; // the position of the next report
	__u64 until_ns; // that agent has fetched the remapped flows, and would not know a new one
	__u64 least_hold; // that agent has no flows, and wants each record from this hold on; 0: it has its flows
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct handover_state);
} handover SEC(".maps");

static __always_inline struct handover_state *find_handover(void)
{
	return bpf_map_lookup_elem(&handover, &(__u32){ 0 });
}

// A record, and the place at which it lies.
struct flow {
	struct record_block *block;
	struct shared_record *record;
	__u32 place;
};

static __always_inline struct record_block *find_small_block(__u32 number)
{
	return bpf_map_lookup_elem(&small_records, &number);
}

static __always_inline struct record_block *find_large_block(__u32 number)
{
	void *large = bpf_map_lookup_elem(&large_records, &(__u32){ 0 });
	if (large == nullptr)
		return nullptr;
	return bpf_map_lookup_elem(large, &number);
}

static __always_inline __u64 slot_of(__u64 place)
{
	OPAQUE(place);
	return place % RECORD_SLOTS;
}

// Points `f` at the record in this place. Returns false if there is no such place.
static __always_inline bool flow_at(__u32 place, struct flow *f)
{
	const __u32 number = place / RECORD_SLOTS;
	if (place == (__u32)NO_RECORD)
		return false;
	f->block = number < RECORD_SMALL_BLOCKS ? find_small_block(number) : find_large_block(number - RECORD_SMALL_BLOCKS);
	if (f->block == nullptr)
		return false;
	f->record = &f->block->records[slot_of(place)];
	f->place = place;
	return true;
}

static __always_inline __u8 echo_type(const struct packet *p, bool is_reply)
{
	if (is_reply)
		return p->is_ip6 ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY;
	return p->is_ip6 ? ICMP6_ECHO : ICMP_ECHO;
}

// Fills in the tuple of a packet's connection, as the machine sees it. Returns false if the packet belongs to no
// connection that a client can begin.
static __always_inline bool tuple_of(const struct packet *p, bool is_reply, struct shared_tuple *t)
{
	if (is_reply)
		*t = (struct shared_tuple){ p->src, p->dst, p->l4.src_port, p->l4.dst_port, p->protocol };
	else
		*t = (struct shared_tuple){ p->dst, p->src, p->l4.dst_port, p->l4.src_port, p->protocol };
	if (p->fragment == LATER_FRAGMENT)
		return false;
	if (has_ports(p))
		return true;
	t->local_port = 0;
	t->remote_port = 0;
	if (!ip_protocol_is_icmp(p->protocol))
		return true;
	t->remote_port = p->l4.echo_id;
	return p->l4.type == echo_type(p, is_reply);
}

static __always_inline __u64 hash_tuple(const struct shared_tuple *t)
{
	return record_hash(t, settings.record_seed);
}

// Returns the place of the record with this hash's tag, or NO_RECORD.
// It takes no pointer, so that Linux 5.10 checks it only once.
__noinline int search_records(__u64 hash)
{
	__u32 number = record_block_of(hash, settings.n_large_blocks);
	const struct record_block *b = find_large_block(number);
	int slot = b != nullptr ? record_search(b, hash) : NO_RECORD;
	if (slot != NO_RECORD)
		return (int)((RECORD_SMALL_BLOCKS + number) * RECORD_SLOTS) + slot;
	number = record_block_of(hash, RECORD_SMALL_BLOCKS);
	b = find_small_block(number);
	slot = b != nullptr ? record_search(b, hash) : NO_RECORD;
	return slot != NO_RECORD ? (int)(number * RECORD_SLOTS) + slot : NO_RECORD;
}

// Takes a slot for a new record, which no lookup finds until publish_flow. Returns its place, or NO_RECORD if there is
// no room or another CPU was quicker.
// A filter that opens a flow by itself evicts neither a dirty record nor an established connection. `is_forced` lifts
// that rule for a packet from the worker, since its replies would otherwise leave untranslated.
// It takes no pointer, so that Linux 5.10 checks it only once.
__noinline int claim_slot(__u64 hash, int is_forced)
{
	const __u32 now = record_tick(coarse_now_ns());
	__u32 number = RECORD_SMALL_BLOCKS + record_block_of(hash, settings.n_large_blocks);
	struct record_block *b = find_large_block(number - RECORD_SMALL_BLOCKS);
	if (b == nullptr) {
		number = record_block_of(hash, RECORD_SMALL_BLOCKS);
		b = find_small_block(number);
	}
	if (b == nullptr)
		return NO_RECORD;
	const struct record_victim victim = record_choose(b, hash, now);
	const __u64 slot = slot_of(victim.least);
	const bool is_established = record_worth(victim) > record_until(RECORD_NOW, HOLD_CALM + 1);
	if (!is_forced && (b->dirty[slot] != RECORD_CLEAN || is_established))
		return NO_RECORD;
	union record_slot seen = { .tag = b->slots[slot].tag };
	if (record_worth(victim) != 0)
		seen.until = record_worth(victim) - RECORD_NOW + now;
	const union record_slot claimed = { .until = record_until(now, HOLD_SETTLED) };
	if (!compare_and_swap(&b->slots[slot].word, seen.word, claimed.word))
		return NO_RECORD;
	return (int)(number * RECORD_SLOTS + slot);
}

static __always_inline bool find_flow(const struct shared_tuple *t, struct flow *f)
{
	return flow_at(search_records(hash_tuple(t)), f) && record_has_tuple(f->record, t);
}

static __always_inline __u32 end_of_hold(const struct flow *f)
{
	return record_until(record_tick(coarse_now_ns()), record_hold_of(f->record));
}

// Makes a record visible to lookups, and starts its hold.
static __always_inline void publish_flow(const struct flow *f, __u64 hash)
{
	const union record_slot slot = { .tag = record_tag(hash), .until = end_of_hold(f) };
	*(volatile uint64_t *)&f->block->slots[slot_of(f->place)].word = slot.word;
}

// Hides a record from lookups, which frees its tuple. A dirty record keeps its counts and events for the worker.
static __always_inline void hide_flow(const struct flow *f)
{
	f->block->slots[slot_of(f->place)].tag = 0;
}

// Restarts a record's hold. Other flows share the slot's cache line, so a steady flow writes it only once a second.
static __always_inline void renew_hold(const struct flow *f)
{
	const __u32 until = end_of_hold(f);
	union record_slot *slot = &f->block->slots[slot_of(f->place)];
	if (until - slot->until + RECORD_TICKS_PER_S > 2 * RECORD_TICKS_PER_S)
		slot->until = until;
}

// Returns true if the record's flow may still have packets.
static __always_inline bool is_alive(const struct flow *f)
{
	const struct shared_record *r = f->record;
	if (r->tuple.protocol == IPPROTO_TCP ? record_is_over(r) : r->is_forgotten)
		return false;
	const __u32 n_ticks = f->block->slots[slot_of(f->place)].until - record_tick(coarse_now_ns());
	return r->hold == HOLD_SETTLED || n_ticks <= record_until(0, HOLD_SETTLED);
}

// Returns true if the record is dirty, or if the worker is reading it.
static __always_inline bool is_dirty(const struct flow *f)
{
	return f->block->dirty[slot_of(f->place)] != RECORD_CLEAN;
}

// Marks a record and its group of slots as dirty. Other flows share the cache lines of both flags, so a flow writes
// them only once between two readings.
static __always_inline void mark_dirty(const struct flow *f)
{
	volatile __u8 *dirty = &f->block->dirty[slot_of(f->place)];
	if (*dirty == RECORD_DIRTY)
		return;
	union record_signs *signs = bpf_map_lookup_elem(&record_signs, &(__u32){ f->place / RECORD_SIGNED_SLOTS });
	if (signs == nullptr)
		return;
	*dirty = RECORD_DIRTY;
	add_in_order(&f->record->events, 0);
	volatile __u8 *sign = &signs->of_groups[slot_of(f->place) / RECORD_GROUP_SLOTS % RECORD_GROUPS];
	if (!*sign)
		*sign = true;
}
