// What a mux knows, as its workers use it: a snapshot, made beside the one in use and swapped by RCU.
//
//   (VIP, protocol, port) --hash--> line of 2 entries --> bucket of the Maglev table --> owner --------> DIP
//            |                                                     '- had other owners --> pins ----------^
//            | no such endpoint
//            '--> (VIP) --hash--> line of 2 entries --> SNAT map, by port --> DIP
//                                               '--> the DIP of its VM
//
// A lookup touches three cache lines beside the packet: the entry's, and then the bucket's and the DIPs' at once. An endpoint's
// bucket table is made once for a set of (DIP, weight) and shared by all snapshots that have that set.
// There are two snapshots (tables_pair.h): workers read one, and a change of some VIPs is made in the other, so that it costs what
// these VIPs cost, however many others there are.
// An entry's traits name the features that its packets need, so that other packets pay nothing for them.
// An endpoint with a range of ports is in no line: the VIP's own entry leads to it, so that it takes one lookup, however many ports it has.
// A bucket that had other owners before the present one is flagged (mux/core/tables/endpoint_table.h): its packets ask for a pin first.
// Memory: 256 to 512 bytes per endpoint and per VIP in both, and the bucket tables (1,009 to 516,608 buckets, common/model/maglev.h).
// Threads: built, changed and destroyed by one thread at a time, while no worker reads them; read by any worker between two quiescent
// states.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/model/flow_hash.h"
#include "common/model/objects/store.h"
#include "common/packet/encap.h"
#include "mux/core/tables/endpoint_table.h"
#include "mux/core/tables/vip_policies.h"
#include "mux/core/tables/pin_senders.h"
#include "mux/core/tables/snat_map.h"
#include "mux/core/tables/speakers.h"
#include "mux/core/tables/tables_change.h"
#include "mux/core/tables/vias.h"
#include "mux/core/tables/vip_slots.h"

#define VIP_LINE_ENTRIES 2
#define VIP_LINE_ADDR_FACTOR 0x9e3779b9u // the fractions of the golden ratio and of the root of 2
#define VIP_LINE_PORT_FACTOR 0x6a09e667u
#define ENDPOINT_PORT_BINS 8192
#define NOT_A_DIP UINT32_MAX

// The bits of an entry's traits. The lower four have one meaning for an endpoint, and another for the VIP itself.
enum vip_trait {
	ENDPOINT_IS_WIDE = 0x01, // these four as in struct endpoint_table
	ENDPOINT_IS_BY_CLIENT = 0x02,
	ENDPOINT_MAY_HAVE_VIAS = 0x04,
	ENDPOINT_MOVES_PINS = 0x08,

	VIP_HAS_RANGES = 0x01,
	VIP_HAS_SNAT = 0x02,
	VIP_HAS_VM = 0x04,
	VIP_HAS_ONLY_VM = 0x08, // it has no endpoints, so the address alone decides

	ENTRY_REFUSES = 0x10, // an endpoint refuses connections; a VIP refuses packets for no endpoint and no lease
	ENTRY_HAS_LIST = 0x20, // vip_policies has an access list under the entry's key
	ENTRY_HAS_LIMITS = 0x40,
	ENTRY_IS_ENDPOINT = 0x80,
};

struct vip_range;

struct vip_entry {
	uint64_t key; // vip_key() or vip_own_key(); 0: free
	union {
		const uint8_t *owners; // of an endpoint: its buckets
		struct vip_range *ranges; // of the VIP itself: its endpoints with a range of ports; NULL when it has none
	};
	union {
		const struct endpoint_dips *dips; // of an endpoint
		const struct snat_map *snat; // of the VIP itself; NULL when it has no SNAT DIPs
	};
	union {
		uint32_t n_buckets; // of an endpoint
		struct addr_ref vm; // of the VIP itself: the DIP that has the whole address; 0: none
	};
	uint16_t slot; // of the VIP's counters
	uint8_t traits; // enum vip_trait
	uint8_t prefix_bits; // of the VIP itself; 0: it is one address
};

struct vip_range {
	uint32_t first; // as vip_range_place has its protocol and first port
	uint16_t n_more; // ports
	bool is_last; // of the VIP's
	struct vip_entry entry;
};

struct vip_line {
	struct vip_entry entries[VIP_LINE_ENTRIES];
} __attribute__((aligned(64)));

_Static_assert(sizeof(struct vip_line) == 64, "an entry is half a cache line");

// The bucket tables of one VIP, by protocol and port; shared with other snapshots.
struct vip_endpoints {
	uint32_t n;
	struct vip_service service;
	bool is_direct; // its VM's host announces it
	struct endpoint_table **items;
};

// The handle of an IPv6 VIP, found without a search among the far more numerous DIPs. A VIP that has lost its place to another one is still
// in addr_handles.
struct vip_shortcut {
	struct ip_addr addr;
	struct addr_ref handle;
};

#define VIP_SHORTCUT_BITS 13

