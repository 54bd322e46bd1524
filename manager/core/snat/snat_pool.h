// The SNAT ports of one VIP: which ranges are leased to which DIP, and which are granted next (paper section 3.5.1).
//
//   excluded   below the VIP's first_port, or holding the port of an endpoint: never leased
//   unused     never leased yet; granted first
//   freed      leased before; granted then, the longest free first, so that late packets of its last owner meet
//              nobody's connection. Until the quarantine has passed it is not granted at all, even when nothing else is left.
//              Unused again when it is forgotten
//   held       leased to one holder
//
// A holder is a DIP that may lease here. Ranges are numbered by port / range_size.
// With runs, a grant is the first unused span that is long enough, from a place that the seed chooses. If there is none, freed runs
// are added, the longest free first, until there is one. If that fails too, it is the longest span. Without runs, a grant is one range, and unused
// ranges come in a scrambled order.
// Deterministic: the next grant depends only on the leases, on when ranges were freed and in which order, on the VIP's
// configuration and on the seed. A pool built from those by the restore functions goes on as the one they came from.
// Memory: 48 bytes a holder, 32 a held run, 16 a freed one. Cost: O(runs of this pool) at most.
// After ERR_NO_MEMORY a pool can only be released. Threads: one owner, or only readers while it is shared.
#pragma once

#include "common/model/lease.h"
#include "common/model/vip.h"
#include "manager/core/snat/snat_spans.h"

struct snat_holder {
	struct snat_demand
		demand; // with its DIP; the same in each pool of the DIP. asked_ms 0: it has been granted nothing yet
	uint32_t n_ranges;
};

struct snat_holders {
	uint32_t n;
	uint32_t capacity;
	struct snat_holder *items;
};

struct snat_held {
	struct ip_addr dip;
	uint64_t granted_ms;
	uint32_t epoch; // of the first range
	struct snat_span span;
};

struct snat_held_list {
	uint32_t n;
	uint32_t capacity;
	struct snat_held *items;
};

struct snat_freed {
	uint64_t ended_ms;
	struct snat_span span;
};

struct snat_freed_list {
	uint32_t n;
	uint32_t capacity;
	struct snat_freed *items;
};

struct snat_scramble { // a permutation of 0 to mask
	uint32_t mask;
	uint32_t shift;
	uint32_t add;
	uint32_t factor[2];
	uint32_t inverse[2];
};

struct snat_pool {
	struct ip_addr vip;
	uint32_t n_refs;
	uint32_t range_size;
	uint32_t n_ranges; // a power of two: all ports of the VIP
	uint32_t n_excluded; // these four count ranges
	uint32_t n_unused;
	uint32_t n_freed; // without the parked ones
	uint32_t n_held;
	uint64_t seed;
	struct snat_scramble scramble; // from position to range
	uint32_t cursor; // no unused range lies at a lower position
	struct snat_spans excluded;
	struct snat_spans unused;
	struct snat_holders holders; // ascending by DIP
	struct snat_held_list held; // ascending by DIP, then oldest first
	struct snat_freed_list freed; // oldest first; none that is excluded
	struct snat_freed_list parked; // freed and excluded; ascending by range
	// For the owner of the pool:
	uint32_t max_ranges; // of one holder
	bool as_is; // it serves only requests that name its VIP
	bool is_retired; // the VIP leases nothing any more
	uint64_t retired_ms; // then: when its last lease ended; 0: none is known
};

// When something is granted or ended, and by which rules.
struct snat_now {
	uint64_t ms;
	uint64_t quarantine_ms;
	bool has_runs;
};

// range_size as vip_config_validate allows it. At first nothing is excluded and nobody is a holder.
NODISCARD int snat_pool_create(const struct ip_addr *vip, uint32_t range_size, uint64_t seed,
                               struct snat_pool **ret_pool);
NODISCARD int snat_pool_clone(const struct snat_pool *p, struct snat_pool **ret_pool);
void snat_pool_unref(struct snat_pool *p);

// What the VIP as configured excludes; NULL: nothing. Leases are not touched: the rules see to it that none is excluded.
NODISCARD int snat_pool_set_exclusions(struct snat_pool *p, const struct vip_config *vip);

// Other ranges, or another order; the exclusions are to be set anew. The size may change only when nothing is held. Ports stay
// quarantined, with the range that they are in now.
NODISCARD int snat_pool_reshape(struct snat_pool *p, uint32_t range_size, uint64_t seed, bool has_runs);

// A holder stays where it is until one is inserted or removed.
struct snat_holder *snat_pool_lookup_holder(const struct snat_pool *p, const struct ip_addr *dip);
// The holder that is there, or a new one; NULL when memory is short.
struct snat_holder *snat_pool_insert_holder(struct snat_pool *p, const struct ip_addr *dip);
void snat_pool_remove_holder(struct snat_pool *p, struct snat_holder *holder); // which holds nothing any more

// Is there a range to grant?
bool snat_pool_has_room(const struct snat_pool *p, struct snat_now now);

// Leases one run of 1 to n_ranges ranges, with the epochs from `epoch` on. ERR_LIMIT: no range is free.
NODISCARD int snat_pool_grant(struct snat_pool *p, struct snat_holder *holder, uint32_t n_ranges, struct snat_now now,
                              uint32_t epoch, struct lease *ret_run);

// The lease of the one range that holds a port; false if nobody, or not that DIP, holds it.
bool snat_pool_lookup(const struct snat_pool *p, uint32_t port, struct lease *ret_lease);
bool snat_pool_lookup_of(const struct snat_pool *p, const struct ip_addr *dip, uint32_t port, struct lease *ret_lease);

// Ends a held run, or a part of one, at a time that is not before any other.
NODISCARD int snat_pool_end(struct snat_pool *p, const struct lease *run, struct snat_now now);

// The runs of a DIP, oldest first: *at is 0 at first. False after the last; none may end meanwhile.
bool snat_pool_next_of(const struct snat_pool *p, const struct ip_addr *dip, uint32_t *at, struct lease *ret_run);

// Run i of all that are held; i < held.n.
struct lease snat_pool_run_at(const struct snat_pool *p, uint32_t i);

// Ranges that were freed up to this time are as if they had never been leased.
NODISCARD int snat_pool_forget(struct snat_pool *p, uint64_t until_ms);

uint32_t snat_pool_count_quarantined(const struct snat_pool *p, struct snat_now now);

// From a snapshot, into a pool whose exclusions and holders are set: held runs of a holder oldest first, freed ones in the
// order of snat_pool_next_freed. ERR_INVALID: it does not fit here, and nothing has changed.
NODISCARD int snat_pool_restore_held(struct snat_pool *p, const struct lease *run);
NODISCARD int snat_pool_restore_freed(struct snat_pool *p, const struct lease *run);

// The freed runs, oldest first, then those that are excluded; *at is 0 at first. The DIP of *ret_run is unspecified. False after the last.
bool snat_pool_next_freed(const struct snat_pool *p, uint32_t *at, struct lease *ret_run);
