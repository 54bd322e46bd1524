// The memory of mux/core/path/limit_signs.h, and its rules. The worker and the filters share both.
#pragma once

#include "common/base/hash.h"
#include "common/model/limits.h"

#define LIMIT_SIGNS_SYNS 32768 // a later SYN replaces an earlier one
#define LIMIT_SIGNS_TCP_BYTES 32 // a header with MSS, window scaling and SACK in a SYN, or with timestamps later
#define LIMIT_WATCH_FLOOD_SYNS 100 // in a second: above that, only retransmissions show a client
#define SYN_TICK_US 62500u
#define SYN_RETRY_MIN_TICKS 12 // TCP retransmits a SYN after 1 s (RFC 6298 section 2.1), and then after 1 or 2 s
#define SYN_RETRY_MAX_TICKS 40

struct seen_syns { // all 0 at first
	struct seen_syn {
		uint32_t tag; // of its addresses and ports
		uint16_t isn : 15; // the lowest bits
		uint16_t is_dropped : 1;
		uint16_t tick;
	} syns[LIMIT_SIGNS_SYNS];
	uint32_t last_dropped_client[LIMIT_VIPS]; // a hash, by slot
};

// Hashes a client's address with the VIP's slot and the destination port. The port is included so that a scan of a
// range or of a floating IP does not count as one client.
static inline uint64_t seen_syns_hash_client(uint64_t src_start, uint64_t src_end, uint32_t slot, uint16_t dst_port)
{
	return hash_mix64(hash_mix64(src_start + ((uint64_t)slot << 16 | dst_port)) ^ src_end);
}

static inline uint64_t seen_syns_hash_connection(uint64_t client, uint16_t src_port)
{
	return hash_mix64(client + src_port);
}

// Records a SYN. Returns true if it is a retransmission of a dropped one.
static inline bool seen_syns_put(struct seen_syns *s, uint64_t connection, uint32_t seq, bool is_dropped, uint64_t us)
{
	const struct seen_syn syn = { (uint32_t)(connection >> 32), seq & 0x7fff, is_dropped,
		                          (uint16_t)(us / SYN_TICK_US) };
	const struct seen_syn before = s->syns[connection % LIMIT_SIGNS_SYNS];
	const uint16_t age = (uint16_t)(syn.tick - before.tick);
	s->syns[connection % LIMIT_SIGNS_SYNS] = syn;
	if (!before.is_dropped || before.tag != syn.tag || before.isn != syn.isn)
		return false;
	return age >= SYN_RETRY_MIN_TICKS && age <= SYN_RETRY_MAX_TICKS;
}

static inline bool seen_syns_has(const struct seen_syns *s, uint64_t connection)
{
	return s->syns[connection % LIMIT_SIGNS_SYNS].tag == connection >> 32;
}

// Records the client of a dropped SYN. Returns true if the VIP's previous dropped SYN came from the same client.
static inline bool seen_syns_note_dropped(struct seen_syns *s, uint64_t slot, uint64_t client)
{
	const bool is_same = s->last_dropped_client[slot] == (uint32_t)client;
	s->last_dropped_client[slot] = (uint32_t)client;
	return is_same;
}
