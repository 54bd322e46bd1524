// The memory of the flow cache (flow_cache.h). A worker and the tc filters (common/bpf/lib/cache.h) both map it,
// and both are compiled with this file. It lasts only as long as one program's filters. Another version reads nothing
// of it but the reports, which it asks for with a struct cache_request.
#pragma once

#include <stdint.h>

#include "common/bpf/cache/punt.h"

// A program on a shared uplink sends a packet to this MAC address to have the kernel route it. The address never
// appears on the wire.
#define SHARED_NEXT_HOP 0x02, 0x41, 0x6e, 0x61, 0x6e, 0x74

#define CACHE_DEADLINE_US 60000000u // how long the filters go on without a worker

enum { CACHE_WAYS = 8, CACHE_PROBES = 16 }; // an entry lies in the first of CACHE_PROBES sets that had room
enum { CACHE_FREE, CACHE_CLOSED, CACHE_FIRST_TAG };

// ---- Entries ----

// CACHE_WRAP and CACHE_SERVE have *port entries*, which hold for all clients of one port of a VIP.
enum cache_action {
	CACHE_WRAP, // a mux encapsulates the packet for `addr`, or for the DIP that `table` chooses
	CACHE_UNWRAP, // an agent takes the packet out of any tunnel, and delivers it with `addr` as its destination
	CACHE_REPLY, // an agent sends a packet of the machine or a VM on with `addr` as its source
	CACHE_SERVE, // the previous two in one, for plain flows, which have records instead of entries (records.h)
};

// Identifies a packet as it arrives, without its tunnel. IPv4 addresses are mapped into IPv6, and addresses and ports
// are in network byte order. In a port entry, the source port is 0. So is the source at a mux. An agent has the
// tunnel's destination there, since several of its DIPs can serve one port.
struct cache_key {
	uint64_t src[2];
	uint64_t dst[2];
	uint32_t ports;
	uint16_t protocol;
	uint16_t action; // enum cache_action
};

static inline bool cache_addr_is_ip6(const uint64_t addr[2])
{
	return addr[0] != 0 || (uint32_t)addr[1] != 0xffff0000u;
}

// Bytes are those of the packets without their tunnels. The counts wrap around.
struct cache_counts {
	uint64_t bytes;
	uint64_t denied_bytes; // includes the bytes of packets above a limit
	uint32_t packets;
	uint32_t denied; // packets that the access list has denied
	union {
		struct {
			uint32_t with_history; // those of `packets` whose bucket had other owners
			uint32_t pinned; // those of `with_history` that followed a pin
		};
		struct { // An entry with a port map forwards nothing. It counts its drops in `denied` and `bytes`.
			uint32_t unleased; // those of `denied` whose port a DIP could lease
			uint32_t later_fragments; // those of `denied` without a port
		};
	};
};

// Counts of the packets that a mux's limits have dropped, and of the signs of real clients
// (mux/core/path/limit_signs.h).
enum cache_limit_count {
	CACHE_OVER_SYN,
	CACHE_OVER_PPS,
	CACHE_OVER_BPS,
	CACHE_OVER_SHARE,
	CACHE_MID_STREAM,
	CACHE_SYNS,
	CACHE_SYNS_RETRIED,
	CACHE_SYNS_IN_A_ROW,
	CACHE_LIMIT_COUNTS
};

// One cache line, in two arena slots (counters.h).
struct cache_counters {
	struct cache_counts counts;
	uint32_t of_limits[CACHE_LIMIT_COUNTS];
};

// The traits of an agent's entry.
enum cache_trait {
	CACHE_IS_BARE = 1, // the packets arrive without a tunnel
	CACHE_IS_STATELESS = 2, // the worker has no flow for the packets
	CACHE_TAKES_LARGE = 4, // the VM's interface need not segment a large frame that has been in a tunnel
};

