// Finds out whether a pool lies in the subnets of the muxes' uplinks. Pure.
#pragma once

#include "common/model/objects/store.h"

// The subnets that muxes have reported. One stands for all muxes in it, so a mux that is down is seldom missed.
struct mux_subnets {
	uint32_t n;
	struct ip_prefix items[2 * LIMIT_MUXES]; // a mux's address with its prefix length
};

enum pool_location {
	POOL_ON_LINK,
	POOL_OFF_LINK, // some of its addresses are
	POOL_UNLOCATED, // that depends on a mux whose subnet is unknown
};

void mux_subnets_add(struct mux_subnets *s, const struct optional_prefix *subnet);

// Finds out whether the pool lies in the muxes' subnets. `state` must hold the muxes. It ignores subnets that have lost
// their muxes, and families in which no mux has an address.
enum pool_location mux_subnets_locate(const struct mux_subnets *s, const struct store *state, const struct pool *pool);
