#include "hostagent/core/flows/flow_table.h"

#include <stdatomic.h>
#include <string.h>

#include "common/base/check.h"
#include "hostagent/core/flows/flow_insert.h"

#define LOAD_PER_BUCKET 5 // references per bucket when the table is full; half of the slots

// ---- Layout ----

static uint32_t buckets_of(uint32_t capacity)
{
	return (uint32_t)(((uint64_t)capacity * 2 + LOAD_PER_BUCKET - 1) / LOAD_PER_BUCKET) + 16;
}

// The nearest power of two, so that the ring turns by itself: at least two thirds of the capacity.
static uint32_t notes_of(uint32_t capacity)
{
	uint32_t below = 1u << (31 - __builtin_clz(capacity));
	return capacity - below > below / 2 ? 2 * below : below;
}

static size_t links_bytes(uint32_t capacity)
{
	return ((size_t)capacity + capacity / FLOWS_PER_CLIENT_LIST) * sizeof(struct flow_link);
}

static size_t metering_bytes(uint32_t capacity)
{
	return capacity * (2 * sizeof(uint32_t) + sizeof(uint16_t));
}

static size_t whole_pages(size_t bytes)
{
	return (bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

size_t flow_table_persistent_bytes_ip4(uint32_t capacity)
{
	return whole_pages(sizeof(struct flow_table_header) + (size_t)capacity * sizeof(struct flow_entry));
}

size_t flow_table_persistent_bytes(uint32_t capacity)
{
	return flow_table_persistent_bytes_ip4(capacity) + whole_pages((size_t)capacity * sizeof(struct flow_addrs));
}

size_t flow_table_bytes(uint32_t capacity)
{
	return flow_table_persistent_bytes(capacity) + (size_t)buckets_of(capacity) * sizeof(struct flow_bucket) +
	       (size_t)notes_of(capacity) * sizeof(uint32_t) + links_bytes(capacity) + metering_bytes(capacity);
}

// The check always counts the layout as 1, so that a single store can change it.
uint64_t flow_table_header_check(const struct flow_table_header *h)
{
	struct flow_table_header copy = *h;
	copy.layout_version = 1;
	return hash_bytes(&copy, offsetof(struct flow_table_header, check), FLOW_TABLE_MAGIC);
}

void flow_table_map(struct flow_table *t, void *block, uint32_t capacity, uint64_t seed, struct addr_handles *handles)
{
	uint8_t *base = block;
	memset(t, 0, sizeof *t);
	t->entries = (struct flow_entry *)(void *)(base + sizeof(struct flow_table_header));
	t->addrs6 = (struct flow_addrs *)(void *)(base + flow_table_persistent_bytes_ip4(capacity));
	t->handles = handles;
	t->buckets = (struct flow_bucket *)(void *)(base + flow_table_persistent_bytes(capacity));
	t->n_buckets = buckets_of(capacity);
	t->notes = (uint32_t *)(void *)(t->buckets + t->n_buckets);
	t->notes_mask = notes_of(capacity) - 1;
	t->links = (void *)(t->notes + notes_of(capacity));
	t->handshakes = (void *)((uint8_t *)t->links + links_bytes(capacity));
	t->began_s = t->handshakes + capacity;
	t->meters = (uint16_t *)(t->began_s + capacity);
	t->capacity = capacity;
	t->n_usable = capacity;
	t->seed = seed;
	t->free_head = NO_ENTRY;
}

void flow_table_clear_index(void *block, uint32_t capacity)
{
	const size_t from = flow_table_persistent_bytes(capacity);
	memset((uint8_t *)block + from, 0, flow_table_bytes(capacity) - from);
}

// Puts the unused entries from `first` on into the free list, the lowest first, so that a table that is mostly empty stays compact.
static void list_free_entries(struct flow_table *t, uint32_t first)
{
	for (uint32_t i = t->n_usable; i-- > first;) {
		struct flow_entry *e = &t->entries[i];
		if (e->state != FLOW_FREE) {
			if (t->high_water == 0)
				t->high_water = i + 1;
			continue;
		}
		e->next_free = t->free_head;
		t->free_head = i;
	}
}

void flow_table_rebuild_free_list(struct flow_table *t)
{
	t->free_head = NO_ENTRY;
	list_free_entries(t, 0);
}

void flow_table_set_usable(struct flow_table *t, uint32_t n)
{
	CHECK(n >= t->high_water && n <= t->capacity);
	const uint32_t before = t->n_usable;
	t->n_usable = n;
	if (n < before)
		flow_table_rebuild_free_list(t);
	else
		list_free_entries(t, before);
}

void flow_table_set_now(struct flow_table *t, struct mono_time now)
{
	t->now_s = (uint32_t)(now.us / 1000000);
}

void flow_table_init(struct flow_table *t, void *block, uint32_t capacity, uint64_t seed, uint64_t owner,
                     struct addr_handles *handles, struct mono_time now)
{
	CHECK(capacity >= FLOW_TABLE_CAPACITY_MIN && capacity <= FLOW_TABLE_CAPACITY_MAX);
	struct flow_table_header *h = block;
	h->magic = 0; // a half-made table is none
	atomic_signal_fence(memory_order_seq_cst);
	memset((uint8_t *)block + sizeof h->magic, 0, flow_table_persistent_bytes_ip4(capacity) - sizeof h->magic);
	flow_table_clear_index(block, capacity);
	flow_table_map(t, block, capacity, seed, handles);
	flow_table_rebuild_free_list(t);
	flow_table_set_now(t, now);
	flow_table_write_header(block, capacity, seed, owner);
}

void flow_table_write_header(void *block, uint32_t capacity, uint64_t seed, uint64_t owner)
{
	struct flow_table_header *h = block;
	struct flow_table_header header = {
		.magic = FLOW_TABLE_MAGIC,
		.layout_version = FLOW_TABLE_LAYOUT_VERSION,
		.header_bytes = sizeof header,
		.entry_bytes = sizeof(struct flow_entry),
		.capacity = capacity,
		.seed = seed,
		.owner = owner,
	};
	header.check = flow_table_header_check(&header);
	memcpy((uint8_t *)block + sizeof h->magic, (uint8_t *)&header + sizeof h->magic, sizeof header - sizeof h->magic);
	atomic_signal_fence(memory_order_seq_cst);
	h->magic = header.magic;
}

// ---- Index ----

static struct addr_ref sender_as_is(struct addr_ref vip, struct addr_ref dip, bool keeps_port)
{
	return keeps_port ? vip : flow_sender_tag(vip, dip);
}

struct flow_key flow_entry_key(const struct flow_table *t, const struct flow_entry *e, enum flow_direction direction)
{
	struct flow_tuple tuple = flow_entry_tuple(t, e);
	return flow_tuple_key(&tuple, direction);
}

struct flow_key flow_tuple_key(const struct flow_tuple *t, enum flow_direction direction)
{
	be16 port_at_vm = __builtin_expect(t->shown_port != 0, 0) ? t->shown_port : t->remote_port;
	const struct addr_ref sender =
		__builtin_expect(t->as_is, 0) ? sender_as_is(t->vip, t->dip, t->dip_port == t->vip_port) : t->dip;
	struct flow_key key = direction == FLOW_INBOUND
	                          ? flow_key_make(t->remote, t->vip, t->remote_port, t->vip_port, t->protocol, direction)
	                          : flow_key_make(sender, t->remote, t->dip_port, port_at_vm, t->protocol, direction);
	key.remote6 = t->remote6;
	return key;
}

// The whole remote is no part of it.
uint64_t flow_entry_hash(const struct flow_table *t, const struct flow_entry *e, enum flow_direction direction)
{
	uint8_t protocol = flow_entry_protocol(e);
	const struct addr_ref sender =
		flow_entry_is_as_is(e) ? sender_as_is(e->vip, e->dip, e->dip_port == e->vip_port) : e->dip;
	struct flow_key key =
		direction == FLOW_INBOUND
			? flow_key_make(e->remote, e->vip, e->remote_port, e->vip_port, protocol, direction)
			: flow_key_make(sender, e->remote, e->dip_port, flow_entry_port_at_vm(e), protocol, direction);
	return flow_table_hash(t, &key);
}

// Handles are another process's tomorrow: the check is of the addresses themselves.
__attribute__((flatten)) uint32_t flow_check_of_ip6(const struct flow_table *t, const struct flow_addrs *addrs,
                                                    const struct flow_entry *e)
{
	uint64_t h = hash_bytes(addrs, sizeof *addrs, t->seed);
	uint64_t ports = load32(&e->dip_port) | (uint64_t)e->vip_port << 32; // with remote_port
	return (uint32_t)(hash_mix64(h ^ ports ^ (uint64_t)e->protocol << 48) >> 32);
}

static uint32_t check_of_addrs(const struct flow_table *t, const struct flow_entry *e)
{
	if (flow_entry_is_ip6(e))
		return flow_check_of_ip6(t, flow_table_addrs(t, e), e);
	return flow_check_of_hashes(flow_entry_hash(t, e, FLOW_INBOUND), flow_entry_hash(t, e, FLOW_REPLY));
}

uint32_t flow_entry_check(const struct flow_table *t, const struct flow_entry *e)
{
	if (!flow_entry_is_escaped(e))
		return check_of_addrs(t, e);
	struct flow_entry shown = { .shown_port = e->shown_port };
	shown.short_check = (uint16_t)(check_of_addrs(t, e) + e->shown_port);
	if (flow_entry_is_as_is(e)) { // its keys lack the DIP
		const uint64_t dip = flow_entry_is_ip6(e) ? 0 : e->dip.value;
		shown.as_is_check ^= (uint8_t)hash_mix64(dip << 8 | e->as_is_protocol);
		shown.as_is_protocol = e->as_is_protocol;
	}
	return shown.check;
}

enum { REF_ALTERNATIVE = 2 };

static void note_departure(struct flow_bucket *home, uint16_t signature)
{
	home->n_elsewhere++;
	home->elsewhere_bits |= flow_signature_bit(signature);
}

static void note_return(struct flow_bucket *home)
{
	if (--home->n_elsewhere == 0)
		home->elsewhere_bits = 0;
}

// Makes room in a full bucket by moving one of its references to that one's other bucket.
static bool bucket_make_room(struct flow_table *t, uint32_t bucket_idx)
{
	struct flow_bucket *b = &t->buckets[bucket_idx];
	for (uint32_t slot = 0; slot < FLOW_BUCKET_SLOTS; slot++) {
		uint16_t signature = b->signatures[slot];
		struct flow_bucket *other = &t->buckets[flow_table_alternative(t, bucket_idx, signature)];
		if (other == b || !flow_bucket_put(other, signature, b->refs[slot] ^ REF_ALTERNATIVE))
			continue;
		if (b->refs[slot] & REF_ALTERNATIVE)
			note_return(other);
		else
			note_departure(b, signature);
		b->signatures[slot] = 0;
		return true;
	}
	return false;
}

bool flow_index_put_elsewhere(struct flow_table *t, uint64_t hash, uint32_t ref)
{
	uint16_t signature = flow_signature(hash);
	struct flow_bucket *b = flow_table_bucket(t, hash);
	uint32_t bucket_idx = (uint32_t)(b - t->buckets);
	struct flow_bucket *other = &t->buckets[flow_table_alternative(t, bucket_idx, signature)];
	if (flow_bucket_put(other, signature, ref | REF_ALTERNATIVE)) {
		note_departure(b, signature);
		return true;
	}
	return bucket_make_room(t, bucket_idx) && flow_bucket_put(b, signature, ref);
}

static bool bucket_take(struct flow_bucket *b, uint16_t signature, uint32_t ref)
{
	for (uint32_t match = flow_bucket_match(b, signature); match != 0; match = flow_match_next(match)) {
		uint32_t slot = flow_match_slot(match);
		if (b->refs[slot] != ref)
			continue;
		b->signatures[slot] = 0;
		return true;
	}
	return false;
}

void flow_index_take(struct flow_table *t, uint64_t hash, uint32_t ref)
{
	uint16_t signature = flow_signature(hash);
	struct flow_bucket *b = flow_table_bucket(t, hash);
	if (bucket_take(b, signature, ref))
		return;
	uint32_t alternative = flow_table_alternative(t, (uint32_t)(b - t->buckets), signature);
	bool was_there = bucket_take(&t->buckets[alternative], signature, ref | REF_ALTERNATIVE);
	CHECK(was_there);
	note_return(b);
}

uint32_t flow_table_candidate_elsewhere(const struct flow_table *t, uint64_t hash)
{
	const uint16_t signature = flow_signature(hash);
	const struct flow_bucket *b = &t->buckets[flow_table_alternative(t, hash_reduce(hash, t->n_buckets), signature)];
	const uint32_t match = flow_bucket_match(b, signature);
	return match == 0 ? FLOW_NO_CANDIDATE : b->refs[flow_match_slot(match)] >> 2;
}

// The key of an escaped entry does not lie in it as in a packet.
static bool has_key(const struct flow_table *t, const struct flow_entry *e, const struct flow_key *k)
{
	if (!flow_entry_is_escaped(e))
		return flow_entry_has_key(t, e, k);
	struct flow_key own = flow_entry_key(t, e, (enum flow_direction)k->direction);
	return own.addrs == k->addrs && own.ports == k->ports && own.protocol == k->protocol &&
	       (k->remote6 == NULL || ip6_addr_equal(k->remote6, flow_table_addrs(t, e)->remote));
}

static struct flow_entry *bucket_find(const struct flow_table *t, const struct flow_bucket *b, const struct flow_key *k,
                                      uint16_t signature)
{
	for (uint32_t match = flow_bucket_match(b, signature); match != 0; match = flow_match_next(match)) {
		uint32_t ref = b->refs[flow_match_slot(match)];
		if ((ref & 1) == k->direction && has_key(t, &t->entries[ref >> 2], k))
			return &t->entries[ref >> 2];
	}
	return NULL;
}

struct flow_entry *flow_table_lookup(const struct flow_table *t, const struct flow_key *k, uint64_t hash)
{
	const struct flow_bucket *b = flow_table_bucket(t, hash);
	uint16_t signature = flow_signature(hash);
	struct flow_entry *e = bucket_find(t, b, k, signature);
	if (e != NULL || !flow_bucket_may_have_sent(b, signature))
		return e;
	return bucket_find(t, &t->buckets[flow_table_alternative(t, (uint32_t)(b - t->buckets), signature)], k, signature);
}

// ---- Flows ----

static uint64_t tuple_hash(const struct flow_table *t, const struct flow_tuple *tuple, enum flow_direction direction)
{
	struct flow_key key = flow_tuple_key(tuple, direction);
	return flow_table_hash(t, &key);
}

struct flow_entry *flow_table_insert(struct flow_table *t, const struct flow_tuple *tuple, uint32_t state)
{
	return flow_table_insert_hashed(t, tuple, state, tuple_hash(t, tuple, FLOW_INBOUND),
	                                tuple_hash(t, tuple, FLOW_REPLY));
}

__attribute__((noinline, cold)) static void put_escape(struct flow_table *t, struct flow_entry *e,
                                                       const struct flow_tuple *tuple)
{
	CHECK(tuple->as_is ? tuple->shown_port == 0 : e->protocol == IP_PROTO_TCP || e->protocol == IP_PROTO_UDP);
	flow_entry_escape(e, tuple);
	e->check = flow_entry_check(t, e);
	t->n_escaped++;
	t->n_as_is += tuple->as_is;
}

void flow_entry_complete(struct flow_table *t, struct flow_entry *e, be16 shown_port, bool as_is)
{
	if (shown_port != 0 || as_is)
		put_escape(t, e, &(struct flow_tuple){ .protocol = e->protocol, .as_is = as_is, .shown_port = shown_port });
	flow_entry_set_deltas(t, e);
}

void flow_table_remove(struct flow_table *t, struct flow_entry *e)
{
	CHECK(e->state != FLOW_FREE);
	uint32_t entry_idx = (uint32_t)(e - t->entries);
	e->state = FLOW_FREE;
	atomic_signal_fence(memory_order_release);
	flow_index_take(t, flow_entry_hash(t, e, FLOW_INBOUND), flow_index_ref(entry_idx, FLOW_INBOUND));
	flow_index_take(t, flow_entry_hash(t, e, FLOW_REPLY), flow_index_ref(entry_idx, FLOW_REPLY));
	e->next_free = t->free_head;
	t->free_head = entry_idx;
	t->n_flows--;
	if (flow_entry_is_escaped(e)) {
		t->n_escaped--;
		t->n_as_is -= flow_entry_is_as_is(e);
	}
}

void flow_table_prefetch_removal(const struct flow_table *t, const struct flow_entry *e)
{
	flow_table_prefetch(t, flow_entry_hash(t, e, FLOW_INBOUND));
	flow_table_prefetch(t, flow_entry_hash(t, e, FLOW_REPLY));
	__builtin_prefetch(&t->handshakes[e - t->entries]);
	__builtin_prefetch(&t->meters[e - t->entries]);
}

void flow_entry_turn(const struct flow_table *t, struct flow_entry *e, enum flow_state state)
{
	bool lacked_deltas = flow_state_lacks_deltas(flow_entry_state(e));
	e->state = (uint8_t)((e->state & ~FLOW_STATE_MASK) | state);
	atomic_signal_fence(memory_order_release); // killed before these stores: attach makes the deltas
	if (state == FLOW_UDP_DOUBTED && !flow_entry_is_direct(e)) // a forbidden flow has this state too
		e->asked_ms = 0;
	else if (lacked_deltas && !flow_state_lacks_deltas(state))
		flow_entry_set_deltas(t, e);
}

void flow_entry_move(const struct flow_table *t, struct flow_entry *e, enum flow_direction direction, uint8_t tcp_flags)
{
	enum flow_state before = flow_entry_state(e);
	enum flow_state after = flow_state_after(before, direction, tcp_flags);
	if (after != before && !flow_entry_is_forbidden(e))
		flow_entry_turn(t, e, after);
}

// Killed in the middle of either: attach finds the flag, and makes check and deltas.
void flow_entry_pack(struct flow_entry *e, struct addr_ref way, uint16_t config, uint16_t waits_ms)
{
	CHECK(flow_entry_has_fastpath(e) && !flow_entry_is_ip6(e));
	e->state |= FLOW_IS_PACKED;
	atomic_signal_fence(memory_order_release);
	e->way = way;
	e->config = config;
	e->waits_ms = waits_ms;
}

void flow_entry_unpack(const struct flow_table *t, struct flow_entry *e)
{
	e->check = flow_entry_check(t, e);
	flow_entry_set_deltas(t, e);
	atomic_signal_fence(memory_order_release);
	e->state &= (uint8_t)~FLOW_IS_PACKED;
}

// A RST that came in is seldom forged. Should it have been: a flow of SNAT could not be made anew (RFC 7857 section 2.2), one that
// came through an endpoint is made anew from the next packet of either side, and must not keep who drains its DIP waiting.
static enum flow_state state_of_timeout(const struct flow_entry *e)
{
	enum flow_state state = flow_entry_state(e);
	return state == FLOW_RESET_IN && !flow_entry_is_begun_by_vm(e) ? FLOW_RESET : state;
}

static bool entry_is_expired(const struct flow_table *t, const struct flow_idles *idles, const struct flow_entry *e)
{
	uint32_t idle_s = flow_entry_idle_s(t, e);
	return idle_s >= flow_idles_timeout_s(idles, e->vip, state_of_timeout(e));
}

struct flow_entry *flow_table_next_expired(struct flow_table *t, const struct flow_idles *idles, uint32_t *budget)
{
	if (t->n_flows == 0)
		return NULL;
	if (*budget > t->high_water)
		*budget = t->high_water;
	while (*budget > 0) {
		--*budget;
		if (t->cursor >= t->high_water)
			t->cursor = 0;
		struct flow_entry *e = &t->entries[t->cursor++];
		if (e->state != FLOW_FREE && entry_is_expired(t, idles, e))
			return e;
	}
	return NULL;
}

// The oldest note's flow, if that is still evictable; the note is taken. There is one.
static struct flow_entry *take_note(struct flow_table *t)
{
	if (t->n_noted - t->n_taken > t->notes_mask + 1)
		t->n_taken = t->n_noted - t->notes_mask - 1; // the oldest notes were written over
	__builtin_prefetch(&t->entries[t->notes[(t->n_taken + 8) & t->notes_mask]]);
	struct flow_entry *e = &t->entries[t->notes[t->n_taken++ & t->notes_mask]];
	return flow_entry_is_evictable(e) ? e : NULL;
}

struct flow_entry *flow_table_take_evictable(struct flow_table *t, struct addr_ref dip, uint32_t budget)
{
	for (; budget > 0 && t->n_taken != t->n_noted; budget--) {
		struct flow_entry *e = take_note(t);
		if (e != NULL && addr_ref_equal(e->dip, dip))
			return e;
		if (e != NULL)
			flow_table_note(t, e);
	}
	return NULL;
}

void flow_table_tidy(struct flow_table *t, uint32_t budget)
{
	for (; budget > 0 && t->n_taken != t->n_noted; budget--) {
		const struct flow_entry *e = take_note(t);
		if (e != NULL)
			flow_table_note(t, e);
	}
}

struct flow_entry *flow_table_find_idle(struct flow_table *t, struct addr_ref dip, bool takes_idle, uint32_t budget)
{
	struct flow_entry *found = NULL;
	uint32_t found_idle_s = FLOW_IDLE_S - 1;
	for (budget = budget < t->high_water ? budget : t->high_water; budget > 0; budget--) {
		if (t->idle_cursor >= t->high_water)
			t->idle_cursor = 0;
		struct flow_entry *e = &t->entries[t->idle_cursor++];
		if (e->state == FLOW_FREE || !addr_ref_equal(e->dip, dip))
			continue;
		if (flow_entry_is_evictable(e))
			return e;
		uint32_t idle_s = flow_entry_idle_s(t, e);
		if (takes_idle && idle_s > found_idle_s) {
			found = e;
			found_idle_s = idle_s;
		}
	}
	return found;
}

uint32_t flow_table_expire(struct flow_table *t, struct mono_time now, uint32_t budget)
{
	flow_table_set_now(t, now);
	uint32_t n_removed = 0;
	for (struct flow_entry *e; (e = flow_table_next_expired(t, NULL, &budget)) != NULL; n_removed++)
		flow_table_remove(t, e);
	return n_removed;
}