// A plain packet to a mux's endpoint needs only the first cache line.
struct cache_entry {
	// The worker writes these before the tag, and never changes them.
	struct cache_key key;
	// The first arena slots of a bucket table, an access list and a mux's limits. 0: there is none.
	uint32_t table;
	uint32_t list;
	union {
		uint32_t limits;
		uint32_t link; // at an agent, the interface of the VM that gets or sends the packets. 0: the machine does
	};
	uint32_t counters; // their first slot, plus CACHE_PER_CPU if each CPU has its own. 0: the filters write `counts`
	uint16_t mtu; // applies to the packet without its tunnel
	uint8_t may_open; // the filters also carry packets that begin a flow
	union {
		// A hint that the table has CACHE_BUCKETS_MIN << bucket_shift buckets, or else an enum cache_mux_kind.
		uint8_t bucket_shift;
		uint8_t traits; // at an agent, a set of enum cache_trait
	};
	union {
		// A mux sets these while the agent of the server `addr` may be restarting: the bucket table from before, and
		// the ref by which pins name that server's DIP.
		struct {
			uint32_t earlier_table;
			uint32_t awaited;
		};
		struct { // at an agent
			uint16_t vm_mac[3]; // with `link`
			uint16_t port; // of the VM or the machine, whose usage counts the packets
		};
	};
	uint32_t ports; // the ports with which the packet leaves
	uint64_t addr[2];
	uint16_t reply_mtu; // only for CACHE_SERVE, like `mss`
	uint16_t mss;
	// The worker changes this to revoke the entry's permits (cache_permit).
	uint32_t version;
	struct cache_counts counts;
};

struct cache_set {
	uint16_t tags[CACHE_WAYS];
	uint32_t n_passed; // entries that found this set full. Without any, a search ends here
	uint32_t checks[CACHE_WAYS]; // more bits of each entry's hash
	uint32_t padding[3];
	struct cache_entry entries[CACHE_WAYS];
};

static_assert(sizeof(struct cache_set) == 64 + CACHE_WAYS * 128, "each entry begins a cache line");

// Other versions write zeros over this struct to stop the cache, so it must keep its size.
struct cache_head {
	uint64_t until_ns; // CLOCK_MONOTONIC. The worker keeps this ahead, and the filters carry nothing after it
	uint64_t forwards_until_ns; // the filters keep this ahead while the machine forwards delivered packets
	uint64_t seed;
};

// ---- The arena: counters, and copies of bucket tables and access lists (cache_arena.h) ----

enum {
	OWNERS_PER_SLOT = 16,
	NARROW_OWNERS_PER_SLOT = 32,
	DIPS4_PER_SLOT = 4,
	ROOTS_PER_SLOT = 8,
	ARENA_SLOTS_PER_LINE = 2
};
enum { ARENA_SLOTS_STEP = 8192, ARENA_SLOTS_PER_CHUNK = 1 << 19, CACHE_SETS_PER_CHUNK = 256 };
enum { CACHE_PER_CPU = 1 };
enum { CACHE_BUCKETS_MIN = 1009 }; // common/model/maglev.h

// Returns the arena's initial number of slots: one for each entry, rounded up to whole pages.
// Chunks follow these slots (common/bpf/loader/arena_chunks.h).
static inline uint32_t cache_count_first_slots(uint32_t n_sets)
{
	return (n_sets * CACHE_WAYS + ARENA_SLOTS_STEP - 1) / ARENA_SLOTS_STEP * ARENA_SLOTS_STEP;
}

struct cache_growth {
	uint32_t n_wanted; // the chunks that the worker wants. The control thread writes the other fields
	uint32_t n_chunks;
	uint32_t has_failed;
};

// Returns the first arena slot of the counters that this CPU writes. `ref` is an entry's `counters`.
static inline uint32_t cache_counters_slot(uint32_t ref, uint32_t cpu)
{
	const uint32_t is_per_cpu = ref & CACHE_PER_CPU;
	return ref - is_per_cpu + is_per_cpu * cpu * ARENA_SLOTS_PER_LINE;
}

