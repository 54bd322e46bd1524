// Who owned each bucket of an endpoint, as the packet path asks it: the owner history of common/model with
// DIPs as the wire has them.
//
// Made from a VIP's history when a snapshot is built, and shared by all snapshots in between whose history of the endpoint is
// the same: folding generations costs a Maglev table each, and an update that touches other VIPs should cost nothing here.
// Memory: 12 bytes a bucket of the largest generation's table (about 100 buckets a DIP), 2 a bucket of each generation, about 50 a DIP.
// Threads: references are taken and given back on the control thread alone; what is inside never changes.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/model/history.h"
#include "common/packet/addr_handles.h"
#include "common/packet/headers.h"

struct owner_dip {
	struct addr_ref dip;
	bool is_present; // a member of the present generation
	bool is_keeper; // vip_history_is_keeper
	bool is_reachable; // neither silent nor gone
	uint16_t weight; // in the present generation
};

constexpr uint32_t OWNERS_JOINED_MAX = 4;

struct endpoint_owners {
	struct addr_ref vip;
	be16 vip_port;
	uint8_t protocol;
	bool stays_at_holder; // of its VIP: buckets do not decide, so a flow begins at the DIP that the mux has chosen
	bool closes_after_drain; // of its VIP
	uint32_t affinity_timeout_s;
	uint32_t n_refs;
	uint64_t fingerprint; // of the history that it was made from
	uint32_t n_dips; // of all generations
	struct addr_ref *dips; // ascending as addresses
	uint64_t *words; // of each, what stands for its whole address in the hash of a list: the same for every program
	bool *is_silent; // of each: nobody reaches its host
	bool *is_gone; // of each: it is attached nowhere, or its host is dead
	uint32_t n_silent;
	bool is_plain; // no DIP is silent or unlisted
	bool has_silent_unlisted;
	uint32_t n_unlisted; // DIPs that a search asks (hostagent/core/config/owner_search.h)
	uint64_t *unlisted_keys; // ascending
	struct addr_ref *unlisted; // in the same order
	struct owner_dip *by_dip; // ascending by the number that `dip` is
	uint32_t n_joined;
	struct addr_ref joined[OWNERS_JOINED_MAX]; // the members that were last added, the latest first
	struct owner_history history; // its own list of DIPs is given back
};

enum more_owners {
	MORE_NONE,
	MORE_TO_SEARCH,
	MORE_AND_SILENT, // a search cannot ask all of them
};

// The owners of one bucket, the present one first. Earlier ones that are silent are the last: a packet that is lost there has been to all others.
struct bucket_owners {
	uint32_t n; // at least 1
	uint16_t n_silent; // of them, earlier ones
	uint16_t more; // enum more_owners. With any, silent ones are not listed
	struct addr_ref dips[OWNERS_MAX];
	uint64_t words[OWNERS_MAX]; // of those of IPv6, whose handles differ from program to program; see endpoint_owners
};

// The DIPs at which a new connection of one bucket may begin.
struct bucket_pair {
	struct addr_ref owner;
	struct addr_ref candidate; // none if the endpoint does not balance by load, or nobody reaches that DIP
	uint32_t owner_idx; // in endpoint_owners.dips
};

// What stands for an address of IPv6 in `words`.
static inline uint64_t owners_word(const uint8_t *addr)
{
	return hash_mix64(load64(addr)) ^ load64(addr + 8);
}

// Of what this history of an endpoint makes; equal histories have equal fingerprints.
uint64_t owners_fingerprint(const struct vip_history *vip, const struct endpoint_history *h);

// Holds one reference. `names`: of the process; the calling thread gives them. ERR_NO_MEMORY.
NODISCARD int owners_create(struct addr_handles *handles, const struct vip_history *vip,
                            const struct endpoint_history *h, struct endpoint_owners **ret_owners);

// The same at the cost of the generations that `before` lacks, which may be NULL.
NODISCARD int owners_create_next(struct addr_handles *handles, const struct vip_history *vip,
                                 const struct endpoint_history *h, const struct endpoint_owners *before,
                                 struct endpoint_owners **ret_owners);

struct endpoint_owners *owners_ref(struct endpoint_owners *o);
void owners_unref(struct endpoint_owners *o); // the last one destroys; NULL is fine

// Of the bucket that this flow hash (common/model/flow_hash.h) is in.
struct bucket_owners owners_of(const struct endpoint_owners *o, uint64_t flow_hash);

// The same where the history knows clients (owner_history_knows_clients), by the hash of the flow's client, too.
struct bucket_owners owners_of_client(const struct endpoint_owners *o, uint64_t flow_hash, uint64_t client_hash);

// Returns the present owner and the candidate of the bucket that this flow hash is in.
struct bucket_pair owners_pair(const struct endpoint_owners *o, uint64_t flow_hash);

// Returns the DIP's weight in the present generation, or 0 if it is no member.
uint32_t owners_weight(const struct endpoint_owners *o, struct addr_ref dip);

// Returns true if the DIP is a present or an earlier owner.
bool owners_has_dip(const struct endpoint_owners *o, struct addr_ref dip);

// Does the DIP get new connections, by the present generation?
bool owners_is_present(const struct endpoint_owners *o, struct addr_ref dip);

// Returns true if the DIP is an owner whose host can answer.
bool owners_is_reachable(const struct endpoint_owners *o, struct addr_ref dip);

// May it get new connections of clients that have an open one there?
bool owners_is_keeper(const struct endpoint_owners *o, struct addr_ref dip);
