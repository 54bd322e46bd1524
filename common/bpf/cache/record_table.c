#include "common/bpf/cache/record_table.h"

#include <string.h>

#include "common/base/check.h"
#include "common/packet/headers.h"

enum {
	CROWDED_SHARE = 6, // the rest of the small part must last until the large one is there
	DATAGRAM_IDLE_S = 300, // the default timeout of a UDP flow
};

static uint32_t first_place_of(const struct record_table *t, uint64_t hash, bool is_large)
{
	if (is_large)
		return (RECORD_SMALL_BLOCKS + record_block_of(hash, t->n_large)) * RECORD_SLOTS;
	return record_block_of(hash, RECORD_SMALL_BLOCKS) * RECORD_SLOTS;
}

int record_table_find(const struct record_table *t, const struct shared_tuple *tuple)
{
	const uint64_t hash = record_hash(tuple, t->seed);
	for (int is_large = 1; is_large >= 0; is_large--) {
		const uint32_t first = first_place_of(t, hash, is_large);
		const struct record_block *b = record_table_block(t, first);
		const int slot = b != nullptr ? record_search(b, hash) : NO_RECORD;
		if (slot != NO_RECORD && record_has_tuple(&b->records[slot], tuple))
			return (int)first + slot;
	}
	return NO_RECORD;
}

uint16_t record_table_find_port(const struct record_table *t, const struct shared_tuple *tuple)
{
	struct shared_tuple seen = *tuple;
	for (uint32_t remap = 0; remap <= RECORD_REMAPS; remap++) {
		seen.remote_port = record_remap_port(tuple->remote_port, remap);
		const int place = record_table_find(t, &seen);
		const struct shared_record *r = place != NO_RECORD ? record_table_at(t, (uint32_t)place) : nullptr;
		if (r != nullptr && !r->is_direct && r->remap == remap)
			return seen.remote_port;
	}
	return tuple->remote_port;
}

bool record_table_has_unread_handshake(const struct record_table *t, const struct shared_tuple *tuple)
{
	const int place = record_table_find(t, tuple);
	if (place == NO_RECORD)
		return false;
	const struct shared_record *r = record_table_at(t, (uint32_t)place);
	const uint64_t events = __atomic_load_n(&r->events, __ATOMIC_RELAXED);
	return record_count_events(events, EVENT_COMPLETED) != 0 && !record_is_over(r);
}

void record_table_end_permit(const struct record_table *t, const struct shared_tuple *tuple, bool has_ended)
{
	const int place = record_table_find(t, tuple);
	struct shared_record *r = place != NO_RECORD ? record_table_at(t, (uint32_t)place) : nullptr;
	if (r == nullptr || r->is_new || r->is_direct || r->remap != 0)
		return;
	r->permit = 0;
	if (!has_ended || r->is_forgotten)
		return;
	r->is_forgotten = true;
	if (record_hold_of(r) == HOLD_SETTLED) {
		union record_slot *slot = &record_table_block(t, (uint32_t)place)->slots[place % RECORD_SLOTS];
		slot->until -= record_until(0, HOLD_SETTLED) - record_until(0, HOLD_FORGOTTEN);
	}
}

void record_table_disown(const struct record_table *t, const struct shared_tuple *tuple)
{
	const int place = record_table_find(t, tuple);
	if (place == NO_RECORD)
		return;
	struct shared_record *r = record_table_at(t, (uint32_t)place);
	r->permit = 0;
	r->is_direct = true;
	r->is_forgotten = false;
}

// A datagram flow has no end, so the machine may still send after its hold.
static bool is_in_use(const struct record_block *b, uint32_t slot, uint32_t now)
{
	const uint32_t until = __atomic_load_n(&b->slots[slot].until, __ATOMIC_RELAXED);
	if (until == 0)
		return false;
	if (until - now <= record_until(0, HOLD_SETTLED))
		return true;
	return now - until < DATAGRAM_IDLE_S * RECORD_TICKS_PER_S && b->records[slot].tuple.protocol != IP_PROTO_TCP;
}

// The hash has a secret seed, so one block stands for all.
bool record_table_is_crowded(const struct record_table *t, uint32_t now)
{
	uint32_t n = 0;
	for (uint32_t slot = 0; slot < RECORD_SLOTS; slot++)
		n += is_in_use(t->small, slot, now);
	return n > RECORD_SLOTS / CROWDED_SHARE;
}

// ---- Before the filters are attached ----

static uint32_t add(struct record_table *t, const struct shared_tuple *tuple)
{
	const uint64_t hash = record_hash(tuple, t->seed);
	const uint32_t first = first_place_of(t, hash, t->large != nullptr);
	struct record_block *b = record_table_block(t, first);
	const uint32_t slot = record_choose(b, hash, t->loaded).least % RECORD_SLOTS;
	b->slots[slot].tag = record_tag(hash);
	record_begin(&b->records[slot], tuple);
	return first + slot;
}