// The header that precedes each copy in the arena. Only the worker reads it.
struct cache_block {
	uint64_t id;
	uint32_t n_slots; // the block's slots, including this header
	uint32_t n_holders;
	uint32_t next; // the next block in its hash chain
	uint32_t older; // the previous one of the blocks that were added since the last sweep
};

// The head of a bucket table. The slots of its owners follow it, and then those of its DIPs. A mux's owners are as in
// endpoint_table.h. An agent's table has no DIPs, and an owner is 1 if a flow of that bucket cannot be anywhere else.
struct cache_table {
	uint32_t n_buckets;
	uint32_t n_dips;
	uint16_t n_pinnable; // pins can name this many DIPs, which come first; the others are stand-ins
	uint16_t mark;
	uint8_t is_by_client;
	uint8_t moves_pins;
	uint8_t is_narrow; // an owner has one byte
	uint8_t is_ip4; // all tunnel destinations are IPv4, and each DIP is a struct cache_dip4
};

// Returns the distance, in arena slots, from the head of a bucket table to its DIPs.
static inline uint32_t cache_dips_offset(uint32_t n_buckets, bool is_narrow)
{
	if (is_narrow)
		return 1 + (n_buckets + NARROW_OWNERS_PER_SLOT - 1) / NARROW_OWNERS_PER_SLOT;
	return 1 + (n_buckets + OWNERS_PER_SLOT - 1) / OWNERS_PER_SLOT;
}

struct cache_dip {
	uint64_t tunnel_dst[2];
	uint32_t ref; // the number by which pins name the DIP
};

struct cache_dip4 {
	uint32_t tunnel_dst;
	uint32_t ref;
};

// Expands a DIP of an IPv4 table to the general form, with a mapped address.
static inline struct cache_dip cache_dip_of4(struct cache_dip4 dip)
{
	return (struct cache_dip){ { 0, (uint64_t)dip.tunnel_dst << 32 | 0xffff0000u }, dip.ref };
}

// The head of an access list (common/model/access_list.h). The slots of its roots follow it, and then one slot for each
// node.
struct cache_list {
	uint32_t root_bits;
	uint32_t first_node; // an arena slot
};

struct cache_node {
	uint64_t has_node;
	uint64_t allows;
	uint32_t first_node;
};

// A VIP's limits at a mux. The prices are those of struct policy_limits.
struct cache_limits {
	uint64_t syn;
	uint64_t packet;
	uint64_t bits;
	uint16_t burst_ms; // 0: only the mux's max_pps applies
	uint16_t weight; // the weight of the VIP's fair share
	uint16_t slot;
	uint16_t is_service; // real clients may send to this port (mux/core/path/limit_signs.h)
};

union arena_slot {
	struct cache_limits limits;
	struct cache_counts counts;
	uint32_t of_limits[CACHE_LIMIT_COUNTS];
	struct cache_block block;
	struct cache_table table;
	struct cache_dip dip;
	struct cache_dip4 dips4[DIPS4_PER_SLOT];
	uint16_t owners[OWNERS_PER_SLOT];
	uint8_t narrow_owners[NARROW_OWNERS_PER_SLOT];
	struct cache_list list;
	uint32_t roots[ROOTS_PER_SLOT];
	struct cache_node node;
};

// A struct pin_set of the mux, which keeps its pins in this memory.
enum { CACHE_PIN_WAYS = 6 };
struct cache_pins {
	uint32_t tags[CACHE_PIN_WAYS];
	uint32_t dips[CACHE_PIN_WAYS];
	uint16_t hints[CACHE_PIN_WAYS];
	uint32_t used;
};

// ---- The control block: the state that belongs to no entry ----

enum { PUNT_SEQ_MARK = 0xa7fe, CACHE_LANE_BITS = 13, CACHE_LANES = 1 << CACHE_LANE_BITS, CACHE_REASON_BITS = 5 };

