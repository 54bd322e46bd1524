// The part of the flow cache's memory (layout.h) that only a mux has.
#pragma once

#include "common/bpf/cache/layout.h"

// The `bucket_shift` of an entry without a bucket table.
enum cache_mux_kind {
	CACHE_TO_VM = 64, // the VIP is a whole one, and `addr` is its VM
	CACHE_BY_LEASE, // `table` has no buckets, and a DIP for each CACHE_LEASE_PORTS of the range. Ref 0: it is unleased
	CACHE_BY_PORT_MAP, // `table` is a port map
};

enum { CACHE_FIRST_LEASED_PORT = 1024 };
enum { CACHE_LEASE_PORTS = 8, CACHE_LEASES_PER_RANGE = CACHE_RANGE_PORTS / CACHE_LEASE_PORTS };

// A *port map* says which ports of a VIP have an endpoint or a lease. In the arena, it takes the place of a narrow
// table's owners. A range with both kinds of ports has a leaf, with one bit for each port.
enum { PORTS_CLOSED, PORTS_USED, PORTS_FIRST_LEAF };
struct cache_port_map {
	uint8_t ranges[65536 / CACHE_RANGE_PORTS];
	uint8_t leaves[256 - PORTS_FIRST_LEAF][CACHE_RANGE_PORTS / 8]; // the arena has only those in use
};

// The `mark` of a port map's table.
enum {
	PORT_MAP_SHARE = 0xff, // the VIP's share of the answers
	PORT_MAP_REFUSES = 1 << 8, // the worker answers packets to closed ports
	PORT_MAP_HAS_SNAT = 1 << 9,
	PORT_MAP_IS_EMPTY = 1 << 10, // all ports are closed
};

enum { CACHE_SAMPLES = 256 };

// The addresses of a packet that the filters have forwarded or dropped.
struct cache_sample {
	uint64_t src[2];
	uint64_t dst[2];
	uint64_t check; // the worker may read a sample while it is being overwritten
};

// Returns the value that `check` has in a completely written sample with this number.
static inline uint64_t cache_sample_check(const struct cache_sample *s, uint32_t number)
{
	return (((s->src[0] * 3 + s->src[1]) * 3 + s->dst[0]) * 3 + s->dst[1]) ^ ~number;
}

enum { CACHE_DEBTS = 2048, CACHE_SYN_DROPS = 64 };

// The price of packets that a CPU has admitted, but not yet added to the shared due time (mux/bpf/allowances.h).
struct cache_debt {
	uint32_t due; // the index of that due time
	uint32_t price;
};

// The SYNs of one VIP that a CPU has dropped in one second.
struct cache_syn_drops {
	uint32_t second;
	uint16_t slot;
	uint16_t n;
};

// The state of one CPU. Only the filters on that CPU write it, except for `sample_gap`.
struct cache_cpu {
	alignas(64) uint64_t random;
	uint32_t sample_gap; // one in this many packets becomes a sample
	uint32_t n_samples; // it wraps around, and the newest sample replaces the oldest
	uint64_t now; // the CPU's last reading of the clock, as in common/base/allowance.h
	uint64_t over_max_pps; // packets dropped for exceeding max_pps
	uint64_t over_max_pps_bytes;
	uint64_t n_by_mac; // packets forwarded without a tunnel
	uint64_t outer_bytes; // the outer headers of all other forwarded packets
	struct cache_debt max_pps_debt;
	struct cache_debt debts[CACHE_DEBTS];
	struct cache_syn_drops syn_drops[CACHE_SYN_DROPS];
	struct cache_sample samples[CACHE_SAMPLES];
};
