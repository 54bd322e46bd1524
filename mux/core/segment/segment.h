// Announces VIPs of one address family by ARP or ND: frames and time come in, frames go out (docs/internals/segment.md).
//
// election.h and roles.h say which VIPs this mux holds, and claims.h when it announces them.
// A segment without VIPs sends nothing.
// Pure; one owner. Memory: 19 MB, of which only the slots, peers and bids in use are touched.
#pragma once

#include "mux/core/segment/claims.h"
#include "mux/core/segment/roles.h"
#include "mux/core/segment/segment_ring.h"

#define SEGMENT_LINKS 32
#define SEGMENT_UPLINK 1u // in a set of links. It is link 0, and the only one with hellos

// An interface on which VIPs can be announced. The frames of all links pass the same rings. Those of a further link
// have its tag as their source MAC address, except for received ND, which has it as the destination.
struct segment_link {
	char name[16]; // "": the number is free
	struct mac mac;
	struct mac tag;
};

struct segment_config {
	struct optional_prefix subnet; // with the mux's own address; not set: it has none of this family
	struct mac mac;
	const struct mac *next_hop; // takes all hellos; NULL: the segment resolves its peers itself
	uint64_t random;
	uint32_t boot_id; // the same after a restart of the mux, and another after a reboot; not 0
	struct ip_addr router; // unspecified: it has none of this family
	struct segment *sibling; // of the other address family, or NULL
	const struct cluster_settings *settings;
	const struct vip_slots *slots;
	struct segment_ring *out;
};

struct segment_counters {
	uint64_t hellos_sent;
	uint64_t hellos_refused;
	uint64_t answers;
	uint64_t announcements;
	uint64_t moves;
};

struct segment {
	struct segment_config config;
	uint64_t cluster_id;
	struct cluster_keys keys;
	bool has_new_vips; // since the last commit
	struct segment_link links[SEGMENT_LINKS];
	struct segment_counters counters;
	struct election election;
	struct claims claims;
	struct roles roles;
};

// Initialises a segment without VIPs. `s` must be all 0. It borrows everything that the configuration points to.
void segment_init(struct segment *s, const struct segment_config *config, struct mono_time now);

// Sets the VIP that the mux could hold in this slot. NULL, or a public VIP outside the subnet, stands for none.
// `is_new` says that the VIP has not been in service, so it is announced only after all probes of RFC 5227.
void segment_set_vip(struct segment *s, uint32_t slot, const struct ip_addr *vip, bool is_new);

// Sets a slot's VIP like segment_set_vip, for a VIP whose pool names the links on which it is announced. Such a VIP may
// lie in any subnet.
void segment_set_pool_vip(struct segment *s, uint32_t slot, const struct ip_addr *vip, bool is_new, uint32_t links);

// Sets the interface that has this link number. After a change, the VIPs on that link are announced again.
void segment_set_link(struct segment *s, uint32_t number, const struct segment_link *link);

// Returns the set of links on which the mux answers for the VIP while it holds it.
uint32_t segment_links_of(const struct segment *s, const struct ip_addr *vip);

// Ends a series of segment_set_vip and claims_set_service, and takes the keys and the other muxes from the store.
void segment_commit(struct segment *s, const struct store *store, struct mono_time now);

// Sets the VIPs that the mux's machine has on an interface. Call it again after a commit.
void segment_set_local(struct segment *s, const struct ip_addr *vips, uint32_t n);

// Handles a received ARP, ND or hello frame of the segment's address family, and ignores any other frame.
void segment_on_frame(struct segment *s, const uint8_t *frame, uint32_t len, struct mono_time now);

// Advances the election, the roles and the claims, and queues the frames that are due. Returns the time at which it is
// due again. Also call it after each change of the segment, each received frame and election_set_level.
struct mono_time segment_step(struct segment *s, struct mono_time now);

bool segment_holds(const struct segment *s, const struct ip_addr *vip);
// Returns true if this mux is active for the VIP, and no former holder will get it back.
bool segment_is_active(const struct segment *s, const struct ip_addr *vip);

// Returns true if a live peer is active for the VIP instead of this mux, has backends of its own, and does not merely
// cover for a restart.
bool segment_is_passive(const struct segment *s, const struct ip_addr *vip);

// Takes the next change of a VIP's active server that this mux has to report. Returns false if there is none. Call it
// after each step.
bool segment_take_move(struct segment *s, struct ip_addr *ret_vip, struct role_move *ret_move);

// Returns true while the mux is still probing the VIP, and may not announce it yet.
bool segment_is_probing(const struct segment *s, const struct ip_addr *vip, struct mono_time now);
