// The table of the connections that an agent has delivered to its machine or a VM (docs/internals/flow-records.md).
// The agent's filters write it, the worker maps and reads it, and both are compiled with this file.
//
// A tuple's hash chooses a block, and two sets of slots in it. Each slot has a record.
// The table lasts only as long as one program's filters, and no other version reads it.
#pragma once

#include <stddef.h>

#include "common/bpf/cache/layout.h"

#define RECORD_INLINE static inline __attribute__((always_inline))

// An address with the bytes of a struct ip_addr: IPv4 is mapped into IPv6.
struct shared_addr {
	uint32_t words[4];
};

// A connection as the machine sees it, in network byte order. An echo has its identifier as remote port, and other
// protocols without ports have 0.
struct shared_tuple {
	alignas(8) struct shared_addr local;
	struct shared_addr remote;
	uint16_t local_port;
	uint16_t remote_port;
	uint32_t protocol;
};

// ---- Records ----

enum record_phase : uint8_t {
	RECORD_OPEN,
	RECORD_SYN_SENT, // the machine has sent its SYN, or in the next phase its FIN
	RECORD_FIN_SENT,
	RECORD_CLOSED, // that FIN is acknowledged, or the machine has sent a RST
};

// For how many seconds after its last packet a record holds its slot, as a power of two. It stays for longer unless
// another flow needs the slot. A forged packet can earn no more than HOLD_CALM.
enum record_hold : uint8_t {
	HOLD_LOOSE = 3, // a handshake, a connection that has ended, or a single query to a busy port
	HOLD_BUSY = 6, // a longer datagram flow of a busy port
	HOLD_DIRECT = 8, // the most for a direct flow that is not remapped
	HOLD_CALM = 10, // any other datagram flow, or a connection that is closing
	HOLD_FORGOTTEN = 16, // an established connection whose flow has ended in the worker
	HOLD_SETTLED = 22, // any other established connection. This hold exceeds LIMIT_IDLE_S
};

// The events that carried packets cause in a flow. They can matter only in this order. Each has a byte of `events`.
enum record_event {
	EVENT_ASKED, // the client's SYN or first datagram
	EVENT_ANSWERED, // the machine's SYN-ACK or first datagram
	EVENT_COMPLETED, // the end of the handshake
	EVENT_CLIENT_FIN,
	EVENT_MACHINE_FIN,
	EVENT_CLIENT_RST,
	EVENT_MACHINE_RST,
	EVENT_NONE,
	EVENT_CLAMPS = EVENT_NONE, // the last byte counts the packets whose MSS was clamped
};

enum { RECORD_BYTE_BITS = 39 }; // a volume's low bits count its bytes, and the bits above them its packets

struct shared_record {
	struct shared_tuple tuple;
	uint64_t permit; // lets the filters carry the flow (layout.h); 0: the flow has none
	// The filters add to these three, and the worker takes the sums out.
	uint64_t volumes[2]; // from the client, and from the machine
	uint64_t events;
	uint64_t vip[2];
	uint32_t asked_us; // the time of EVENT_ASKED, by the program's CLOCK_BOOTTIME, like the next field
	uint32_t completed_us; // the time of the client's ACK, or of the machine's first datagram
	uint32_t awaited_ack; // the number that acknowledges the machine's SYN or FIN
	uint32_t client_seq; // the sequence number of the client's SYN, and later the one at which its bytes end
	uint32_t earlier; // 1 + the place of the tuple's previous connection, if that record was still dirty
	uint16_t vip_port;
	enum record_phase phase;
	enum record_hold hold;
	uint8_t syn_bytes; // the length of the SYN's TCP header
	uint8_t is_guess; // the flow's SYN was not seen
	uint8_t is_answered; // the machine has answered this datagram flow
	uint8_t has_client_fin;
	uint8_t was_reset; // either side has sent a RST, and the machine has not spoken since
	uint8_t is_new; // a filter has opened the flow, and the worker has not read that yet
	uint8_t is_forgotten; // the worker has ended the flow, so the client's next packet may open another one
	uint8_t kernel_only_state; // the state of a kernel-only flow, which has no entry in the flow table; otherwise 0
	// Only the worker writes the next two. They outlast the flow, so that the worker can correct its counts.
	uint32_t seen_s;
	uint16_t meter; // the meter that counts the flow as open; 0: none does
	uint8_t serial; // of a flow that a filter has opened: that of the record at `earlier`, plus one
	uint8_t is_of_vm : 1; // the flow is a VM's, and not the machine's
	// The flow bypasses the agent. The worker may still have another one with this tuple, so no filter opens a flow.
	uint8_t is_direct : 1;
	uint8_t remap : 4; // record_remap_port gives the client's own port for this number; 0: the tuple has that port
};

