// Does a mux announce a VIP? The one answer, from the mux's status. Pure.
#pragma once

#include "common/model/objects/announce_gap.h"
#include "common/wire/message.h"

enum mux_verdict {
	VERDICT_ANNOUNCES,
	VERDICT_DRAINS, // it announces the VIP until the routers send it no more packets
	VERDICT_STANDS_BY, // it is in service, and could take the VIP
	VERDICT_OUT_OF_SERVICE,
	VERDICT_NO_ANSWER, // it is connected, and may well announce the VIP
	VERDICT_NO_MEANS, // its gaps say why
};

// Returns the verdict that follows from the mux's state and from the VIPs that its status names. A mux in service
// stands by for all other VIPs.
enum mux_verdict mux_verdict_reported(const struct node_status *mux, const struct ip_addr *vip);

// Returns the verdict of mux_verdict_reported, refined by the mux's means of announcing, which also cover a VIP that
// the mux does not have yet. The caller must check for black holes and withdrawals.
enum mux_verdict mux_verdict_of(const struct node_status *mux, const struct store *store, const struct vip_config *vip);

// Returns the gaps that the mux's status lists for an existing VIP.
struct announce_gaps mux_verdict_reported_gaps(const struct node_status *mux, const struct ip_addr *vip);

// Returns the VIP's gaps as they follow from the mux's subnets and BGP sessions. `vip` is this mux's copy.
struct announce_gaps mux_verdict_find_gaps(const struct node_status *mux, const struct store *store,
                                           const struct vip_config *vip);

// Returns the trouble by which the mux reports that another machine answers for this VIP, or NULL.
const struct trouble *mux_verdict_find_conflict(const struct node_status *mux, const struct ip_addr *vip);

static inline bool mux_verdict_has_means(enum mux_verdict v)
{
	return v != VERDICT_NO_MEANS;
}

static inline bool mux_verdict_may_attract(enum mux_verdict v)
{
	return v == VERDICT_ANNOUNCES || v == VERDICT_DRAINS || v == VERDICT_NO_ANSWER;
}
