// The free addresses of a pool, in the order in which they are given: those whose rest is over, the oldest first; then all others, ascending.
//
// There is no free list, so a /64 costs no more than a /28. The store's arrays are sorted, and a run of VIPs and rests, or of DIPs, is skipped
// by bisection in O(log^2 n). Each other address that a machine has inside the pool costs O(log n).
#pragma once

#include "common/model/limits.h"
#include "manager/core/index/addr_index.h"
#include "manager/core/pools/pool_index.h"

#define POOL_FREE_COUNTED 256 // with more free addresses, pool_usage counts those of machines as free, too

// What pools need of the managers' store and indexes (state_index_pool_facts).
struct pool_facts {
	const struct store *store;
	const struct pool_index *index;
	const struct object_index *hosts;
	const struct object_index *muxes;
	const struct object_index *vias;
	const struct addr_index *holders;
};

// Valid until the state changes.
struct pool_search {
	const struct pool_facts *state;
	const struct pool *pool;
	bool is_v4;
	struct rest_span rests; // `first` advances
	uint32_t range_idx;
	struct ip_addr from; // in that range, or below it
	uint32_t n_managers;
	struct ip_addr managers[2 * LIMIT_MANAGERS];
	uint64_t n_steps; // the cost so far, in candidates and steps of bisection
};

void pool_search_init(struct pool_search *q, const struct pool_facts *s, const struct pool *pool, bool is_v4,
                      uint64_t now_ms);

// Finds the pool's next free address. Returns false if there are no more.
bool pool_search_next(struct pool_search *q, struct ip_addr *ret_addr);

// Returns true if a VIP, a DIP or a machine has this address.
bool pool_search_is_taken(const struct pool_search *q, const struct ip_addr *addr);

// Counts the pool's used, resting and free addresses of one family.
struct pool_usage pool_usage_of(const struct pool_facts *s, const struct pool *pool, bool is_v4, uint64_t now_ms);
