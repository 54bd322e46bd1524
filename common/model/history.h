// The generations of an endpoint's eligible DIPs, and what follows from them: who owned each bucket before (docs/internals/connection-survival.md).
//
// A generation is one version of the set of DIPs that get new connections, and of the hash that picks a flow's bucket. Folding
// generations in their order gives every bucket its owner history: the present owner first, then up to OWNERS_MAX - 1 other DIPs,
// the latest first, that owned it in an earlier generation. DIPs that are gone (their VM is attached nowhere, or its host is dead) are
// left out and take nobody's place, unless one is the present owner.
// It is a pure function of the generations, the same in every program, and flapping does not make it grow.
// Generations of different sizes have Maglev tables of different sizes; these are powers of two times one prime
// (common/model/maglev.h), so that a bucket of the larger table lies in exactly one bucket of the smaller.
// The hash is that of the 5-tuple, or by client that of the addresses alone (flow_hash.h). Where it changes, a flow comes into another
// bucket, and the owners before are those of the bucket that it was in. So each run of generations with one hash has its own table.
// Memory: a generation 20 bytes a DIP; an owner history 12 bytes a bucket of the largest table of each run.
// Threads: none of it has state.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/hash.h"
#include "common/model/maglev.h"

#define GENERATIONS_MAX 64 // of an endpoint, the present one included
#define HISTORY_MEMBERS_MAX \
	32768 // of a VIP, in all generations of all endpoints together: its history fits into one message
#define OWNERS_MAX 6
#define OWNER_NONE UINT16_MAX

struct generation {
	uint64_t since_ms; // when it became the present one, by the managers' clock
	bool is_by_client; // all flows of a client address have one bucket
	uint32_t n_members; // at least 1
	struct maglev_member *members; // sorted by DIP
};

#define SLOW_START_STEPS 5

// A DIP that has lately begun to get new connections of an endpoint with slow_start_s (manager/core/state/slow_start.h).
struct dip_start {
	struct ip_addr dip;
	uint64_t since_ms;
	uint8_t step; // it has so many of SLOW_START_STEPS parts of its weight, from 1
};

struct endpoint_history {
	uint16_t port; // of the VIP
	uint8_t protocol;
	bool is_refusing; // all its DIPs are unhealthy, and the VIP wants new connections refused then
	uint32_t n_generations; // at least 1
	struct generation *generations; // oldest first; the last is the present one
	uint32_t n_starts;
	struct dip_start *starts; // sorted by DIP
};

// Of a VIP. Endpoints that are not in it have one generation: all DIPs of their configuration.
struct vip_history {
	struct ip_addr vip;
	uint32_t n_endpoints;
	struct endpoint_history *endpoints; // by protocol and port, as in the VIP's configuration
	uint32_t n_gone;
	struct ip_addr *gone; // DIPs of these generations that are attached nowhere, or on a host that is dead; sorted
	uint32_t n_silent;
	struct ip_addr *silent; // others, on a host that nobody reaches: protocols without SYN do not ask there; sorted
	uint32_t n_keepers;
	struct ip_addr *keepers; // DIPs at which client affinity keeps clients with an open connection; sorted
	uint32_t weight; // of the VIP in an overloaded mux, unless it has its own; 0: vip_longest_list
};

// NULL is fine.
void vip_history_destroy(struct vip_history *h);
struct vip_history *vip_history_clone(const struct vip_history *h); // NULL when memory is short
bool vip_history_equal(const struct vip_history *a, const struct vip_history *b);

// NULL: it has none, or h is NULL.
const struct endpoint_history *vip_history_lookup(const struct vip_history *h, uint8_t protocol, uint16_t port);

// NULL: it has none, or h is NULL.
const struct dip_start *endpoint_history_lookup_start(const struct endpoint_history *h, const struct ip_addr *dip);

// Is the DIP a member of any generation of any endpoint?
bool vip_history_has_dip(const struct vip_history *h, const struct ip_addr *dip);

bool vip_history_is_gone(const struct vip_history *h, const struct ip_addr *dip);
bool vip_history_is_silent(const struct vip_history *h, const struct ip_addr *dip);
bool vip_history_is_keeper(const struct vip_history *h, const struct ip_addr *dip);

struct vip_config;

// How many DIPs the longest of its endpoints and its `snat` list has, and at least 1.
uint32_t vip_longest_list(const struct vip_config *vip);

// The VIP's weight in an overloaded mux. `h` may be NULL.
uint32_t vip_history_weight(const struct vip_history *h, const struct vip_config *vip);

bool generation_has_dip(const struct generation *g, const struct ip_addr *dip);

// Do they choose the same owner for every flow? since_ms does not matter.
bool generation_equal(const struct generation *a, const struct generation *b);

static inline const struct generation *endpoint_history_present(const struct endpoint_history *h)
{
	return &h->generations[h->n_generations - 1];
}

struct owner_history {
	uint32_t n_dips;
	struct ip_addr *dips; // of all generations, sorted
	uint32_t n_buckets; // of the largest generation's table
	uint16_t (*owners)[OWNERS_MAX]; // indices into dips, the present owner first; the rest is OWNER_NONE
	bool is_by_client; // as its generations are
	struct owner_history *earlier; // of the run before, without a list of DIPs; NULL: all generations have one hash
};

// ERR_NO_MEMORY: nothing to finish. Cost: one Maglev table a generation.
NODISCARD int owner_history_build(const struct vip_history *vip, const struct endpoint_history *h,
                                  struct owner_history *ret_history);
void owner_history_fini(struct owner_history *h);

// How many owners the bucket of this flow hash has, and which.
static inline const uint16_t *owner_history_of(const struct owner_history *h, uint64_t flow_hash)
{
	return h->owners[hash_reduce(flow_hash, h->n_buckets)];
}

// Does it take the client's hash, too, to find the owners of a flow?
static inline bool owner_history_knows_clients(const struct owner_history *h)
{
	return h->is_by_client || h->earlier != NULL;
}

// The owners of a flow by all generations, as owner_history_of has those of a bucket.
void owner_history_gather(const struct owner_history *h, uint64_t flow_hash, uint64_t client_hash,
                          uint16_t ret_owners[OWNERS_MAX]);