struct mux_tables {
	struct flow_hash_key hash;
	uint32_t line_mask;
	uint32_t line_shift; // 32 less the bits of the mask
	struct vip_line *lines;
	uint32_t n_entries; // in them
	uint8_t endpoint_ports[ENDPOINT_PORT_BINS]; // whether any VIP has an endpoint on one of these ports
	uint32_t n_at_port[ENDPOINT_PORT_BINS]; // endpoints that it stands for
	uint32_t n_endpoints;
	uint32_t n_slots; // that there is room for
	struct vip_endpoints *endpoints; // by slot
	uint32_t n_rebuilt; // bucket tables that had to be made: what the change cost
	uint32_t n_with_history; // endpoints with flagged buckets
	uint32_t n_unsettled; // endpoints
	uint64_t n_buckets;
	uint64_t n_flagged; // buckets
	uint64_t n_moving_pins; // of them, those of endpoints with ENDPOINT_MOVES_PINS
	uint32_t n_refusing; // endpoints
	uint32_t n_ranges; // endpoints with a range of ports, which n_refusing does not count
	uint64_t cluster_id;
	struct cluster_keys keys; // under which pins are signed
	struct pin_senders *pin_senders;
	struct speakers speakers;
	const struct addr_handles *handles; // NULL: IPv4 only
	struct vias vias;
	struct vip_policies *vip_policies; // what the gate asks
	uint32_t n_vms; // VIPs that have one
	uint32_t n_network_prefixes;
	struct ip_prefix network_prefixes[LIMIT_NETWORK_PREFIXES];
	uint16_t n_of_length[128]; // VIPs that stand for a prefix
	unsigned __int128 lengths; // a bit for each length that any has
	struct vip_shortcut shortcuts[1u << VIP_SHORTCUT_BITS];
};

// What tables are made from.
struct mux_tables_sources {
	const struct store *store;
	struct addr_handles *handles; // they outlive the tables; NULL: IPv4 only
	const struct vip_slots *slots; // updated from this store
	const struct snat_maps *snat; // made for this store; they outlive the tables
	const struct mux_tables
		*before; // the present snapshot, whose bucket tables are shared where sets and histories are equal; NULL: none
	const struct avoided *avoided; // NULL: nothing is
};

// Tables for the store's VIPs; `before` stays as it is. ERR_NO_MEMORY; ERR_INVALID when the store holds no cluster object yet.
NODISCARD int mux_tables_create(const struct mux_tables_sources *from, struct mux_tables **ret_tables);

// Brings tables that no worker reads up to the store, where only the keys and what the change names are others than when they were
// made. `before`, which is not NULL, has the bucket tables to share. ERR_NO_MEMORY, ERR_LIMIT: the tables are good for mux_tables_destroy only.
NODISCARD int mux_tables_update(struct mux_tables *t, const struct mux_tables_sources *from,
                                const struct tables_change *change);

// The same for a VIP that is as it was, but of whose DIPs one has gained or lost a via.
NODISCARD int mux_tables_renew_vip(struct mux_tables *t, const struct mux_tables_sources *from,
                                   const struct ip_addr *vip);

// The VIP's own entry; NULL: it has none, or `t` is NULL.
const struct vip_entry *mux_tables_lookup_vip(const struct mux_tables *t, const struct ip_addr *vip);

// NULL is fine. Bucket tables that other snapshots share stay.
void mux_tables_destroy(struct mux_tables *t);

// Of the key of a VIP of IPv6: a bit that no IPv4 packet's key has. A destination in 0.0.0.0/8, which such a packet may say, is no handle.
#define VIP_KEY_IP6 (0x400ull << 32)

static inline uint64_t vip_key_family(struct addr_ref vip)
{
	return addr_ref_is_handle(vip) ? VIP_KEY_IP6 : 0;
}

// An endpoint's key in one word, never 0: vip | protocol << 32 | port << 48, which is nearly how a packet has it.
static inline uint64_t vip_key(struct addr_ref vip, be16 port, uint8_t protocol)
{
	return vip.value | (uint64_t)protocol << 32 | (uint64_t)port << 48 | vip_key_family(vip);
}

// Where a port counts in endpoint_ports: 13 of its bits, those that cost nothing to take.
static inline uint32_t endpoint_port_bin(be16 port)
{
	return port & (ENDPOINT_PORT_BINS - 1);
}

#define VIP_KEY_OWN (0x100ull << 32)

// The key of the VIP itself: that of no packet, whatever its protocol and port.
static inline uint64_t vip_own_key(struct addr_ref vip)
{
	return vip.value | VIP_KEY_OWN | vip_key_family(vip);
}

static inline bool vip_entry_is_refusing(const struct vip_entry *e)
{
	return (e->traits & ENTRY_REFUSES) != 0;
}

// Has the endpoint no DIP, and had none? It refuses, and has no owners.
static inline bool vip_entry_has_nobody(const struct vip_entry *e)
{
	return e->n_buckets == 0;
}

// Fibonacci hashing (Knuth 6.4). In host order, consecutive addresses and ports spread evenly. The keys are the operator's, so that
// nobody outside can make them collide.
static inline uint64_t vip_line_at(uint64_t key, uint32_t line_shift)
{
	const uint64_t swapped = __builtin_bswap64(key);
	return ((uint32_t)(swapped >> 32) * VIP_LINE_ADDR_FACTOR + (uint32_t)swapped * VIP_LINE_PORT_FACTOR) >> line_shift;
}