// A punt sequence number. The filters write it into a punted packet, in the place of a MAC address that the program
// does not need. All versions have the mark and the lane in the same place.
struct __attribute__((packed)) punt_seq {
	uint16_t mark;
	uint32_t lane : CACHE_LANE_BITS;
	uint32_t has_reason : 1; // always set, since a worker of 0.7.0 reads it
	uint32_t reason : CACHE_REASON_BITS; // enum punt_reason
	uint32_t number : 13;
};

static_assert(sizeof(struct punt_seq) == 6, "a ticket replaces a MAC address");
static_assert(PUNT_OF_FILTERS_END <= 1 << CACHE_REASON_BITS, "a ticket can name each reason");

// The punt sequence of the flows that hash to one lane. The flow with this tag is punted while `last` and `done`
// differ, since the program may still have one of its packets.
struct cache_lane {
	uint16_t tag;
	// The number of entries that the lane's flows have. Most lanes have none, and the filters then skip the search.
	uint16_t n_entries;
	uint16_t last; // the last punt sequence number that the filters gave out
	uint16_t done; // the punt sequence number of the last packet that has left the worker
};

// A connection to a server whose agent may be restarting.
enum { CACHE_WAITERS = 4096 };
struct cache_waiter {
	uint32_t tag;
	uint32_t position; // identifies the connection's last segment
	uint32_t seen_ms;
	uint32_t has_left; // the connection now goes where the present table says
};

enum { PUNT_LIST_MAX = 32 };
struct cache_prefix {
	uint64_t addr[2];
	uint64_t mask[2];
};

// The punt list of one family: the clients whose packets no port entry carries.
struct punt_list {
	uint32_t n;
	uint32_t port; // clients with this source port are punted, too
	uint8_t first_bytes[256]; // 0: no listed address begins with this byte. Only the control block's copy has these
	struct cache_prefix prefixes[PUNT_LIST_MAX];
};

// Returns the first byte of an address. For IPv4, that is the first byte behind the prefix of the mapping.
static inline uint8_t cache_first_byte(const uint64_t addr[2], uint32_t is_ip6)
{
	return (uint8_t)(is_ip6 ? addr[0] : addr[1] >> 32);
}

// Returns true if this source address or source port is on the punt list.
static inline int punt_list_matches(const struct punt_list *list, const uint64_t src[2], uint16_t src_port)
{
	for (uint32_t i = 0; i < PUNT_LIST_MAX && i < list->n; i++) {
		const struct cache_prefix *p = &list->prefixes[i];
		if ((((src[0] & p->mask[0]) ^ p->addr[0]) | ((src[1] & p->mask[1]) ^ p->addr[1])) == 0)
			return 1;
	}
	return src_port == list->port;
}

// A mux's outer sources of one family. A CRC chooses among them, so each bit of the choice is the parity of some bits
// of the flow's key.
enum { CACHE_SOURCE_BITS = 4, CACHE_KEY_WORDS = 5 };
struct cache_sources {
	uint64_t first[2];
	uint32_t n; // a power of two; 0: the mux uses its own address
	uint32_t ttl;
	uint64_t masks[2][CACHE_SOURCE_BITS][CACHE_KEY_WORDS]; // for packets without ports, and with them
};

// The gateways of one family that a mux on a dedicated uplink uses. Each MAC address is the low 48 bits of a word.
enum { CACHE_GATEWAYS = 16 };
struct cache_gateways {
	uint64_t n;
	uint64_t macs[CACHE_GATEWAYS];
};

// The traits of a report: the packet has begun its flow, and that flow is a VM's. A request has CACHE_OF_VM if the
// agent that asks knows that trait.
// The last two belong to the reports of CACHE_RECORD_FORMAT.
enum { CACHE_OPENED = 1, CACHE_OF_VM = 2, CACHE_DIRECT = 4, CACHE_ESTABLISHED = 8 };

