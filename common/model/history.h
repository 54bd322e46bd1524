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
// If the endpoint balances by load, a generation also gives each bucket a *candidate*, to which the owner may pass a
// new connection. The candidate counts as an owner of that generation, and follows the real one in the history.
// No owner is forgotten before its time. Generations for which there is no room are merged into one list of DIPs, which
// may have owned any bucket. An agent's report (objects/owner_report.h) *places* such a merged owner: it names the
// buckets in which the DIP still has flows, and these stand for its part in all older generations. A bucket with more
// owners than it can list says so, and agents then search for its flows (hostagent/core/config/owner_search.h).
// Memory: a generation 20 bytes a DIP; an owner history 12 bytes a bucket of the largest table of each run.
// Threads: none of it has state.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/hash.h"
#include "common/model/maglev.h"

#define GENERATIONS_MAX 64 // of an endpoint, the present one included
#define HISTORY_MEMBERS_MAX 32768 // of a VIP, by vip_history_size: its history fits into one message
#define HISTORY_WANTED_MAX 64
#define OWNERS_MAX 6
#define OWNER_NONE UINT16_MAX

struct generation {
	uint64_t since_ms; // when it became the present one, by the managers' clock
	bool is_by_client; // all flows of a client address have one bucket
	bool has_candidates; // it balances by load, and has several members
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

#define BUCKET_SET_MAX 2048 // an agent that has more names the buckets of a smaller table

// The buckets in which a DIP has flows although it is neither their owner nor their candidate.
struct bucket_set {
	uint64_t as_of_ms; // it has all flows from the generations that had ended by then
	uint32_t n_buckets; // of the table; 0: the set is unknown
	uint32_t n;
	uint32_t *items; // ascending
	bool is_by_client; // as in a generation
};

#define MERGED_NO_END UINT32_MAX

// An earlier owner that is kept by itself, and not as a member of generations.
struct merged_owner {
	struct ip_addr dip;
	uint32_t until_s; // from when drain_s counts, rounded up; MERGED_NO_END: it is listed and not drained
	struct bucket_set buckets;
};

static inline bool merged_owner_is_placed(const struct merged_owner *m)
{
	return m->buckets.n_buckets != 0;
}

// A backend that gets no new connections, although another instance of its address does (vip.h).
struct idle_instance {
	struct ip_addr dip;
	uint16_t port;
};

struct endpoint_history {
	uint16_t port; // of the VIP
	uint8_t protocol;
	bool is_refusing; // all its DIPs are unhealthy, and the VIP wants new connections refused then
	bool is_down; // no DIP is eligible. Only of a segment VIP (common/model/routes/takeover.h)
	bool starts_have_room; // it has slow starts, and their steps need no room, since generations merge
	uint32_t n_generations; // at least 1
	struct generation *generations; // oldest first; the last is the present one
	uint32_t n_starts;
	uint32_t n_merged;
	struct dip_start *starts; // sorted by DIP
	struct merged_owner *merged; // sorted by DIP
	uint32_t n_idle_backups;
	struct ip_addr *idle_backups; // they are eligible but not needed, so a mux may turn to them by itself; sorted
	uint32_t n_idle_instances;
	struct idle_instance *idle_instances; // sorted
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
	// The servers' own addresses in the configuration that are attached and not drained, sorted. It is empty
	// beyond HISTORY_WANTED_MAX, and a mux then cannot tell why a server is left out.
	uint32_t n_wanted;
	struct ip_addr *wanted;
	uint32_t weight; // of the VIP in an overloaded mux, unless it has its own; 0: vip_longest_list
	bool is_withdrawn; // its DIPs are all down, and it has ALL_DOWN_WITHDRAW
};

static inline bool vip_history_is_withdrawn(const struct vip_history *h)
{
	return h != NULL && h->is_withdrawn;
}

// Returns true if the leader has recorded that no backend of an endpoint serves. Both may be NULL.
static inline bool vip_history_is_down(const struct vip_history *h, const struct endpoint_history *e)
{
	return vip_history_is_withdrawn(h) || (e != NULL && (e->is_refusing || e->is_down));
}

// NULL is fine.
void vip_history_destroy(struct vip_history *h);
struct vip_history *vip_history_clone(const struct vip_history *h); // NULL when memory is short
bool vip_history_equal(const struct vip_history *a, const struct vip_history *b);

// NULL: it has none, or h is NULL.
const struct endpoint_history *vip_history_lookup(const struct vip_history *h, uint8_t protocol, uint16_t port);

// NULL: it has none, or h is NULL.
const struct dip_start *endpoint_history_lookup_start(const struct endpoint_history *h, const struct ip_addr *dip);

// Returns the merged owner of this DIP, or NULL.
struct merged_owner *endpoint_history_lookup_merged(const struct endpoint_history *h, const struct ip_addr *dip);

// Returns true if the DIP's merged owner stands for its part in the generation with this index.
bool endpoint_history_replaces(const struct endpoint_history *h, uint32_t generation_idx, const struct ip_addr *dip);

// Gives `to`, which has none, copies of the merged owners. ERR_NO_MEMORY leaves some of them.
NODISCARD int endpoint_history_copy_merged(const struct endpoint_history *from, struct endpoint_history *to);
void endpoint_history_free_merged(struct endpoint_history *h);

// Returns true if the leader has found this backup eligible, but does not need it. `h` may be NULL.
bool endpoint_history_is_idle_backup(const struct endpoint_history *h, const struct ip_addr *dip);

struct endpoint_dip;

// Returns true if the leader's last decision gives this backend new connections. `h` may be NULL.
bool endpoint_history_serves(const struct endpoint_history *h, const struct endpoint_dip *d);

// Goes through the members of all generations and the merged owners, so a DIP may come many times. It begins as zeros.
struct history_walk {
	uint32_t endpoint_idx;
	uint32_t generation_idx;
	uint32_t member_idx;
};

// NULL after the last.
const struct ip_addr *endpoint_history_next_dip(const struct endpoint_history *h, struct history_walk *w);
const struct ip_addr *vip_history_next_dip(const struct vip_history *h, struct history_walk *w);

// How many steps such a walk has.
uint32_t endpoint_history_count_members(const struct endpoint_history *h);
uint32_t vip_history_count_members(const struct vip_history *h);

// Returns the number of members that take as much room in a message as this set.
static inline uint32_t bucket_set_size(const struct bucket_set *s)
{
	return s->n_buckets == 0 ? 0 : 1 + (s->n + 7) / 8;
}

// Returns the number of members, plus the sizes of the sets of buckets. HISTORY_MEMBERS_MAX limits it.
uint32_t vip_history_size(const struct vip_history *h);

// The same DIPs, sorted and distinct, as the caller's. ERR_NO_MEMORY.
NODISCARD int endpoint_history_list_dips(const struct endpoint_history *h, struct ip_addr **ret_dips, uint32_t *ret_n);
NODISCARD int vip_history_list_dips(const struct vip_history *h, struct ip_addr **ret_dips, uint32_t *ret_n);

// Equal for histories that give all flows the same owners, with the same ones gone or silent.
uint64_t endpoint_history_fingerprint(const struct vip_history *vip, const struct endpoint_history *h);

// Is it one of these DIPs?
bool vip_history_has_dip(const struct vip_history *h, const struct ip_addr *dip);

bool vip_history_is_gone(const struct vip_history *h, const struct ip_addr *dip);
bool vip_history_is_silent(const struct vip_history *h, const struct ip_addr *dip);
bool vip_history_is_keeper(const struct vip_history *h, const struct ip_addr *dip);
bool vip_history_is_wanted(const struct vip_history *h, const struct ip_addr *dip);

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

struct generation_table; // the Maglev table of a generation

struct owner_history {
	uint32_t n_dips;
	struct ip_addr *dips; // of all generations and merged owners, sorted
	uint32_t n_buckets; // of the largest table that was folded
	uint16_t (*owners)[OWNERS_MAX]; // indices into dips, the present owner first; the rest is OWNER_NONE
	bool is_by_client; // as its generations are
	bool has_candidates; // the second owner of each bucket is its candidate in the present generation
	struct owner_history *earlier; // of the run before, with its buckets only; NULL: all generations have one hash
	bool *has_more; // of each bucket: it had more owners than it lists; NULL: none had
	bool all_have_more; // some owners are known without their buckets
	bool *is_unlisted; // of each DIP: it may be missing among the owners of one of its flows
	uint32_t n_tables;
	struct generation_table **tables; // kept for the next history
};

// A quick fold takes the latest generations whose tables have so many buckets in all endpoints of the VIP, and at least
// the present one. Members of the others count as merged owners. A fold is always quick beside a merged owner that is
// not placed, since all buckets have more owners then.
#define FOLD_QUICK_BUCKETS (1u << 19)
#define FOLD_MERGED_GENERATIONS 8 // at most, beside such an owner
#define FOLD_CROWDED_PART 16

enum fold_depth {
	FOLD_ALL,
	FOLD_UNTIL_CROWDED, // beyond a quick fold, only until one bucket in FOLD_CROWDED_PART has more owners than it lists
	FOLD_ALL_OR_PRESENT, // only the present generation, unless a quick fold takes all owners
};

struct fold_options {
	enum fold_depth depth;
	bool keeps_tables; // 2 bytes for each bucket of each generation
	const struct owner_history *before; // whose tables it shares, on one thread; NULL: none
};

// ERR_NO_MEMORY: nothing to finish. Cost: a pass over the buckets for each generation, and a Maglev table for each that `before` lacks.
NODISCARD int owner_history_fold(const struct vip_history *vip, const struct endpoint_history *h,
                                 const struct fold_options *options, struct owner_history *ret_history);

// The same without options.
NODISCARD int owner_history_build(const struct vip_history *vip, const struct endpoint_history *h,
                                  struct owner_history *ret_history);
void owner_history_fini(struct owner_history *h);

// How many owners the bucket of this flow hash has, and which.
static inline const uint16_t *owner_history_of(const struct owner_history *h, uint64_t flow_hash)
{
	return h->owners[hash_reduce(flow_hash, h->n_buckets)];
}

// May the flow be at an unlisted DIP, too?
static inline bool owner_history_has_more(const struct owner_history *h, uint64_t flow_hash)
{
	return h->all_have_more || (h->has_more != NULL && h->has_more[hash_reduce(flow_hash, h->n_buckets)]);
}

// Does it take the client's hash, too, to find the owners of a flow?
static inline bool owner_history_knows_clients(const struct owner_history *h)
{
	return h->is_by_client || h->earlier != NULL;
}

// The owners of a flow by all generations, as owner_history_of has those of a bucket. Returns whether it has more.
bool owner_history_gather(const struct owner_history *h, uint64_t flow_hash, uint64_t client_hash,
                          uint16_t ret_owners[OWNERS_MAX]);
