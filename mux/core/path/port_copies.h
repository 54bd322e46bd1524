// Copies a VIP's leases, and the map of its used ports, into the flow cache's arena (common/bpf/cache/mux_layout.h).
// Threads: the worker.
#pragma once

#include "common/bpf/cache/cache_arena.h"
#include "mux/core/path/pipeline.h"

// Returns true if a DIP has leased any port of the range that begins at `first_port`. `vip` is the VIP's own entry.
bool port_copies_has_lease(const struct vip_entry *vip, uint16_t first_port);

// Copies the DIPs that have leased the ports of that range. Returns the table's first slot, or 0 if there is no room.
uint32_t port_copies_put_leases(struct cache_arena *arena, const struct mux_tables *t, const struct vip_entry *vip,
                                uint16_t first_port);

// Copies the port map for the packets of this protocol. `share` is the VIP's share of the answers. Returns the table's
// first slot, or 0 if there is no room.
uint32_t port_copies_put_map(struct cache_arena *arena, const struct mux_tables *t, const struct vip_entry *vip,
                             uint8_t protocol, uint8_t share);
