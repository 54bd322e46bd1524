// The agent's flows: which client's packets belong to which VM, findable from both directions.
//
// One entry per flow, and one index whose buckets are single cache lines of signatures and references:
//
//   inbound key  (remote, VIP:port, protocol) --+                      +--> entry { remote, VIP, DIP, ports, state, seen }
//   reply key    (remote, DIP:port, protocol) --+--> bucket(s) --ref --+
//
// A key has a primary bucket and, when that one was full, an alternative that follows from the signature; a bucket counts
// what it sent away, so that a lookup normally touches two lines: the bucket and the entry. Lookups come in
// stages (hash, prefetch bucket, prefetch entry, compare), so that a burst waits for memory once and not per packet.
//
// Everything lies in ONE block of the caller's, without pointers, so that it works at whatever address it is mapped:
//
//   [ header | entries | padding to a page | addresses of IPv6 | padding to a page ][ index | notes | links | meters ]
//     ^ flow_table_persistent_bytes: worth keeping in a file                           ^ rebuilt by attach, never trusted
//
// IPv6: an entry has 32 bits for each address (common/packet/addr_ref.h): the handles of DIP and VIP, and the remote's hash under the
// block's seed, always, also when the remote has a handle. Beside the entry lie the three addresses themselves: a key of IPv6 carries
// the whole remote, and a flow is found when that is the same. Handles are the process's: attach gives them anew.
//
// A process that is killed at any instruction leaves a block that flow_table_attach accepts: an entry's fields are written
// before the state byte that makes it exist, and free list and index are made anew. What else is wrong in a block (other
// magic, layout, size, owner; a field out of range; an entry whose check does not fit its addresses; a key twice) means
// that somebody else wrote to it: attach refuses it, changes nothing, and the caller starts with an empty table.
//
// Capacity: fixed. Memory per flow: 32 bytes of entry, 25.6 of index, 2.7 to 5.4 of notes, 9 of links, 6 for meters, 4 for its age, and 48 of addresses, which only IPv6 touches: they
// need no memory before there is a DIP of it (lacks_room6). Full:
// insert fails, and its caller (flows.h) makes room: of flows that have expired (flow_table_next_expired), then of those that are evictable,
// then of those that are idle. Cost: O(1) each, expiry is a scan in small portions.
//
// Loose flows (flow_state.h) are found in the order in which they became so by notes: a ring of entries, written when a flow begins or ends, and
// read only when room is wanted. A note may be out of date (the entry has another flow, or its flow is established by now): who
// reads it looks at the entry. The oldest are lost when there are more than the ring holds; flow_table_find_idle finds their flows, too.
// Keys are hashed with the block's own random seed, so that nobody outside can choose keys that collide.
// Source of the idea: Fan et al., "Cuckoo Filter" (CoNEXT 2014), for the alternative bucket from the signature.
// Threads: one owner.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/mono.h"
#include "common/base/bytes.h"
#include "common/base/compiler.h"
#include "common/base/hash.h"
#include "common/base/wide_compare.h"
#include "common/packet/addr_handles.h"
#include "hostagent/core/flows/flow_state.h"

#define FLOW_TABLE_CAPACITY_MIN 16u
#define FLOW_TABLE_CAPACITY_MAX (1u << 28)
#define FLOW_TABLE_LAYOUT_VERSION 8u
// Layout 7 is attached, too, since releases up to 0.7.0 leave it when they stop. It has no FLOW_QUERY and none of the
// states behind it, no shown ports, and no flows that a VM began without translation.
#define FLOW_TABLE_LAYOUT_OLDEST 7u

// What a flow is, addresses and ports as the wire has them. VIP:port equals DIP:port for a connection that goes to the
// DIP itself: known, but not rewritten.
struct flow_tuple {
	struct addr_ref remote;
	struct addr_ref vip;
	struct addr_ref dip;
	be16 remote_port;
	be16 vip_port;
	be16 dip_port;
	uint8_t protocol;
	bool
		as_is; // the VM sees VIP:dip_port and sends from it. Only SNAT has another vip_port, and there is no shown port
	be16 shown_port; // what the VM sees in the place of remote_port; 0: remote_port itself
	const uint8_t *remote6; // of IPv6: the remote's 16 bytes; else NULL
};

