// What pools, names and owners demand of a command. These functions only decide, and
// manager/core/state/cluster_state_pools.c acts.
//
//   pool    overlaps no other one, and keeps the addresses of the VIPs that name it
//   name    stands for one VIP of each family in its tenant. It gets its last address again while nobody else has taken that
//   owner   and name change only in a command that takes over
//   tenant  uses the pools that list it. Its certificate gets no resting address but by the same name. Its resting addresses count
//           against its quota of VIPs, and in a shared pool its certificate waits while they are as many as the free ones
//   cluster the VIPs of one Kubernetes cluster may take each other's resting addresses
#pragma once

#include "common/model/objects/transaction.h"
#include "manager/core/pools/pool_search.h"

struct pool_request {
	const struct pool_facts *state;
	uint64_t now_ms;
	uint64_t n_vips; // of the VIP's tenant
	bool is_of_tenant; // the author is a tenant's certificate
	const struct command_terms *terms; // sorted
};

// Checks a change of a pool or of a rest, and sorts the pool's lists.
NODISCARD int pool_rules_check_change(const struct store *store, const struct pool_index *index, struct change *c,
                                      struct error *err);

// Gives an unplaced VIP its address. The VIP must be valid. Fails with ERR_NOT_FOUND, ERR_DENIED or ERR_LIMIT.
NODISCARD int pool_rules_place(const struct pool_request *r, struct vip_config *vip, struct error *err);

// Checks that the VIP may use the pool that it names, and that its address lies in that pool.
NODISCARD int pool_rules_check_membership(const struct pool_request *r, const struct vip_config *vip,
                                          struct error *err);

// Checks a put of a VIP against the rules for names, owners and pools. The VIP must have an address, and have passed
// all other rules.
NODISCARD int pool_rules_check_vip(const struct pool_request *r, const struct vip_config *vip, struct error *err);

// Sets *err to say that the pool is full and how the user can make room, and returns ERR_LIMIT. `wait_ms` is the time
// until the next rest ends, or 0 if no address rests.
int pool_rules_refuse_full(const struct pool *pool, bool is_v4, uint64_t wait_ms, struct error *err);

struct pool_cursor { // all 0: the beginning
	uint32_t range;
	uint32_t n_found; // in that range
};

// Returns the next VIP that has an address of the pool, whether or not it names the pool.
// Returns NULL after the last one.
const struct vip_config *pool_next_vip(const struct store *store, const struct pool *pool, struct pool_cursor *cursor);