static_assert(sizeof(struct shared_record) == 128, "a record fills two cache lines");

// Resets a record for a new flow with this tuple. The fields that only the worker writes keep their values.
RECORD_INLINE void record_begin(struct shared_record *r, const struct shared_tuple *t)
{
	r->tuple = *t;
	__builtin_memset(&r->permit, 0, offsetof(struct shared_record, seen_s) - offsetof(struct shared_record, permit));
	r->hold = HOLD_LOOSE;
	r->is_of_vm = false;
	r->is_direct = false;
	r->remap = 0;
}

enum { RECORD_REMAPS = 15 };

// Returns a port's substitute of this number, or 0 if there is none. The same call turns the substitute back.
// Both lie on one side of 1024 and of 512, by which NFS and rsh trust a client. Later versions must keep this function.
RECORD_INLINE uint16_t record_remap_port(uint16_t wire_port, uint32_t remap)
{
	const uint16_t port = __builtin_bswap16(wire_port);
	const uint16_t other = (uint16_t)(port ^ (remap * 0x9e37 & (port < 1024 ? 511 : UINT16_MAX)));
	return port != 0 && (other < 1024) == (port < 1024) ? __builtin_bswap16(other) : 0;
}

RECORD_INLINE uint64_t record_event_bit(uint32_t event)
{
	return 1ull << 8 * event;
}

// Returns how often `event` occurs in a record's `events`.
RECORD_INLINE uint8_t record_count_events(uint64_t events, uint32_t event)
{
	return (uint8_t)(events >> 8 * event);
}

RECORD_INLINE bool record_is_event_of_machine(uint32_t event)
{
	return ((1u << EVENT_ANSWERED | 1u << EVENT_MACHINE_FIN | 1u << EVENT_MACHINE_RST) >> event & 1) != 0;
}

// Returns the TCP flags of a segment with this event. In the order of the events, they are SYN, SYN-ACK, ACK, FIN-ACK
// twice, and RST twice.
RECORD_INLINE uint8_t record_tcp_flags(uint32_t event)
{
	return (uint8_t)(0x04041111101202ull >> 8 * event);
}

// Returns true if a TCP connection has ended, so that neither side has anything to retransmit.
RECORD_INLINE bool record_is_over(const struct shared_record *r)
{
	return r->was_reset || (r->phase == RECORD_CLOSED && r->has_client_fin);
}

// ---- Blocks ----

// A block's slots fill eight pages, whose entries share one cache line of the page table. Smaller blocks would double
// the time of a lookup in a large table.
enum { RECORD_WAYS = 8, RECORD_SETS = 512, RECORD_SLOTS = RECORD_WAYS * RECORD_SETS };
enum { RECORD_SMALL_BLOCKS = 16 }; // the table always has these. The agent adds the large part when they are crowded
enum { NO_RECORD = -1 };

enum record_sync_state { RECORD_CLEAN, RECORD_DIRTY, RECORD_BEING_READ };

// A slot is one word, so that CPUs can race for it. All 0: it was never used.
union record_slot {
	struct {
		uint32_t tag; // 0: no lookup finds the record
		uint32_t until; // the tick at which the record's hold ends
	};
	uint64_t word;
};