// A VM that serves two VIPs on one port cannot tell the connections apart that a client has to both from one port of its own. So it is
// shown another client port for the second one: the flow's shown port. In the place of its protocol the entry has one of these, which no
// flow can have (ip_protocol_is_tunnel). The burst path compares entries with packets as they lie, and so takes it for another flow:
// its packets go the scalar path, and those of all other flows pay nothing. Such an entry is *escaped*.
//
// An as_is flow is escaped, too, since its reply key has the VIP in place of the DIP. Its shown port is 0, and as_is_protocol has its protocol.
enum { FLOW_TCP_SHOWN_PORT = IP_PROTO_IPIP, FLOW_UDP_SHOWN_PORT = IP_PROTO_IP6 };

// The addresses of a flow of IPv6.
struct flow_addrs {
	uint8_t dip[IP6_ADDR_BYTES];
	uint8_t remote[IP6_ADDR_BYTES];
	uint8_t vip[IP6_ADDR_BYTES];
};

// The order of the fields makes both keys of a flow lie in it as they lie in a packet, source before destination:
// remote, VIP and their ports inbound; DIP, remote and their ports in a reply.
struct flow_entry {
	struct addr_ref dip;
	struct addr_ref remote;
	struct addr_ref vip;
	be16 dip_port;
	be16 remote_port;
	be16 vip_port;
	uint8_t protocol; // or FLOW_TCP_SHOWN_PORT, FLOW_UDP_SHOWN_PORT: flow_entry_protocol
	uint8_t
		state; // enum flow_state, with FLOW_IS_SNAT, FLOW_HAS_FASTPATH and FLOW_IS_PACKED; written last when a flow begins, first when it ends
	union {
		uint32_t seen_s; // when the last packet came, seconds of the edge's clock
		uint32_t next_free; // while the state is FLOW_FREE
	};
	union {
		uint32_t check; // of the addresses and ports
		struct {
			uint16_t short_check; // the same of a flow with a shown port,
			be16 shown_port; // and that
		};
		struct {
			uint8_t as_is_check; // these two replace short_check
			uint8_t as_is_protocol;
		};
		struct addr_ref way; // while it is packed: as in struct fastpath_flow, like the next two
	};
	union {
		struct {
			uint16_t ip_delta; // what rewriting does to a checksum (rewrite.h): of the addresses,
			uint16_t l4_delta; // and of addresses and ports
		};
		uint32_t vm_isn; // while the state is FLOW_SYN_ACK: the sequence number of the VM's SYN-ACK
		uint32_t direct_mark; // of a flow without translation: flow_entry_is_direct
		struct addr_ref passed_to; // while flow_entry_is_passed: the DIP that has the connection; none: unknown
		uint32_t asked_ms; // while it is FLOW_UDP_DOUBTED: since when the client has asked in vain; 0: it has not
		struct {
			uint16_t config; // of both the lower 16 bits
			uint16_t waits_ms;
		};
	};
};

// A packet's addresses and ports as it has them, source before destination, as words (so that they stay in registers).
// Inbound: from the remote to the VIP. Reply: from the DIP to the remote.
struct flow_key {
	uint64_t addrs;
	uint32_t ports;
	uint8_t protocol;
	uint8_t direction; // enum flow_direction
	const uint8_t *remote6; // of IPv6: the remote's 16 bytes; else NULL
};

#define FLOW_BUCKET_SLOTS 10

struct flow_bucket {
	uint16_t signatures[FLOW_BUCKET_SLOTS]; // 0: the slot is empty
	uint16_t n_elsewhere; // references that belong here but live in their alternative
	uint16_t elsewhere_bits; // flow_signature_bit of each, and of earlier ones. It spares most new flows a cache miss
	uint32_t refs[FLOW_BUCKET_SLOTS]; // entry << 2 | is_alternative << 1 | direction
} __attribute__((aligned(64)));

_Static_assert(sizeof(struct flow_entry) == 32, "two entries fill a cache line");
_Static_assert(offsetof(struct flow_entry, vip) == offsetof(struct flow_entry, remote) + 4 &&
                   offsetof(struct flow_entry, remote) == offsetof(struct flow_entry, dip) + 4 &&
                   offsetof(struct flow_entry, vip_port) == offsetof(struct flow_entry, remote_port) + 2 &&
                   offsetof(struct flow_entry, remote_port) == offsetof(struct flow_entry, dip_port) + 2,
               "the keys lie in the entry as in a packet");
_Static_assert(sizeof(struct flow_bucket) == 64, "a bucket is a cache line");

