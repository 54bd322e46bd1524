// What the files of snat_state share. Included by snat_state*.c only.
#pragma once

#include "common/base/hash.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/snat/snat_state.h"

static inline struct snat_now snat_now_of(const struct snat_state *s, const struct store *store)
{
	return (struct snat_now){ .ms = s->clock_ms,
		                      .quarantine_ms = store->settings.snat_quarantine_s * 1000ULL,
		                      .has_runs = !replays_before(store, SCHEMA_SCALE) };
}

static inline bool snat_state_is_full(const struct snat_state *s, struct snat_now now)
{
	return now.has_runs && s->n_runs >= s->max_runs;
}

static inline uint64_t snat_seed_of(const struct store *store, const struct ip_addr *vip)
{
	return hash_bytes(vip->bytes, sizeof vip->bytes, store->cluster.hash_seed);
}

// The next four set is_broken when memory is short, and do nothing once it is set.

// The VIP's pool, for changing it: a copy takes its place if a view shares it. NULL: it has none.
struct snat_pool *snat_state_own_pool(struct snat_state *s, const struct ip_addr *vip);

// Grants up to n_ranges, and returns how many. It stops after a run that leaves the cluster full.
uint32_t snat_state_grant(struct snat_state *s, struct snat_pool *pool, struct snat_holder *holder, uint32_t n_ranges,
                          struct snat_now now);

// Ends a held run, or a part of one.
void snat_state_end_lease(struct snat_state *s, const struct lease *run, const struct store *store);

// Ends all leases of a DIP at a VIP; returns how many ports that were.
uint32_t snat_state_end_all_of(struct snat_state *s, const struct ip_addr *vip, const struct ip_addr *dip,
                               const struct store *store);

// The pools in which a DIP is a holder, ascending by VIP; *at is 0 at first. NULL after the last.
const struct snat_pool *snat_state_next_pool(const struct snat_state *s, const struct ip_addr *dip, uint32_t *at);

// Stores the demand in all pools of its DIP.
void snat_state_put_demand(struct snat_state *s, const struct snat_demand *demand);

// A pool for a VIP that has none.
NODISCARD int snat_state_make_pool(struct snat_state *s, const struct store *store, const struct ip_addr *vip,
                                   uint32_t range_size, struct snat_pool **ret_pool);

// Makes holders with claims of the attached DIPs of the VIP's list.
NODISCARD int snat_state_put_claims(struct snat_state *s, const struct store *store, const struct vip_config *vip,
                                    struct snat_pool *pool);

NODISCARD int snat_state_set_retired(struct snat_state *s, struct snat_pool *pool, bool is_retired);