static void set_hold(struct record_table *t, uint32_t place, enum record_hold hold)
{
	struct shared_record *r = record_table_at(t, place);
	r->hold = (uint8_t)hold;
	record_table_block(t, place)->slots[place % RECORD_SLOTS].until = record_until(t->loaded, record_hold_of(r));
}

uint32_t record_table_put(struct record_table *t, const struct shared_tuple *tuple, enum record_hold hold)
{
	const int found = record_table_find(t, tuple);
	const uint32_t place = found != NO_RECORD ? (uint32_t)found : add(t, tuple);
	struct shared_record *r = record_table_at(t, place);
	set_hold(t, place, hold > r->hold ? hold : r->hold);
	r->is_guess = r->hold == HOLD_LOOSE;
	return place;
}

void record_table_assign(struct record_table *t, uint32_t place, bool is_direct, uint32_t remap)
{
	struct shared_record *r = record_table_at(t, place);
	struct shared_tuple of_client = r->tuple;
	r->remap = remap & RECORD_REMAPS;
	r->is_direct = is_direct;
	r->is_guess = false;
	set_hold(t, place, r->hold);
	of_client.remote_port = record_remap_port(of_client.remote_port, remap);
	const int rival = is_direct ? NO_RECORD : record_table_find(t, &of_client);
	r = rival != NO_RECORD ? record_table_at(t, (uint32_t)rival) : nullptr;
	if (r == nullptr || r->is_direct || r->remap != 0)
		return;
	// The flow table knows no remaps, so it has claimed this tuple by mistake. A filter would give a free one to the
	// flow's next datagram.
	r->is_direct = true;
	if (r->tuple.protocol == IP_PROTO_TCP)
		record_table_block(t, (uint32_t)rival)->slots[rival % RECORD_SLOTS].word = 0;
}

struct shared_tuple record_tuple_of_report(const struct cache_report *r)
{
	const bool is_reply = r->key.action == CACHE_REPLY;
	struct shared_tuple t = { .local_port = (be16)(is_reply ? r->key.ports : r->ports >> 16),
		                      .remote_port = (be16)(is_reply ? r->key.ports >> 16 : r->ports),
		                      .protocol = r->key.protocol };
	memcpy(&t.local, is_reply ? r->key.src : r->addr, sizeof t.local);
	memcpy(&t.remote, is_reply ? r->key.dst : r->key.src, sizeof t.remote);
	return t;
}

static enum record_event event_of_report(const struct cache_report *r)
{
	const bool is_reply = r->key.action == CACHE_REPLY;
	if (r->key.protocol != IP_PROTO_TCP || (r->tcp_flags & TCP_SYN) != 0)
		return is_reply ? EVENT_ANSWERED : EVENT_ASKED;
	if ((r->tcp_flags & TCP_RST) != 0)
		return is_reply ? EVENT_MACHINE_RST : EVENT_CLIENT_RST;
	if ((r->tcp_flags & TCP_FIN) != 0)
		return is_reply ? EVENT_MACHINE_FIN : EVENT_CLIENT_FIN;
	return is_reply ? EVENT_NONE : EVENT_COMPLETED;
}

static enum record_hold hold_after(const struct cache_report *r, enum record_event event)
{
	if (r->key.protocol != IP_PROTO_TCP)
		return HOLD_CALM;
	return event == EVENT_COMPLETED ? HOLD_SETTLED : HOLD_LOOSE;
}

static void note_report(struct shared_record *r, const struct cache_report *report, enum record_event event)
{
	const bool is_reply = report->key.action == CACHE_REPLY;
	memcpy(r->vip, is_reply ? report->addr : report->key.dst, sizeof r->vip);
	r->vip_port = (be16)(is_reply ? report->ports : report->key.ports >> 16);
	r->is_of_vm = (report->traits & CACHE_OF_VM) != 0;
	if ((report->traits & CACHE_OPENED) != 0) {
		r->is_new = true;
		r->events = 0;
		r->asked_us = (uint32_t)(report->time_ns / 1000);
		r->syn_bytes = report->l4_bytes;
	}
	if (report->time_ns != 0)
		r->completed_us = (uint32_t)(report->time_ns / 1000);
	if (event == EVENT_ANSWERED)
		r->awaited_ack = report->seq + 1;
	if (!is_reply)
		r->client_seq = report->seq + report->payload_bytes + (event == EVENT_CLIENT_FIN);
	r->volumes[is_reply] += (uint64_t)report->n_packets << RECORD_BYTE_BITS | report->bytes;
	if (event != EVENT_NONE)
		r->events |= record_event_bit(event);
}