// Of the lists of flows by client (hostagent/core/flows/client_flows.h): one for each entry, then the heads of the lists. All 0 at first.
struct flow_link {
	uint32_t to[2]; // the next link and the previous one, as offsets from this one
};

#define FLOWS_PER_CLIENT_LIST 8u

struct flow_table_header;

struct flow_table {
	struct flow_bucket *buckets;
	struct flow_entry *entries;
	struct flow_addrs *addrs6; // as many
	struct addr_handles *handles; // borrowed; NULL: IPv4 only
	bool lacks_room6; // the addresses have no memory yet: to a flow of IPv6 the table is full
	uint64_t seed;
	uint32_t n_buckets;
	uint32_t capacity;
	uint32_t n_flows;
	uint32_t n_escaped; // flows with a shown port, and as_is ones
	uint32_t n_as_is;
	uint32_t free_head;
	uint32_t high_water; // no entry from here on was ever used: expiry need not look
	uint32_t cursor; // where expiry goes on
	uint32_t idle_cursor; // where the search for idle flows goes on
	uint32_t *notes; // of evictable flows: entries, the oldest at n_taken
	uint32_t notes_mask;
	uint64_t n_noted; // both count on
	uint64_t n_taken;
	uint32_t now_s;
	struct flow_link *links;
	// One of each for each entry, all 0 at first (path/conntrack/metering.h).
	uint32_t *handshakes;
	uint16_t *meters;
	uint32_t *began_s; // for each entry: when its flow began, maybe with FLOW_BEGAN_EARLIER
	uint32_t n_usable; // the entries from here on are not touched, and need no memory. At first it is the capacity
	bool cannot_grow; // there is no memory for further entries
};

// The connection is older than its time says: it was picked up midway, or another process saw it begin.
constexpr uint32_t FLOW_BEGAN_EARLIER = 1u << 31;

// Returns how many flows the table can hold at present.
static inline uint32_t flow_table_room(const struct flow_table *t)
{
	return t->cannot_grow ? t->n_usable : t->capacity;
}

// Of a block for `capacity` flows (FLOW_TABLE_CAPACITY_MIN to _MAX); the persistent part is at its start, whole pages.
size_t flow_table_bytes(uint32_t capacity);
size_t flow_table_persistent_bytes(uint32_t capacity);

// The persistent part without the addresses of IPv6.
size_t flow_table_persistent_bytes_ip4(uint32_t capacity);

// Makes an empty table in a block (64-byte aligned). `seed` is random; `owner` says whose it is and since when (a hash of
// host and boot): attach wants the same. `names` may be NULL: no flow of IPv6 can be inserted then.
void flow_table_init(struct flow_table *t, void *block, uint32_t capacity, uint64_t seed, uint64_t owner,
                     struct addr_handles *handles, struct mono_time now);

// Turns a block of zeroes into an empty table that can be attached.
void flow_table_write_header(void *block, uint32_t capacity, uint64_t seed, uint64_t owner);

// Takes over a block of `n_bytes` that another process left, with all of its flows: what has expired is found later, when what VIPs
// say is known. DIPs and VIPs of IPv6 get their handles (of the thread that gives handles). ERR_VERSION: another layout,
// owner or capacity; ERR_MALFORMED: damaged; ERR_NO_MEMORY: for handles; the sentence says what. On failure the persistent part is as
// it was, but for handles, which mean nothing in it.
NODISCARD int flow_table_attach(struct flow_table *t, void *block, size_t n_bytes, uint32_t capacity, uint64_t owner,
                                struct addr_handles *handles, struct mono_time now, struct error *err);

// The same for a block whose flows lie in its first `used_bytes`, and which is all zero after its persistent part.
// Only those entries become usable, and the others are not touched.
NODISCARD int flow_table_attach_sparse(struct flow_table *t, void *block, size_t used_bytes, uint32_t capacity,
                                       uint64_t owner, struct addr_handles *handles, struct mono_time now,
                                       struct error *err);

// For how many flows a block was made, when its header is whole and of this layout and owner; else 0.
uint32_t flow_table_capacity_of(const void *block, size_t n_bytes, uint64_t owner);

// Inserts all flows of `from`, with their states and times, into the empty table t, which has the same handles. Returns how many found
// no room.
uint32_t flow_table_copy(struct flow_table *t, const struct flow_table *from);

// Where the table keeps the version of the newest configuration that its flows began under; 0: not known.
uint64_t *flow_table_config_version(const struct flow_table *t);

