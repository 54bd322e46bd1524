// Whether and how well one mux serves a VIP (docs/internals/failover.md).
//
// A VIP refuses its clients or is withdrawn while none of the DIPs of the best rank (backends.h) would answer.
// Pure. Cost: a few lookups for each DIP while anything is avoided or reported.
#pragma once

#include "mux/core/tables/backends.h"

// Returns true if the endpoint refuses new connections.
bool service_is_refusing(const struct stand_in_source *from);

// How well this mux can serve a VIP's clients. A spare or drained DIP counts as a partial shortfall.
enum shortfall : uint8_t { SHORTFALL_NONE, SHORTFALL_PARTIAL, SHORTFALL_TOTAL };

struct vip_service {
	uint32_t placement; // as in struct vip_announcement
	uint32_t
		absent_servers; // with stays_at_holder: the complement of a Bloom filter of the servers that have a backend
	int16_t weight;
	bool is_barred; // this mux must not hold it
	enum shortfall shortfall;
	bool is_withdrawn;
	bool stays_at_holder;
	bool may_tunnel; // the mux reaches a backend on another server that serves one of the endpoints
	bool awaits_agent; // the agent of the mux's own server counts as unreachable, perhaps only because of a restart
};

// Returns a server's bits in the Bloom filter of vip_service.absent_servers. Muxes of all versions must agree on them.
uint32_t service_server_bits(const struct ip_addr *addr);

struct vip_service service_of_vip(const struct store *store, const struct avoided *avoided,
                                  const struct vip_config *vip);
