// What keeps a mux from announcing a VIP, or clients from reaching it. A mux reports this about its VIPs, and plans
// predict it by the same function. Pure.
#pragma once

#include "common/model/bgp_session.h"
#include "common/model/objects/store.h"
#include "common/model/routes/announce.h"

// Statuses carry these numbers, so add new ones at the end.
enum announce_gap : uint8_t {
	GAP_NONE,
	GAP_UNUSED, // the VIP does not use this method at any mux
	GAP_NOT_SELECTED,
	GAP_NO_SUBNET,
	GAP_NO_ADDRESS,
	GAP_NO_INTERFACE,
	GAP_NO_BGP,
	GAP_NO_PEER,
	GAP_NO_SESSION,
	GAP_TTL_SECURITY,
	GAP_SESSION_FAMILY,
	GAP_UNDELIVERED,
	GAP_ON_LINK, // only BGP announces an address of the mux's subnet
	GAP_ON_LINK_ACCEPTED, // likewise, as a mere note: its document asks for that, or a mux reports it
	GAP_OFF_LINK, // the mux answers on its uplink for an address outside its subnets
	GAP_OFF_LINK_ACCEPTED, // likewise, and clients do come there
	GAP_NO_HOST_ADDRESS,
	GAP_PEER_INTERFACE,
	ANNOUNCE_GAPS,
};

// How far a mux gets despite a gap.
enum announce_level {
	LEVEL_NO_MEANS,
	LEVEL_NO_SESSION,
	LEVEL_ANNOUNCED, // but clients do not reach the VIP
	LEVEL_REACHABLE,
};

struct announce_gap_row {
	enum announce_level level;
	const char *cause; // if no mux gets further
	const char *repair;
};

const struct announce_gap_row *announce_gap_row(enum announce_gap gap);

// Returns the gap that replaces `gap` once clients are seen to arrive. Most gaps stay as they are.
enum announce_gap announce_gap_accept(enum announce_gap gap);

struct announce_gaps {
	enum announce_gap segment;
	uint8_t route;
};

// Merging starts from this.
#define ANNOUNCE_GAPS_OF_NO_MUX ((struct announce_gaps){ GAP_NOT_SELECTED, GAP_NOT_SELECTED })

struct mux_means {
	const struct announce_status *announce;
	const struct bgp_session *sessions;
	uint32_t n_sessions;
	bool is_isolated;
};

// Returns the VIP's gaps at a mux with these means, for the segment and for BGP. `vip` is this mux's copy. Means that
// the reader may not see count as present.
struct announce_gaps announce_gaps_find(const struct mux_means *mux, const struct store *store,
                                        const struct vip_config *vip);

// Returns the run of `unannounced` or `impaired` that holds this existing VIP, or NULL.
const struct vip_run *announce_lookup_run(const struct announce_status *mux, const struct ip_addr *vip);

// Returns the gaps that a run of VIPs reports. If `run` is NULL, both are GAP_NONE.
struct announce_gaps announce_gaps_of_run(const struct vip_run *run);

// Combines the gaps of two muxes. For each method it keeps the gap of the mux that gets further.
struct announce_gaps announce_gaps_merge(struct announce_gaps a, struct announce_gaps b);

// Returns the level that the better of the two methods reaches.
enum announce_level announce_gaps_level(struct announce_gaps gaps);

// Returns the gap of the worse method that the VIP uses, or GAP_UNUSED if it uses neither.
enum announce_gap announce_gaps_worst(struct announce_gaps gaps);

// Returns true if the address lies in a subnet of the mux's uplink or of another of its interfaces.
bool announce_is_on_any_link(const struct announce_status *mux, const struct ip_addr *addr);