// When flows of open connections were last lost, by now_s plus 1, or 0 for never (path/conntrack/losses.h).
struct flow_losses {
	uint32_t own_s; // in a bucket of the flow's own DIP
	uint32_t moved_s; // in any bucket
};

// Returns where the table keeps those times.
struct flow_losses *flow_table_losses(const struct flow_table *t);

// Sets how many entries flows may take: from high_water up to the capacity.
void flow_table_set_usable(struct flow_table *t, uint32_t n);

// The time that lookups, inserts and touches work with; once per burst.
void flow_table_set_now(struct flow_table *t, struct mono_time now);

// A new flow in an enum flow_state, maybe with FLOW_IS_SNAT. The caller has looked up both of its keys and found neither.
// NULL when the table is full.
struct flow_entry *flow_table_insert(struct flow_table *t, const struct flow_tuple *tuple, uint32_t state);

void flow_table_remove(struct flow_table *t, struct flow_entry *entry);

// What that will look at is on its way.
void flow_table_prefetch_removal(const struct flow_table *t, const struct flow_entry *entry);

// Looks at up to *budget entries, going on where it stopped, for one that was silent for too long, by what VIPs say (`idles`, or
// NULL): the caller removes it and asks again. NULL: the budget is used up.
struct flow_entry *flow_table_next_expired(struct flow_table *t, const struct flow_idles *idles, uint32_t *budget);

// The flow of this DIP that has been evictable for longest, among the next `budget` notes; NULL: there is none. The caller removes it. Notes of
// other DIPs' flows count as new from then on.
struct flow_entry *flow_table_take_evictable(struct flow_table *t, struct addr_ref dip, uint32_t budget);

// Looks at the next `budget` notes, and forgets those that are out of date; the others count as new from then on.
void flow_table_tidy(struct flow_table *t, uint32_t budget);

// Of the flows of this DIP among the next `budget` entries, going on where it stopped: an evictable one, else (with `takes_idle`) the one
// that was silent for longest, if that is FLOW_IDLE_S at least. NULL: there is none.
#define FLOW_IDLE_S 60u
struct flow_entry *flow_table_find_idle(struct flow_table *t, struct addr_ref dip, bool takes_idle, uint32_t budget);

// Removes what has expired among the next `budget` entries, whatever VIPs say. Returns how many. (Not for a table whose SNAT flows
// are counted.)
uint32_t flow_table_expire(struct flow_table *t, struct mono_time now, uint32_t budget);

static inline bool flow_table_is_full(const struct flow_table *t)
{
	return t->free_head == UINT32_MAX;
}

static inline bool flow_entry_is_escaped(const struct flow_entry *e)
{
	return __builtin_expect(ip_protocol_is_tunnel(e->protocol), 0);
}

static inline bool flow_entry_is_as_is(const struct flow_entry *e)
{
	return flow_entry_is_escaped(e) && e->shown_port == 0;
}

// Gives an entry the protocol and the shown port of a tuple that needs an escape. The caller sets its check afterwards.
static inline void flow_entry_escape(struct flow_entry *e, const struct flow_tuple *t)
{
	e->protocol = t->protocol == IP_PROTO_TCP ? FLOW_TCP_SHOWN_PORT : FLOW_UDP_SHOWN_PORT;
	e->shown_port = t->shown_port;
	e->as_is_protocol = t->protocol;
}

// Makes the entry that a flow would have, outside of any table and without its deltas. If it returned the entry, GCC
// would build it twice.
static HOT_PATH void flow_entry_make(const struct flow_tuple *t, uint8_t state, struct flow_entry *ret_entry)
{
	*ret_entry = (struct flow_entry){ .dip = t->dip,
		                              .remote = t->remote,
		                              .vip = t->vip,
		                              .dip_port = t->dip_port,
		                              .remote_port = t->remote_port,
		                              .vip_port = t->vip_port,
		                              .protocol = t->protocol,
		                              .state = state };
	if (t->shown_port != 0 || t->as_is)
		flow_entry_escape(ret_entry, t);
}

// The VM's own address in the flow's packets.
static inline struct addr_ref flow_entry_addr_at_vm(const struct flow_entry *e)
{
	return flow_entry_is_as_is(e) ? e->vip : e->dip;
}

// Does the VM see another port of the remote than its own?
static inline bool flow_entry_has_shown_port(const struct flow_entry *e)
{
	return flow_entry_is_escaped(e) && e->shown_port != 0;
}