uint32_t record_table_put_report(struct record_table *t, const struct cache_report *report)
{
	const struct shared_tuple tuple = record_tuple_of_report(report);
	const enum record_event event = event_of_report(report);
	const uint32_t place = record_table_put(t, &tuple, hold_after(report, event));
	struct record_block *b = record_table_block(t, place);
	CHECK(b != nullptr);
	note_report(&b->records[place % RECORD_SLOTS], report, event);
	if (b->records[place % RECORD_SLOTS].events >= record_event_bit(EVENT_MACHINE_FIN)) // or a RST
		set_hold(t, place, HOLD_CALM);
	b->dirty[place % RECORD_SLOTS] = RECORD_DIRTY;
	record_table_postpone(t, place);
	return place;
}

// ---- Dirty records ----

static uint8_t *dirty_byte_at(const struct record_table *t, uint32_t place)
{
	return &record_table_block(t, place)->dirty[place % RECORD_SLOTS];
}

// Takes the lowest byte out of a word whose bytes have at most one bit, and returns its number.
static uint32_t take_byte(uint64_t *word)
{
	const uint32_t number = (uint32_t)__builtin_ctzll(*word) / 8;
	*word &= *word - 1;
	return number;
}

static void add_dirty_of_group(const struct record_table *t, uint32_t group, struct record_batch *batch)
{
	const record_word *words = (const record_word *)dirty_byte_at(t, group);
	const struct shared_record *records = record_table_at(t, group);
	for (uint32_t i = 0; i < RECORD_GROUP_SLOTS / sizeof *words; i++) {
		for (uint64_t dirty = __atomic_load_n(&words[i], __ATOMIC_ACQUIRE); dirty != 0;) {
			const uint32_t slot = i * (uint32_t)sizeof *words + take_byte(&dirty);
			__builtin_prefetch(&records[slot].tuple, 1);
			__builtin_prefetch(&records[slot].events, 1);
			batch->places[batch->n++] = group + slot;
		}
	}
}

// Finds all groups first, and then all records, so that it waits for their memory only twice.
uint32_t record_table_find_dirty(const struct record_table *t, uint32_t place, struct record_batch *ret_batch)
{
	const uint32_t end = record_table_count_blocks(t) * RECORD_SLOTS;
	uint32_t groups[RECORD_BATCH_GROUPS + RECORD_GROUPS];
	uint32_t n = 0;
	for (; n < RECORD_BATCH_GROUPS && place < end; place += RECORD_SIGNED_SLOTS) {
		uint64_t *word = &t->signs[place / RECORD_SIGNED_SLOTS].word;
		if (__atomic_load_n(word, __ATOMIC_RELAXED) == 0)
			continue;
		for (uint64_t signs = __atomic_exchange_n(word, 0, __ATOMIC_SEQ_CST); signs != 0;)
			groups[n++] = place + take_byte(&signs) * RECORD_GROUP_SLOTS;
	}
	for (uint32_t i = 0; i < n; i++)
		__builtin_prefetch(dirty_byte_at(t, groups[i]), 1);
	ret_batch->n = 0;
	for (uint32_t i = 0; i < n; i++)
		add_dirty_of_group(t, groups[i], ret_batch);
	return place < end ? place : 0;
}

bool record_table_is_dirty(const struct record_table *t, uint32_t place)
{
	return __atomic_load_n(dirty_byte_at(t, place), __ATOMIC_ACQUIRE) == RECORD_DIRTY;
}

void record_table_postpone(const struct record_table *t, uint32_t place)
{
	uint8_t *sign = &t->signs[place / RECORD_SIGNED_SLOTS].of_groups[place / RECORD_GROUP_SLOTS % RECORD_GROUPS];
	__atomic_store_n(sign, true, __ATOMIC_RELAXED);
}

// A filter writes in the opposite order, so no packet is counted before its event, and each packet leaves its record
// dirty.
struct record_reading record_table_begin_reading(const struct record_table *t, uint32_t place)
{
	struct shared_record *r = record_table_at(t, place);
	struct record_reading reading;
	__atomic_store_n(dirty_byte_at(t, place), RECORD_BEING_READ, __ATOMIC_RELAXED);
	reading.volumes[0] = __atomic_exchange_n(&r->volumes[0], 0, __ATOMIC_SEQ_CST);
	reading.volumes[1] = __atomic_exchange_n(&r->volumes[1], 0, __ATOMIC_SEQ_CST);
	reading.events = __atomic_exchange_n(&r->events, 0, __ATOMIC_SEQ_CST);
	return reading;
}

void record_table_end_reading(const struct record_table *t, uint32_t place)
{
	uint8_t expected = RECORD_BEING_READ;
	(void)__atomic_compare_exchange_n(dirty_byte_at(t, place), &expected, RECORD_CLEAN, false, __ATOMIC_SEQ_CST,
	                                  __ATOMIC_RELAXED);
}