// A packet that an agent's filters have carried, as they describe it to the next agent.
struct cache_report {
	struct cache_key key;
	uint64_t addr[2]; // as in an entry, like `ports`
	uint32_t ports;
	uint32_t bytes;
	uint64_t time_ns; // CLOCK_BOOTTIME, only of a packet that may begin a flow or answer its beginning; otherwise 0
	uint32_t seq;
	uint32_t ack;
	uint16_t n_packets;
	uint16_t payload_bytes;
	uint8_t l4_bytes; // the length of the TCP or UDP header
	uint8_t tcp_flags;
	uint16_t traits;
	uint64_t remap; // only in CACHE_RECORD_FORMAT, as in a record
};

struct cache_control {
	uint64_t hash_seed; // a struct flow_hash_key
	uint64_t hash_of_identifier;
	uint64_t is_listening; // this worker or the next agent will read further events of flows
	uint64_t has_pins; // only for a mux. A lookup in an empty pin table would still wait for memory
	struct punt_list punt_lists[2]; // the punt lists of IPv4 and IPv6
	struct cache_sources sources[2];
	struct cache_gateways gateways[2];
	struct cache_growth growth;
	struct cache_lane lanes[CACHE_LANES];
	// The low byte of each lane's tag. Most packets read only these, which take less of a CPU's cache.
	uint8_t short_tags[CACHE_LANES];
	struct cache_waiter waiters[CACHE_WAITERS];
	uint64_t n_remaps; // the flows that an agent's filters have remapped since the worker last counted them
	// In a time namespace, the program's clocks are ahead of the filters' by these amounts, modulo 2^64.
	uint64_t monotonic_offset_ns;
	uint64_t boottime_offset_ns;
	uint64_t padding[7]; // each opening writes the next field, so that must share no cache line with those above
	// The TCP connections that an agent's filters may still open. CPUs that race for the last one make it negative.
	int64_t n_spare_openings;
};

// A new agent sends this frame to the filters of its predecessor. They stop opening flows, fill in a report, and
// send the frame back. Change the format's number with any change of a report.
// CACHE_RECORD_FORMAT asks for the records that do not follow from the flow table, instead of the unread events.
// CACHE_USAGE_FORMAT asks for the usage of the port `index` (usage_layout.h).
enum { CACHE_REQUEST_TYPE = 0x88b5, CACHE_REPORT_FORMAT = 1, CACHE_RECORD_FORMAT = 2, CACHE_USAGE_FORMAT = 3 };
struct cache_request {
	uint8_t macs[12];
	uint16_t ether_type;
	uint16_t format; // 0 in the answer: there is no such report
	uint64_t index; // the number of the wanted report among the unread ones
	struct cache_report report;
};

// ---- Keys and places ----

static inline uint64_t cache_mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15ull;
	return (hash ^ hash >> 32) * 0xff51afd7ed558ccdull;
}

static inline uint64_t cache_absorb(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15ull;
	return hash ^ hash >> 32;
}

// Returns the hash of a key. The destination comes first, so that the keys of a flow and of its port share that work.
static inline uint64_t cache_hash(const struct cache_key *k, uint64_t seed)
{
	const uint64_t rest = k->ports | (uint64_t)k->protocol << 32 | (uint64_t)k->action << 48;
	uint64_t hash = cache_absorb(cache_absorb(seed, k->dst[0]), k->dst[1]);
	if ((k->src[0] | k->src[1]) != 0)
		hash = cache_absorb(cache_absorb(hash, k->src[0]), k->src[1]);
	return cache_mix(hash, rest);
}

static inline uint32_t cache_set_of(uint64_t hash, uint32_t n_sets)
{
	return (uint32_t)((hash >> 32) * n_sets >> 32);
}

// Returns the set to try for this hash after `probe` full ones.
static inline uint32_t cache_probed_set_of(uint64_t hash, uint32_t probe, uint32_t n_sets)
{
	return cache_set_of(hash + probe * (hash << 32), n_sets);
}

