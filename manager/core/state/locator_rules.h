// Decides which locators a member has (docs/internals/locators.md). cluster_state_locators.c applies the decisions.
//
// Pure. Cost: the search for a free locator makes a few lookups for each address of the host that is in use.
#pragma once

#include "manager/core/state/state_index.h"

#define LOCATOR_SEARCH_MAX 4096 // the highest addresses of a prefix, beyond which it counts as full

struct locator_cursor { // all 0: the beginning
	uint32_t outer;
	uint32_t inner;
};

// Returns how many of the host's addresses can be locators for DIPs like `family`.
uint32_t locator_rules_count_candidates(const struct store *store, const char *name, const struct ip_addr *family);

// Returns the next rest in the prefixes of this host, or NULL after the last one.
const struct locator_rest *locator_rules_next_rest(const struct store *store, const char *name,
                                                   struct locator_cursor *cursor);

// Returns the hash of a member's network, or 0 if it has none. Modulo 64, it is the bit in locator_rest.networks.
uint64_t locator_rules_hash_network(const struct state_index *index, const struct ip_addr *dip);

// Returns the hash of the only network for which the locator rests, or 0 if only the bits are known.
uint64_t locator_rules_hash_rest(const struct state_index *index, const struct locator_rest *rest);

// Sets the locators of `dip`, which is about to replace `old`, and ignores those that it came with. `old` is NULL for
// a new DIP. The DIP keeps its locators on the hosts that still have a part in it, and gets one where it starts or is
// expected. Fails with ERR_LIMIT if that host has no free address.
NODISCARD int locator_rules_resolve(const struct store *store, const struct state_index *index,
                                    const struct dip_info *old, struct dip_info *dip, struct error *err);

// A shared address is promised a locator on the host of each of its sharers. Fails with ERR_LIMIT if the change from
// `old` to `dip`, which the store has, breaks such a promise or makes one beyond the tenant's share. Both may be NULL.
NODISCARD int locator_rules_check_promises(const struct store *store, const struct state_index *index,
                                           const struct dip_info *old, const struct dip_info *dip, struct error *err);

// Takes a running member one stage towards what `networks.locators` and its host's prefixes ask for. Returns false,
// and changes nothing, if it is there already or its host has no free address.
bool locator_rules_advance(const struct store *store, const struct state_index *index, struct dip_info *dip);

// Returns the rest that begins when `holder` gives up one of its locators. It includes a rest that has not ended.
struct locator_rest locator_rules_make_rest(const struct store *store, const struct state_index *index,
                                            const struct dip_info *holder, const struct ip_addr *locator);

// Refuses an address for a plain DIP while it rests as a locator, since members may still send to it.
NODISCARD int locator_rules_check_not_resting(const struct store *store, const struct ip_addr *addr, struct error *err);