static inline uint8_t flow_entry_protocol(const struct flow_entry *e)
{
	if (!flow_entry_is_escaped(e))
		return e->protocol;
	if (flow_entry_is_as_is(e))
		return e->as_is_protocol;
	return e->protocol == FLOW_TCP_SHOWN_PORT ? IP_PROTO_TCP : IP_PROTO_UDP;
}

// The remote's port as the VM sees it.
static inline be16 flow_entry_port_at_vm(const struct flow_entry *e)
{
	return __builtin_expect(flow_entry_has_shown_port(e), 0) ? e->shown_port : e->remote_port;
}

// Several VMs may open connections from one port of a VIP to one remote. So where an as_is flow changes the port, its reply key has this in place
// of the VIP. It looks like a hash (addr_ref.h), which no VM may send from. It is not unique: compare the VIP and DIP of the flow that it finds.
static inline struct addr_ref flow_sender_tag(struct addr_ref vip, struct addr_ref dip)
{
	return (struct addr_ref){ (uint32_t)hash_mix64((uint64_t)vip.value << 32 | dip.value) | 0xf0 };
}

// The key, in that direction, of a flow.
struct flow_key flow_entry_key(const struct flow_table *t, const struct flow_entry *e, enum flow_direction direction);
struct flow_key flow_tuple_key(const struct flow_tuple *t, enum flow_direction direction);

// ---- Lookup, inline because it is the packet path ----

static inline struct flow_key flow_key_make(struct addr_ref src, struct addr_ref dst, be16 src_port, be16 dst_port,
                                            uint8_t protocol, enum flow_direction direction)
{
	return (struct flow_key){
		.addrs = src.value | (uint64_t)dst.value << 32,
		.ports = src_port | (uint32_t)dst_port << 16,
		.protocol = protocol,
		.direction = (uint8_t)direction,
	};
}

// The hash that a remote of IPv6 has in this table.
static inline struct addr_ref flow_table_addr_hash(const struct flow_table *t, const uint8_t *addr)
{
	return addr_hash(addr, t->seed);
}

// The addresses of an entry; they mean something when it is of IPv6.
static inline struct flow_addrs *flow_table_addrs(const struct flow_table *t, const struct flow_entry *e)
{
	return &t->addrs6[e - t->entries];
}

static inline bool flow_entry_is_ip6(const struct flow_entry *e)
{
	return addr_ref_is_handle(e->dip);
}

static inline struct flow_tuple flow_entry_tuple(const struct flow_table *t, const struct flow_entry *e)
{
	return (struct flow_tuple){
		.remote = e->remote,
		.vip = e->vip,
		.dip = e->dip,
		.remote_port = e->remote_port,
		.vip_port = e->vip_port,
		.dip_port = e->dip_port,
		.protocol = flow_entry_protocol(e),
		.as_is = flow_entry_is_as_is(e),
		.shown_port = flow_entry_is_escaped(e) ? e->shown_port : 0,
		.remote6 = flow_entry_is_ip6(e) ? flow_table_addrs(t, e)->remote : NULL,
	};
}

// Multiplies and folds: every bit of both words reaches every bit of the result (Wang Yi's wyhash).
static inline uint64_t flow_mix(uint64_t a, uint64_t b)
{
#ifdef __x86_64__ // GCC moves a product of 128 bits through further registers, or through the stack
	uint64_t high;
	__asm__("mulq %2" : "+a"(a), "=d"(high) : "r"(b) : "cc");
	return a ^ high;
#else
	unsigned __int128 product = (unsigned __int128)a * b;
	return (uint64_t)product ^ (uint64_t)(product >> 64);
#endif
}

static inline uint64_t flow_table_hash(const struct flow_table *t, const struct flow_key *k)
{
	uint64_t rest = k->ports | (uint64_t)k->protocol << 32 | (uint64_t)k->direction << 40;
	return flow_mix(flow_mix(k->addrs ^ t->seed, rest ^ 0xa0761d6478bd642fULL), t->seed ^ 0xe7037ed1a0b428dbULL);
}

static inline uint16_t flow_signature(uint64_t hash)
{
	return (uint16_t)(hash | 0x8000); // never that of an empty slot
}

static inline uint16_t flow_signature_bit(uint16_t signature)
{
	return (uint16_t)(1u << signature % 16);
}

static inline bool flow_bucket_may_have_sent(const struct flow_bucket *b, uint16_t signature)
{
	return ((uint32_t)b->elsewhere_bits >> signature % 16 & 1) != 0;
}