// Returns the way of its set that an entry with this hash gets if that way is free.
static inline uint32_t cache_way_of(uint64_t hash)
{
	return (uint32_t)(hash >> 32) % CACHE_WAYS;
}

static inline uint16_t cache_tag_of(uint64_t hash)
{
	return (uint16_t)(hash >> 16 | CACHE_FIRST_TAG);
}

static inline uint32_t cache_check_of(uint64_t hash)
{
	return (uint32_t)(hash ^ hash >> 32);
}

static inline uint32_t cache_lane_of(uint64_t hash)
{
	return (uint32_t)(hash >> 40) % CACHE_LANES;
}

static inline int cache_key_equal(const struct cache_key *a, const struct cache_key *b)
{
	const uint64_t addrs =
		(a->src[0] ^ b->src[0]) | (a->src[1] ^ b->src[1]) | (a->dst[0] ^ b->dst[0]) | (a->dst[1] ^ b->dst[1]);
	return addrs == 0 && a->ports == b->ports && a->protocol == b->protocol && a->action == b->action;
}

// Returns the key of a mux's port entry for a client's packet.
static inline struct cache_key cache_port_key(const struct cache_key *k)
{
	return (struct cache_key){
		.dst = { k->dst[0], k->dst[1] }, .ports = k->ports & 0xffff0000u, .protocol = k->protocol, .action = CACHE_WRAP
	};
}

// Returns the key of an agent's port entry for a client's packet. `tunnel_dst` has 16 bytes.
static inline struct cache_key cache_serve_key(const struct cache_key *k, const void *tunnel_dst)
{
	struct cache_key key = cache_port_key(k);
	__builtin_memcpy(key.src, tunnel_dst, sizeof key.src);
	key.action = CACHE_SERVE;
	return key;
}

// A *range entry* holds for all ports with the same upper byte. Its key has the first of these ports as its destination
// port, and CACHE_RANGE_MARK as its source port.
enum { CACHE_RANGE_PORTS = 256, CACHE_RANGE_MARK = 1 };

// Returns the key of the range entry that covers the destination port of `k`.
static inline struct cache_key cache_range_key(const struct cache_key *k)
{
	struct cache_key key = cache_port_key(k);
	key.ports = (key.ports & 0x00ff0000u) | CACHE_RANGE_MARK;
	return key;
}

static inline bool cache_key_is_range(const struct cache_key *k)
{
	return k->action == CACHE_WRAP && (uint16_t)k->ports == CACHE_RANGE_MARK;
}

// A mux's *address entry* holds for the packets of one protocol to a VIP that no port entry carries: pings, fragments
// and those to closed ports. Its key has CACHE_ADDRESS_MARK in the place of both ports.
enum { CACHE_ADDRESS_MARK = 2 };

static inline struct cache_key cache_address_key(const struct cache_key *k)
{
	struct cache_key key = cache_port_key(k);
	key.ports = CACHE_ADDRESS_MARK;
	return key;
}

static inline bool cache_key_is_address(const struct cache_key *k)
{
	return k->action == CACHE_WRAP && k->ports == CACHE_ADDRESS_MARK;
}

// A *permit* lets the filters carry one flow by a CACHE_SERVE entry. They keep it in the flow's record, and the
// worker sends it as the source MAC of a packet that it delivers. No real source MAC has the lowest bit.
enum { CACHE_PLACE_BITS = 20, CACHE_VERSION_BITS = 27 };

// Returns the permit for this version of the entry at `place`.
static inline uint64_t cache_permit(uint32_t place, uint32_t version)
{
	return ((uint64_t)(version % (1u << CACHE_VERSION_BITS)) << CACHE_PLACE_BITS | place) << 1 | 1;
}

static inline uint32_t cache_place_of_permit(uint64_t permit)
{
	return (uint32_t)(permit >> 1) % (1u << CACHE_PLACE_BITS);
}
