// The rules of shared addresses (common/model/objects/dip_sharing.h).
//
//   - The sharers are DIPs of one tenant, family and network. None is a server or a shared address, or has a `via`.
//   - The address has the attachment and the egress limits of its holder, and takes part in the holder's moves.
//   - The latest announcement wins. A VM that merely has the address gets it only if the holder does not claim it.
//   - A deleted DIP leaves the list, and the address is deleted with its last sharer.
#pragma once

#include "common/model/event.h"
#include "manager/core/state/state_index.h"

// Returns the next address that the DIP `sharer` shares, in ascending order, or NULL after the last one.
// Set *i to 0 first.
const struct dip_info *sharing_next_address(const struct store *store, const struct state_index *index,
                                            const struct ip_addr *sharer, uint32_t *i);

// Returns true if the DIP is a shared address with a running sharer that involves this host. The host's agent then
// needs the DIP.
bool sharing_involves(const struct store *store, const struct dip_info *dip, const char *host);

// Checks a SHARING_SET, and turns it into the DIP that is to be stored. The caller checks the rights, and that a new
// address is unused.
NODISCARD int sharing_resolve_set(const struct store *store, const struct state_index *index, struct dip_info *dip,
                                  struct error *err);

// Turns a claim into the DIP that is to be stored. Returns false if the claim changes nothing, because it is late or
// does not come from a sharer. `is_stale` says that the present holder's VM or host is gone.
bool sharing_resolve_claim(const struct store *store, uint64_t now_ms, bool is_stale, struct dip_info *dip);

// Brings a shared address in line with its sharers. Its list is empty afterwards if all sharers were deleted.
// Returns ERR_CONFLICT if a sharer no longer qualifies.
NODISCARD int sharing_follow_sharers(const struct store *store, struct dip_info *dip, struct error *err);

// Makes the event for a change of a shared address. `old` is NULL for a new address.
// Returns false if the change has no event.
bool sharing_make_event(const struct dip_info *old, const struct dip_info *dip, struct cluster_event *ret_event);