static inline struct flow_bucket *flow_table_bucket(const struct flow_table *t, uint64_t hash)
{
	return &t->buckets[hash_reduce(hash, t->n_buckets)];
}

// Stage 1: the bucket is on its way.
static inline void flow_table_prefetch(const struct flow_table *t, uint64_t hash)
{
	__builtin_prefetch(flow_table_bucket(t, hash));
}

// Which slots hold the signature: two bits per slot, as the byte mask of the comparison gives them.
static inline uint32_t flow_bucket_match(const struct flow_bucket *b, uint16_t signature)
{
	return wide_find16(b, signature) & ((1u << (2 * FLOW_BUCKET_SLOTS)) - 1);
}

static inline uint32_t flow_match_slot(uint32_t match)
{
	return (uint32_t)__builtin_ctz(match) / 2;
}

static inline uint32_t flow_match_next(uint32_t match)
{
	match &= match - 1;
	return match & (match - 1);
}

#define FLOW_NO_CANDIDATE UINT32_MAX

// The first entry with this signature in the alternative bucket.
__attribute__((pure)) uint32_t flow_table_candidate_elsewhere(const struct flow_table *t, uint64_t hash);

// The entry that most likely has the key. FLOW_NO_CANDIDATE: none has it. `b` is the hash's bucket.
static HOT_PATH uint32_t flow_table_candidate_in(const struct flow_table *t, const struct flow_bucket *b, uint64_t hash)
{
	const uint32_t match = flow_bucket_match(b, flow_signature(hash));
	if (__builtin_expect(match != 0, 1))
		return load32((const uint16_t *)b->refs + (uint32_t)__builtin_ctz(match)) >> 2; // two bits a slot
	return __builtin_expect(!flow_bucket_may_have_sent(b, flow_signature(hash)), 1)
	           ? FLOW_NO_CANDIDATE
	           : flow_table_candidate_elsewhere(t, hash);
}

static HOT_PATH uint32_t flow_table_candidate(const struct flow_table *t, uint64_t hash)
{
	return flow_table_candidate_in(t, flow_table_bucket(t, hash), hash);
}

// Stage 2: prefetches the candidate, and returns it.
static HOT_PATH uint32_t flow_table_prefetch_entry(const struct flow_table *t, uint64_t hash)
{
	const uint32_t candidate = flow_table_candidate(t, hash);
	if (candidate == FLOW_NO_CANDIDATE)
		return candidate;
	__builtin_prefetch(&t->entries[candidate]);
	__builtin_prefetch(&t->meters[candidate]);
	return candidate;
}

// The same of IPv6: the remote lies in one more line. Packets take the other two addresses from their handles.
static inline uint32_t flow_table_prefetch_entry6(const struct flow_table *t, uint64_t hash)
{
	uint32_t candidate = flow_table_prefetch_entry(t, hash);
	if (candidate == FLOW_NO_CANDIDATE)
		return candidate;
	__builtin_prefetch(&t->addrs6[candidate].remote);
	return candidate;
}

static inline bool ip6_addr_equal(const uint8_t *a, const uint8_t *b)
{
	return wide_is_zero(wide_load(a, 0) ^ wide_load(b, 0));
}

// Never of an escaped entry.
static inline bool flow_entry_has_key(const struct flow_table *t, const struct flow_entry *e, const struct flow_key *k)
{
	const uint8_t *addrs = (const uint8_t *)(k->direction == FLOW_INBOUND ? &e->remote : &e->dip);
	const uint8_t *ports = (const uint8_t *)(k->direction == FLOW_INBOUND ? &e->remote_port : &e->dip_port);
	return load64(addrs) == k->addrs && load32(ports) == k->ports && e->protocol == k->protocol &&
	       (k->remote6 == NULL || ip6_addr_equal(flow_table_addrs(t, e)->remote, k->remote6));
}

// The other bucket of what is in this one; its own inverse.
static inline uint32_t flow_table_alternative(const struct flow_table *t, uint32_t bucket_idx, uint16_t signature)
{
	uint32_t turn = hash_reduce(hash_mix64(signature), t->n_buckets);
	return turn >= bucket_idx ? turn - bucket_idx : turn + t->n_buckets - bucket_idx;
}

// The flow, or NULL.
struct flow_entry *flow_table_lookup(const struct flow_table *t, const struct flow_key *k, uint64_t hash);