// A record's *place* is the number of its block times RECORD_SLOTS, plus its slot. The small blocks come first.
struct record_block {
	union record_slot slots[RECORD_SLOTS];
	uint8_t dirty[RECORD_SLOTS]; // each record's dirty state, an enum record_sync_state
	uint32_t due_s; // only for the worker: no kernel-only flow of the block expires earlier
	alignas(128) struct shared_record records[RECORD_SLOTS];
};

// Flags for the groups of slots that have dirty records. They lie side by side, so the worker finds dirty records
// without reading blocks.
enum { RECORD_GROUP_SLOTS = 64, RECORD_GROUPS = 8, RECORD_SIGNED_SLOTS = RECORD_GROUPS * RECORD_GROUP_SLOTS };

union record_signs {
	uint8_t of_groups[RECORD_GROUPS];
	uint64_t word;
};

// Returns how many words of dirty flags (union record_signs) a table with this many large blocks needs.
RECORD_INLINE uint32_t record_count_signs(uint32_t n_large_blocks)
{
	return (RECORD_SMALL_BLOCKS + n_large_blocks) * (RECORD_SLOTS / RECORD_SIGNED_SLOTS);
}

enum { RECORD_TICKS_PER_S = 60 };

// Converts a time of the kernel's CLOCK_MONOTONIC to ticks.
RECORD_INLINE uint32_t record_tick(uint64_t ns)
{
	return (uint32_t)(ns >> 24);
}

// Returns the tick at which a hold (enum record_hold) ends if it begins at the tick `now`.
RECORD_INLINE uint32_t record_until(uint32_t now, uint32_t hold)
{
	return now + ((uint32_t)RECORD_TICKS_PER_S << hold);
}

// Returns the hold that a record gets. A VM's flow loses only time with its record, and a direct one nothing unless it
// is remapped. So both give way to the others.
RECORD_INLINE uint32_t record_hold_of(const struct shared_record *r)
{
	if (r->is_of_vm && r->hold > HOLD_BUSY)
		return HOLD_BUSY;
	return r->is_direct && r->remap == 0 && r->hold > HOLD_DIRECT ? HOLD_DIRECT : r->hold;
}

typedef uint64_t __attribute__((may_alias)) record_word;

RECORD_INLINE uint64_t record_hash(const struct shared_tuple *t, uint64_t seed)
{
	const record_word *w = (const record_word *)t;
	const uint64_t of_local = cache_absorb(cache_absorb(seed, w[0]), w[1]);
	return cache_absorb(cache_mix(cache_absorb(cache_absorb(of_local, w[2]), w[3]), w[4]), seed);
}

RECORD_INLINE bool record_has_tuple(const struct shared_record *r, const struct shared_tuple *t)
{
	const record_word *a = (const record_word *)&r->tuple;
	const record_word *b = (const record_word *)t;
	return ((a[0] ^ b[0]) | (a[1] ^ b[1]) | (a[2] ^ b[2]) | (a[3] ^ b[3]) | (a[4] ^ b[4])) == 0;
}

// Returns true if `before`, the record at r->earlier, still has the previous connection of r's tuple. Once the worker
// has read that connection, its slot can go to any other one, even to a later one with the same tuple.
RECORD_INLINE bool record_follows(const struct shared_record *r, const struct shared_record *before)
{
	return r->serial == (uint8_t)(before->serial + 1) && record_has_tuple(before, &r->tuple);
}

RECORD_INLINE uint32_t record_tag(uint64_t hash)
{
	return (uint32_t)hash | 1;
}

RECORD_INLINE uint32_t record_block_of(uint64_t hash, uint32_t n_blocks)
{
	return (uint32_t)((hash >> 32) * n_blocks >> 32);
}