static inline size_t vip_shortcut_at(const uint8_t *addr)
{
	const uint64_t sum = __builtin_bswap64(load64(addr)) * VIP_LINE_PORT_FACTOR + __builtin_bswap64(load64(addr + 8));
	return sum * 0x9e3779b97f4a7c15ULL >> (64 - VIP_SHORTCUT_BITS);
}

// The entry of a key if it is in this line, as nearly all are; else NULL. Without a branch between the two entries, since
// which of them it is cannot be predicted.
static inline const struct vip_entry *vip_line_lookup(const struct vip_line *line, uint64_t key)
{
	const struct vip_entry *e = line->entries + (line->entries[1].key == key);
	return __builtin_expect(e->key == key, 1) ? e : NULL;
}

// The entry of a key; NULL when there is none.
static inline const struct vip_entry *vip_lookup_key(const struct mux_tables *t, uint64_t key)
{
	for (uint64_t i = vip_line_at(key, t->line_shift);; i = (i + 1) & t->line_mask) {
		const struct vip_line *line = &t->lines[i];
		const struct vip_entry *e = vip_line_lookup(line, key);
		if (e != NULL ||
		    line->entries[VIP_LINE_ENTRIES - 1].key == 0) // lines fill from the front: this one was never full
			return e;
	}
}

// Protocol and port of a key as one number, which counts up with the port.
static inline uint32_t vip_range_place(uint64_t key)
{
	return __builtin_bswap32((uint32_t)(key >> 32));
}

// The endpoint among a VIP's ranges, which are not NULL, that a packet with this key is for; NULL when there is none.
static inline const struct vip_entry *vip_range_match(const struct vip_range *r, uint64_t key)
{
	for (; vip_range_place(key) - r->first > r->n_more; r++)
		if (r->is_last)
			return NULL;
	return &r->entry;
}

// The handle of the VIP whose prefix contains an IPv6 address; 0: there is none. Cost: two lookups for each length in use.
struct addr_ref vip_find_prefix(const struct mux_tables *t, const uint8_t *addr);

// What an IPv6 packet's destination is looked up by: its handle, or that of the prefix which contains it. `t` may be NULL.
static inline struct addr_ref vip_of_destination6(const struct mux_tables *t, struct addr_ref handle,
                                                  const uint8_t *addr)
{
	if (__builtin_expect(t == NULL || t->lengths == 0, 1) || vip_lookup_key(t, vip_own_key(handle)) != NULL)
		return handle;
	const struct addr_ref prefix = vip_find_prefix(t, addr);
	return addr_ref_is_none(prefix) ? handle : prefix;
}

// The same as vip_range_match, by the VIP's address.
const struct vip_entry *vip_lookup_range(const struct mux_tables *t, struct addr_ref vip, uint64_t key);

// The entry of an endpoint, whether it refuses or not, or, with port and protocol 0, of the VIP itself; NULL when there is none.
static inline const struct vip_entry *vip_lookup(const struct mux_tables *t, struct addr_ref vip, be16 port,
                                                 uint8_t protocol)
{
	if (protocol == 0)
		return vip_lookup_key(t, vip_own_key(vip));
	const uint64_t key = vip_key(vip, port, protocol);
	const struct vip_entry *e = vip_lookup_key(t, key);
	return e != NULL || t->n_ranges == 0 ? e : vip_lookup_range(t, vip, key);
}

// Is the bucket of a flow that of its client? Of an endpoint, whether it refuses or not.
static inline bool vip_entry_is_by_client(const struct vip_entry *e)
{
	return (e->traits & ENDPOINT_IS_BY_CLIENT) != 0;
}

static inline bool vip_entry_is_wide(const struct vip_entry *e)
{
	return (e->traits & ENDPOINT_IS_WIDE) != 0;
}

// The owner of a bucket, with BUCKET_HAD_OTHERS.
static inline uint32_t vip_entry_bucket(const struct vip_entry *e, uint32_t bucket)
{
	return bucket_read(bucket_at(e->owners, bucket, vip_entry_is_wide(e)), vip_entry_is_wide(e));
}

// The same by the hash of the flow, or of its client. The endpoint must have buckets.
static inline uint32_t vip_entry_owner(const struct vip_entry *e, uint64_t hash)
{
	return vip_entry_bucket(e, flow_bucket(hash, e->n_buckets));
}

static inline struct addr_ref vip_entry_dip(const struct vip_entry *e, uint32_t owner)
{
	return e->dips->items[owner / 2];
}

// The index of a DIP that packets may be pinned to, or NOT_A_DIP. Of IPv6 all are looked at: handles have no order.
uint32_t vip_entry_lookup_dip(const struct vip_entry *e, struct addr_ref dip);

static inline bool vip_entry_has_dip_at(const struct vip_entry *e, struct addr_ref dip, uint32_t at)
{
	return at < e->dips->n && addr_ref_equal(e->dips->items[at], dip);
}