static inline enum flow_state flow_entry_state(const struct flow_entry *e)
{
	return (enum flow_state)(e->state & FLOW_STATE_MASK);
}

static inline bool flow_entry_is_begun_by_vm(const struct flow_entry *e)
{
	return (e->state & FLOW_IS_SNAT) != 0;
}

static inline bool flow_entry_is_snat(const struct flow_entry *e)
{
	return flow_entry_is_begun_by_vm(e) && !addr_ref_equal(e->vip, e->dip);
}

// Is it, existing, a connection that came through a VIP's endpoint (not of SNAT, not to the DIP itself)?
static inline bool flow_entry_is_balanced(const struct flow_entry *e)
{
	return !flow_entry_is_begun_by_vm(e) && !addr_ref_equal(e->vip, e->dip);
}

// Is it a flow without translation that the walls allow no longer?
static inline bool flow_entry_is_forbidden(const struct flow_entry *e)
{
	return ((1u << FLOW_FORBIDDEN | 1u << FLOW_UDP_FORBIDDEN) >> flow_entry_state(e) & 1) != 0 &&
	       addr_ref_equal(e->vip, e->dip);
}

// Is it a connection that a failover has closed, and whose backend may still have it (path/conntrack/failover.h)?
static inline bool flow_entry_is_aborted(const struct flow_entry *e)
{
	return flow_entry_state(e) == FLOW_FORBIDDEN && !addr_ref_equal(e->vip, e->dip);
}

// The state of a flow that is not of SNAT; of one that is, none of enum flow_state.
static inline uint32_t flow_entry_served_state(const struct flow_entry *e)
{
	return e->state & (FLOW_STATE_MASK | FLOW_IS_SNAT);
}

// Returns true if the entry only says that its DIP has passed the connection to another one (path/conntrack/passing.h).
static inline bool flow_entry_is_passed(const struct flow_entry *e)
{
	return e->dip_port == 0 && e->vip_port != 0 && flow_entry_served_state(e) == FLOW_REFUSED;
}

// Has the VM not heard yet that the client has its SYN-ACK? (Not of SNAT.) A client whose SYN came to two VMs acknowledges what
// one of them said, and its packets may come to the other one.
static inline bool flow_entry_is_half_open(const struct flow_entry *e)
{
	uint32_t state = flow_entry_served_state(e);
	return state == FLOW_SYN || state == FLOW_SYN_ACK || state == FLOW_REFUSED;
}

// Can a packet with this acknowledgement be for the VM of a half-open flow: has the VM sent what it acknowledges? With TCP Fast
// Open (RFC 7413 section 4.2) that may be some data, too.
#define FLOW_EARLY_BYTES 0xffffu
static inline bool flow_entry_is_answer(const struct flow_entry *e, uint32_t ack)
{
	return flow_entry_served_state(e) == FLOW_SYN_ACK && ack - e->vm_isn <= FLOW_EARLY_BYTES;
}

// Both halves are zero in one's complement, so the mark leaves a flow's deltas valid. Computed ones never equal it.
#define FLOW_DIRECT_MARK 0xffffu

// Returns true if the flow's remote has sent a packet to the DIP itself. A flow without translation may lack that
// proof, since the walls also track unanswered connections and those of whole VIPs.
static inline bool flow_entry_is_direct(const struct flow_entry *e)
{
	return e->direct_mark == FLOW_DIRECT_MARK && addr_ref_equal(e->vip, e->dip);
}

static inline void flow_entry_mark_direct(struct flow_entry *e)
{
	if (addr_ref_equal(e->vip, e->dip))
		e->direct_mark = FLOW_DIRECT_MARK;
}

// The VM sent a SYN with this sequence number, and the flow was touched with it.
// A copy of a flow gets its direct mark this way, too.
static inline void flow_entry_note_isn(struct flow_entry *e, uint32_t isn)
{
	if (isn == FLOW_DIRECT_MARK)
		flow_entry_mark_direct(e);
	if ((e->state & FLOW_STATE_MASK) == FLOW_SYN_ACK)
		e->vm_isn = isn;
}

// Is it only guessed so far that the client speaks to the VIP? (The flow was adopted from the VM's side; one of SNAT never is.)
static inline bool flow_entry_is_guess(const struct flow_entry *e)
{
	return flow_entry_served_state(e) == FLOW_UNCONFIRMED_OUT;
}