// Returns the first slot of the hash's set in one half of its block.
RECORD_INLINE uint32_t record_set_of(uint64_t hash, uint32_t half)
{
	return (half * RECORD_SETS / 2 + (uint32_t)(hash >> (32 + 8 * half)) % (RECORD_SETS / 2)) * RECORD_WAYS;
}

// Returns the slot with the hash's tag, or NO_RECORD. The caller compares the tuple.
RECORD_INLINE int record_search(const struct record_block *b, uint64_t hash)
{
	const uint32_t left = record_set_of(hash, 0);
	const uint32_t right = record_set_of(hash, 1);
	const volatile union record_slot *of_first_set = &b->slots[left];
	const volatile union record_slot *of_right = &b->slots[right];
#pragma GCC unroll 8
	for (uint32_t way = 0; way < RECORD_WAYS; way++) {
		if (of_first_set[way].tag == record_tag(hash))
			return (int)(left + way);
		if (of_right[way].tag == record_tag(hash))
			return (int)(right + way);
	}
	return NO_RECORD;
}

// ---- Choosing a slot for a new record ----

// A slot's *worth* is the end of its hold, on a scale on which the present is RECORD_NOW. It is 0 for an unused one.
#define RECORD_NOW 0xf0000000u
#define RECORD_LASTING record_until(RECORD_NOW, HOLD_BUSY + 1)

// The slot that a new record would take in a set.
struct record_victim {
	uint64_t least; // the least worth in a set, times RECORD_SLOTS, plus that slot
	uint64_t n_lasting; // the number of records that no flood should evict
};

// Finds the least valuable slot of the set that begins at `first`, and counts the set's lasting records.
// It has no branch, since a CPU could predict none of them, and the verifier would follow them all.
RECORD_INLINE struct record_victim record_survey(const struct record_block *b, uint32_t first, uint32_t now)
{
	struct record_victim victim = { .least = (uint64_t)RECORD_SLOTS << 32 };
	const volatile union record_slot *set = &b->slots[first];
#pragma GCC unroll 8
	for (uint32_t way = 0; way < RECORD_WAYS; way++) {
		const uint64_t until = set[way].until;
		const uint64_t worth = (until + (RECORD_NOW - now)) & (-until >> 32);
		int64_t gain = (int64_t)(worth * RECORD_SLOTS + way - victim.least);
		int64_t if_less = gain >> 63;
		__asm__("" : "+r"(if_less)); // or the compiler would make a branch of it
		victim.least += (uint64_t)(gain & if_less);
		victim.n_lasting += (RECORD_LASTING - worth) >> 63;
		__asm__ volatile("" : "+r"(victim.least), "+r"(victim.n_lasting)); // or it would keep all ways on the stack
	}
	victim.least += first;
	return victim;
}

RECORD_INLINE uint64_t record_worth(struct record_victim victim)
{
	return victim.least / RECORD_SLOTS;
}

// Returns the rank of a set. A new record goes to the set with the lower rank. These criteria decide, in this order:
// - Fewer lasting records, if they take more than half of a set. That keeps the sets so even that none fills up with
//   them while the table is at most half full (Azar et al., "Balanced Allocations", 1994). If smaller differences
//   counted, a flow would lose its record while the other set has room.
// - The less valuable slot.
// - The earlier way, so that unused sets fill evenly.
RECORD_INLINE uint64_t record_rank(struct record_victim victim)
{
	const uint64_t n_lasting = victim.n_lasting > RECORD_WAYS / 2 ? victim.n_lasting : 0;
	return (n_lasting << 32 | record_worth(victim)) * RECORD_WAYS + victim.least % RECORD_WAYS;
}

// Chooses the slot for a new record, from the two sets of its hash.
RECORD_INLINE struct record_victim record_choose(const struct record_block *b, uint64_t hash, uint32_t now)
{
	const struct record_victim left = record_survey(b, record_set_of(hash, 0), now);
	const struct record_victim right = record_survey(b, record_set_of(hash, 1), now);
	return record_rank(right) < record_rank(left) ? right : left;
}
