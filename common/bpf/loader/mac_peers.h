// Keeps the filters' peers for MAC forwarding (docs/internals/mac-forwarding.md), and reads the state of their paths.
// Threads: the control thread.
#pragma once

#include "common/bpf/cache/mac_layout.h"
#include "common/model/load.h"
#include "common/model/objects/store.h"

constexpr uint32_t MAC_PEERS_HOSTS_MAX = 1024; // a larger site has only tunnels

struct mac_tables {
	struct mac_peer_set *peers; // the filters' own memory, like the next one
	struct mac_path_set *paths; // only a mux has them
	uint64_t clock_offset_ns; // by which the program's CLOCK_MONOTONIC is ahead of the filters'
	uint64_t digest; // of the peers as the filters have them
};

// Makes the peers those muxes and servers of the store that take part, and that have an address in one of the `own`
// subnets. There is one for each family, and it is NULL if this node lacks that family or takes no part itself.
// A peer that stays keeps its place, so the filters never miss it.
void mac_peers_follow(struct mac_tables *t, const struct store *store, const struct ip_prefix *const own[2]);

// Counts the servers that a mux has lately probed for the VIP of `a`, by the outcome. `now_ns` is the program's
// CLOCK_MONOTONIC.
void mac_peers_count_paths(const struct mac_tables *t, uint64_t now_ns, struct vip_arrivals *a);
