// The rules of shared addresses (common/model/objects/dip_sharing.h).
//
//   - The sharers are DIPs of one tenant, family and network. None is a server or a shared address, or has a `via`.
//   - The address has the attachment and the egress limits of its holder, and takes part in the holder's moves.
//   - The latest announcement wins. A VM that merely has the address gets it only if the holder does not claim it.
//   - A deleted DIP leaves the list, and the address is deleted with its last sharer.
#pragma once

#include "common/model/event.h"
#include "manager/core/state/state_index.h"

// The i-th address that the DIP shares, in ascending order from 0; NULL after the last.
const struct dip_info *sharing_next_address(const struct store *store, const struct state_index *index,
                                            const struct ip_addr *sharer, uint32_t *i);

// Is the DIP a shared address with a running sharer that involves this host? Its agent then needs it.
bool sharing_involves(const struct store *store, const struct dip_info *dip, const char *host);

// Checks a SHARING_SET, and turns it into the DIP that is to be stored. The caller checks the rights, and that a new
// address is unused.
NODISCARD int sharing_resolve_set(const struct store *store, const struct state_index *index, struct dip_info *dip,
                                  struct error *err);

// Turns a claim into the DIP that is to be stored. False: it changes nothing, because it is late or no sharer's.
// `is_stale` says that the present holder's VM or host is gone.
bool sharing_resolve_claim(const struct store *store, uint64_t now_ms, bool is_stale, struct dip_info *dip);

// Brings a shared address in line with its sharers. It has none afterwards if all were deleted. ERR_CONFLICT: a sharer
// no longer qualifies.
NODISCARD int sharing_follow_sharers(const struct store *store, struct dip_info *dip, struct error *err);

// The event of a change. `old` is NULL for a new address. False: there is none.
bool sharing_make_event(const struct dip_info *old, const struct dip_info *dip, struct cluster_event *ret_event);