// Does nobody lose an established connection with it? A RST that came in may have been forged, but what came through an endpoint is
// made anew from the next packet of either side.
static inline bool flow_entry_is_evictable(const struct flow_entry *e)
{
	return (FLOW_EVICTABLE_STATES >> (e->state & FLOW_STATE_MASK) & 1) != 0 ||
	       flow_entry_served_state(e) == FLOW_RESET_IN;
}

// Is the place of its deltas taken?
static inline bool flow_state_lacks_deltas(enum flow_state state)
{
	return ((1u << FLOW_SYN_ACK | 1u << FLOW_UDP_DOUBTED) >> state & 1) != 0;
}

// Notes that a flow is evictable from now on; those that begin are noted by insert.
static inline void flow_table_note_at(struct flow_table *t, uint32_t entry_idx)
{
	t->notes[t->n_noted++ & t->notes_mask] = entry_idx;
}

static inline void flow_table_note(struct flow_table *t, const struct flow_entry *e)
{
	flow_table_note_at(t, (uint32_t)(e - t->entries));
}

// The state moves on as the packet says.
void flow_entry_move(const struct flow_table *t, struct flow_entry *e, enum flow_direction direction,
                     uint8_t tcp_flags);

// Its state is another one, whatever came. One that becomes FLOW_UDP_DOUBTED is not packed.
void flow_entry_turn(const struct flow_table *t, struct flow_entry *e, enum flow_state state);

// Does a packet leave this state as it is, and the flow has its deltas? `state` may be with FLOW_HAS_FASTPATH: none is steady then.
static inline bool flow_state_is_steady(uint32_t state, enum flow_direction direction, uint8_t tcp_flags)
{
	bool is_plain_data = (tcp_flags & (TCP_SYN | TCP_FIN | TCP_RST)) == 0;
	uint64_t steady = 1u << FLOW_ESTABLISHED | 1u << FLOW_UDP | 1u << FLOW_ICMP;
	steady |= direction == FLOW_INBOUND ? 1u << FLOW_UDP_IN : 1u << FLOW_QUERY;
	return is_plain_data && (steady >> state & 1) != 0;
}

// Nearly all packets are so, and go on with no more questions.
static inline bool flow_entry_is_steady(const struct flow_entry *e, enum flow_direction direction, uint8_t tcp_flags)
{
	return flow_state_is_steady(e->state & (FLOW_STATE_MASK | FLOW_HAS_FASTPATH), direction, tcp_flags);
}

static inline bool flow_entry_has_fastpath(const struct flow_entry *e)
{
	return (e->state & FLOW_HAS_FASTPATH) != 0;
}

static inline bool flow_entry_is_packed(const struct flow_entry *e)
{
	return (e->state & FLOW_IS_PACKED) != 0;
}

// A steady flow of IPv4 that has a state of Fastpath gets these for its check and its deltas; and has its own again.
void flow_entry_pack(struct flow_entry *e, struct addr_ref way, uint16_t config, uint16_t waits_ms);
void flow_entry_unpack(const struct flow_table *t, struct flow_entry *e);

// The copy of a flow that moves may be dated ahead (flow_copy.h).
static inline uint32_t flow_entry_idle_s(const struct flow_table *t, const struct flow_entry *e)
{
	return t->now_s > e->seen_s ? t->now_s - e->seen_s : 0;
}

// A packet of the flow came: its idle time begins anew; that is all for a steady one.
static inline void flow_entry_see(const struct flow_table *t, struct flow_entry *e)
{
	if (e->seen_s != t->now_s)
		e->seen_s = t->now_s;
}

// A packet of the VM comes, and the flow was not touched with it yet. What a socket asks after a pause is another look-up, maybe of another
// socket that got the VM's port since.
#define FLOW_NEXT_QUERY_S 2u
static inline void flow_entry_note_pause(const struct flow_table *t, struct flow_entry *e)
{
	if (flow_entry_state(e) == FLOW_ANSWERED && flow_entry_idle_s(t, e) >= FLOW_NEXT_QUERY_S)
		e->state = (uint8_t)((e->state & ~FLOW_STATE_MASK) | FLOW_QUERY);
}

// The same with any packet: its state moves on, too.
static inline void flow_entry_touch(const struct flow_table *t, struct flow_entry *e, enum flow_direction direction,
                                    uint8_t tcp_flags)
{
	flow_entry_see(t, e);
	if (!flow_entry_is_steady(e, direction, tcp_flags))
		flow_entry_move(t, e, direction, tcp_flags);
}
