// The connections whose remote has sent a packet to the DIP itself, and not to a VIP (docs/reference/flows.md).
//
// Most of them have no flow. When the VM gets SNAT, a floating IP or an endpoint, this table tells their packets from
// those that must be translated. It stores only a tag of the hash of each reply key, so a lookup costs one cache line.
//
// Capacity: fixed. A full bucket forgets the connection that would expire first, so handshakes, datagrams and closed
// connections give way before an established one. The table lasts as long as the process. Threads: one owner.
#pragma once

#include "common/base/wide_compare.h"
#include "hostagent/core/flows/flow_state.h"

constexpr uint32_t DIRECT_BUCKETS = 8192;
constexpr uint32_t DIRECT_SLOTS = 8;
constexpr uint32_t DIRECT_SHORT_S = 300;
constexpr uint32_t DIRECT_ESTABLISHED_S = 366 * 86400;
constexpr uint32_t DIRECT_IS_CLOSING =
	1; // in `until_s`: the ACKs that follow a FIN must not prolong the entry for long

struct direct_bucket {
	uint32_t tags[DIRECT_SLOTS];
	uint32_t until_s[DIRECT_SLOTS];
};

struct direct_table {
	struct direct_bucket all[DIRECT_BUCKETS];
};

static inline uint32_t direct_table_index(uint64_t hash)
{
	return (uint32_t)(hash >> 32) % DIRECT_BUCKETS;
}

// Returns the slot of the live entry with this hash, or DIRECT_SLOTS if there is none.
static inline uint32_t direct_bucket_find(const struct direct_bucket *b, uint64_t hash, uint32_t now_s)
{
	const uint32_t slot = (uint32_t)__builtin_ctz(wide_find32(b->tags, (uint32_t)hash) | 1u << DIRECT_SLOTS);
	return slot < DIRECT_SLOTS && b->until_s[slot] > now_s ? slot : DIRECT_SLOTS;
}

static inline bool direct_table_has(const struct direct_table *t, uint64_t hash, uint32_t now_s)
{
	return direct_bucket_find(&t->all[direct_table_index(hash)], hash, now_s) < DIRECT_SLOTS;
}

// Returns the slot for a new entry: an expired one with the same tag, or else the one that expires first.
static inline uint32_t direct_bucket_choose(const struct direct_bucket *b, uint64_t hash)
{
	uint32_t slot = 0;
	for (uint32_t i = 0; i < DIRECT_SLOTS; i++) {
		if (b->tags[i] == (uint32_t)hash)
			return i;
		slot = b->until_s[i] < b->until_s[slot] ? i : slot;
	}
	return slot;
}

// Records a packet from the remote. `tcp_flags` is 0 for other protocols. Returns true if the connection is new.
static inline bool direct_table_note(struct direct_table *t, uint64_t hash, uint8_t tcp_flags, uint32_t now_s)
{
	struct direct_bucket *b = &t->all[direct_table_index(hash)];
	uint32_t slot = direct_bucket_find(b, hash, now_s);
	const bool is_new = slot == DIRECT_SLOTS;
	if (__builtin_expect(is_new, 0)) {
		slot = direct_bucket_choose(b, hash);
		b->tags[slot] = (uint32_t)hash;
		b->until_s[slot] = 0;
	}
	uint32_t closing = (tcp_flags & TCP_SYN) != 0 ? 0 : b->until_s[slot] & DIRECT_IS_CLOSING;
	if ((tcp_flags & (TCP_FIN | TCP_RST)) != 0)
		closing = DIRECT_IS_CLOSING;
	const bool is_established = (tcp_flags & TCP_ACK) != 0 && closing == 0;
	b->until_s[slot] =
		((now_s + (is_established ? DIRECT_ESTABLISHED_S : DIRECT_SHORT_S)) & ~DIRECT_IS_CLOSING) | closing;
	return is_new;
}

static inline void direct_table_remove(struct direct_table *t, uint64_t hash, uint32_t now_s)
{
	struct direct_bucket *b = &t->all[direct_table_index(hash)];
	const uint32_t slot = direct_bucket_find(b, hash, now_s);
	if (slot < DIRECT_SLOTS)
		b->until_s[slot] = 0;
}
