// The sets of addresses that the program keeps for its filters (common/bpf/loader/filter_set.h).
#pragma once

#include "common/bpf/lib/summary.h"

struct prefix_map { // the value repeats the key, so that the loader sees which prefix has matched
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 1);
	__type(key, struct shared_prefix);
	__type(value, struct shared_prefix);
};

struct prefix_map vips SEC(".maps"); // a mux takes their packets, and an agent the tunnels that carry them
struct prefix_map addresses SEC(".maps"); // all other addresses whose packets the program takes
struct prefix_map hidden SEC(".maps"); // VIPs that the machine may have on an interface, but only muxes may announce
struct prefix_map sources SEC(".maps"); // VIPs with snat.as_is: the agent takes the machine's packets from them

// Returns true if a prefix in `map` contains the address.
static __always_inline bool has(struct prefix_map *map, const struct shared_addr *addr)
{
	if (map == &addresses && !is_filled(SHARED_ADDRESSES))
		return false;
	if (map == &sources && !is_filled(SHARED_SOURCES))
		return false;
	const struct shared_prefix key = { 128, *addr };
	return bpf_map_lookup_elem(map, &key) != nullptr;
}

// Returns true if this is the machine's own IPv4 or IPv6 address on the uplink.
static __always_inline bool is_own(const struct shared_addr *addr)
{
	return addr_equal(addr, &settings.own[0]) || addr_equal(addr, &settings.own[1]);
}

// Returns true if the program takes the packets for this address. No configuration can take the machine's own address
// away from the machine. Each program has such a function. BPF has no indirect calls, so only inlined functions can get
// it as an argument.
typedef bool (*takes_fn)(const struct shared_addr *addr);

// Returns true if the address is a VIP with snat.as_is, and not the machine's own address.
static __always_inline bool is_source(const struct shared_addr *addr)
{
	return !is_own(addr) && has(&sources, addr);
}
