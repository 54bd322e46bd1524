// Decides whether this mux is active or stands by, for each VIP that stays at its holder (docs/internals/segment.md).
//
//   standby --- its bid beats those of all live peers ---> active
//   active ---- another ACTIVE mux has a better bid -----> standby
//
// So the successor always comes first. The VIPs of one service share their shortfall, and follow their *anchor*: the
// lowest address, IPv4 first. Each still has its own bids, so muxes that disagree on a service agree on one holder.
// A live peer may have the VIP but no bid for it, because its configuration differs or its list of roles is full. The
// role then follows election_hold, and the claim's tenure tells that peer what the role is.
// Pure; one owner. Cost: a pass over the roles and the peers after each change, and one every ELECTION_HELLO_US.
#pragma once

#include "mux/core/segment/claims.h"
#include "mux/core/segment/contact.h"
#include "mux/core/segment/succession.h"

#define ROLES_PREFER_US 10000000

struct role {
	struct ip_addr vip; // the key of the list
	struct claim *claim;
	uint64_t service_id;
	bool is_preferred; // by this VIP's own document
	bool names_preferred;
	bool is_active;
	bool has_active_peer;
	bool is_passive; // that peer serves the VIP by itself, and will keep it
	bool has_served; // since it became active
	struct bid bid;
	struct mono_time new_until; // BID_NEW
	struct mono_time joined; // its service
	struct mono_time active_since;
	struct mono_time served_at;
	struct mono_time able_since;
	struct mono_time peer_active_at;
	struct succession succession;
};

// What the VIPs of one service have in common, in both address families.
struct role_service {
	struct roles *home; // of the anchor
	struct role *anchor; // NULL: the entry is free
	const struct role *preferring; // the first VIP that names a server, or NULL
	enum shortfall shortfall;
	bool awaits_agent;
};

struct roles {
	struct claims *claims;
	struct election *election;
	struct roles *sibling; // of the other address family, or NULL
	struct contact contact;
	uint32_t boot_id;
	bool is_drained;
	struct mono_time due;
	struct mono_time changed; // the bids
	uint32_t n_beyond; // VIPs for which the list has no room
	uint32_t n;
	struct role items[VIP_ROLES_MAX]; // the lowest addresses, ascending
	struct role_service services[4 * VIP_ROLES_MAX]; // a hash table, which each pass fills anew
};

// Brings the list of roles up to date with the claims and the store. `own_name` is the mux's name.
void roles_configure(struct roles *r, const struct store *store, const char *own_name, struct mono_time now);

// Returns the VIP's role, or NULL if it has none.
const struct role *roles_lookup(const struct roles *r, const struct ip_addr *vip);

// Decides for each VIP whether this mux is active or stands by. Call it before each claims_follow. Returns the time at
// which it is due again.
struct mono_time roles_step(struct roles *r, struct mono_time now);

// Writes a page of this mux's bids for a hello to `peer`, with any nominations of that peer.
void roles_fill_bids(const struct roles *r, const struct ip_addr *peer, uint32_t page, struct mono_time now,
                     struct bids *ret_bids);

// Nominates a peer for the VIP's whole service, once. If `peer` is the mux's own address, it ends its cover instead.
// Returns false if this mux is not active, or if `peer` is no peer in the anchor's address family.
bool roles_hand_over(struct roles *r, const struct ip_addr *vip, const struct ip_addr *peer, struct mono_time now);

// Returns a role as the status reports it, with the blocker, if any, that keeps this mux from serving the VIP.
struct vip_role roles_describe(const struct roles *r, const struct role *role);
