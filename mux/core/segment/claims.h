// The VIPs of one subnet that this mux could hold, and when it probes and announces each of them.
//
//   probing --no answer--> on probation: its holder announces it --no answer--> established
//
// Time alone leads along that line. A claim's *state* says which other machine has the address, and `advance` in
// claims.c makes all its transitions:
//
//   ALONE --a foreign machine is heard--> SUSPECTED --heard again--> CONFLICT
//     |                                     |  ^                      |  ^        down: heard during the probation
//     |                                     v  |                      v  |        up: another mux asserts the VIP
//     '----heard during the probation---> YIELDING ---heard again--> YIELDED
//
//   any --another mux's machine is heard--> KEPT          any --three probes or polls get no answer--> ALONE
//
// docs/internals/segment.md describes the probes, the keepers, and when a mux asserts a VIP or hands it back.
// Frames are paced, and the first announcement after a takeover goes before all others.
// Pure; one owner. Memory: 104 bytes a slot (mux/core/tables/vip_slots.h).
#pragma once

#include "common/base/token_bucket.h"
#include "mux/core/segment/election.h"
#include "mux/core/tables/service.h"
#include "mux/core/tables/vip_slots.h"

#define CLAIM_PROBE_NUM 3 // RFC 5227 section 1.1
#define CLAIM_ANNOUNCE_WAIT_US 2000000 // likewise
#define CLAIM_SHORT_PROBING_US 200000 // muxes also find each other in this time
#define CLAIM_REFRESH_US 60000000
#define CLAIM_REPROBE_US 1000000
#define CLAIM_POLL_US 500000 // after a keeper's answer
#define CLAIM_UNANSWERED_MAX 3
#define CLAIM_FRAMES_PER_S 2000
#define CLAIM_BURST 256
#define CLAIM_PAUSE_US 20000 // between walks over the slots, unless a hold changes

// What roles.h has decided. Without a role, election_hold decides.
enum claim_role : uint8_t {
	CLAIM_NO_ROLE,
	CLAIM_UNDECIDED, // no mux is known to be active
	CLAIM_STANDBY,
	CLAIM_MUTED, // active, but it may be cut off, so it neither announces the VIP nor answers other machines
	CLAIM_ACTIVE,
};

enum claim_state : uint8_t {
	CLAIM_ALONE,
	CLAIM_SUSPECTED, // a single answer may come from an as_is server whose agent has learned of the VIP just after us
	CLAIM_CONFLICT,
	CLAIM_YIELDING,
	CLAIM_YIELDED,
	CLAIM_KEPT, // another mux's machine has the address on an interface, so only that one answers
};

// An announcement that does not wait for its turn.
enum claim_debt : uint8_t { OWES_NOTHING, OWES_TAKEOVER, OWES_ASSERTION };

struct claim {
	struct ip_addr vip;
	uint64_t hash;
	uint64_t generation; // of the election, in which it came; 0: the slot is free
	struct mono_time probing_ends; // it is not announced before
	struct mono_time probation_ends; // it is yielded only before
	struct mono_time probe_at;
	struct mono_time announce_at;
	struct vip_service service;
	uint32_t links; // the set of those on which it is announced (segment.h)
	uint32_t announcer; // the last peer of higher rank that announced it, as in struct election_vip
	struct mac other; // the last foreign machine or keeper that was heard
	enum claim_state state;
	enum claim_debt debt;
	enum claim_role role;
	enum hold hold;
	enum tenure tenure;
	uint8_t n_probes; // of the probation
	uint8_t n_unanswered; // probes or polls since `other` was heard
	uint8_t n_announced; // of the present series
	bool is_new : 1; // no mux can have served it before
	bool is_announced : 1; // by any mux
	bool has_spoken : 1; // neighbors may have learned this mux's MAC address for it
	bool is_local : 1; // this mux's machine has the address on an interface, so the mux holds it
};

struct claims {
	struct election *election;
	uint32_t n;
	uint32_t n_high; // no slot from here on was ever used
	uint32_t cursor;
	uint64_t digest;
	struct mono_time due;
	struct token_bucket pace;
	bool has_holders; // some VIP has stayed at its holder
	// Of own_penalties.h:
	bool has_new_ranks; // `penalties` is out of date
	bool has_new_priorities;
	struct penalties penalties;
	struct claim items[VIP_SLOTS_MAX];
};

enum claim_frame { CLAIM_ANNOUNCEMENT, CLAIM_ASSERTION, CLAIM_PROBE, CLAIM_YIELDED_PROBE };

struct claim_action {
	struct ip_addr vip;
	uint32_t links;
	enum claim_frame frame;
	const struct mac
		*other; // not NULL: a probe polls this keeper, and an announcement hands the VIP back to this owner
};

// Initialises the claims. `c` must be all 0. It borrows the election.
void claims_init(struct claims *c, struct election *e, struct mono_time now);

// Puts a VIP into a slot, or frees the slot if `vip` is NULL. Returns true if the slot has changed.
bool claims_set(struct claims *c, uint32_t slot, const struct ip_addr *vip, bool is_new);

// Records how well the mux can serve the slot's VIP. A free slot stays free.
void claims_set_service(struct claims *c, uint32_t slot, struct vip_service service);

// Sets the links on which the slot's VIP is announced. It starts the announcements again if the VIP gains a link or has
// one in `changed`, since the neighbors there do not know this mux yet.
void claims_set_links(struct claims *c, uint32_t slot, uint32_t links, uint32_t changed);

// Updates the claims' holds after changes in the election, and schedules the announcements that follow from them.
void claims_follow(struct claims *c, struct mono_time now);

// Returns the hold that the next claims_follow will give the claim.
enum hold claim_find_hold(const struct claim *claim, const struct election *e);

// Sets the claim's role. It takes effect with the next claims_follow.
void claim_set_role(struct claim *claim, struct election *e, enum claim_role role);
// Records whether this mux's machine has the VIP on an interface. It takes effect with the next claims_follow.
void claim_set_local(struct claim *claim, struct election *e, bool is_local);

// Records that another mux's machine has the VIP on an interface. After the probation only an announcement makes
// a new keeper, since a stopped server with an as_is VIP on lo still answers.
void claims_on_keeper(struct claims *c, struct claim *claim, const struct mac *mac, bool is_announcement,
                      struct mono_time now);

// Records that a machine that is not known as a mux uses the VIP. Yields the VIP if it is on probation.
void claims_on_foreign(struct claims *c, struct claim *claim, const struct mac *mac, struct mono_time now);

// Handles another mux's probe, announcement or assertion of the VIP, and schedules an assertion if one is
// needed. `sender` is NULL if it is not known which mux that was.
void claims_on_mux(struct claims *c, struct claim *claim, enum claim_frame frame, const struct election_peer *sender,
                   struct mono_time now);

// Fills in the actions that are due, and returns their number.
uint32_t claims_step(struct claims *c, struct mono_time now, struct claim_action *actions, uint32_t n_max);

uint32_t claims_count_held(const struct claims *c);
// Returns the number of VIPs that have any shortfall.
uint32_t claims_count_unserved(const struct claims *c);

static inline struct election_vip claim_for_election(const struct claim *claim)
{
	return (struct election_vip){ claim->hash, claim->generation, claim->service.placement,
		                          claim->service.absent_servers, claim->announcer };
}

// Returns true while the VIP is in its first probes, and may not be announced yet.
static inline bool claim_is_probing(const struct claim *claim, struct mono_time now)
{
	return mono_is_before(now, claim->probing_ends);
}

// Returns true if a foreign machine has answered twice, so that it is worth a report.
static inline bool claim_has_conflict(const struct claim *claim)
{
	return claim->state == CLAIM_CONFLICT || claim->state == CLAIM_YIELDED;
}

static inline bool claim_is_yielded(const struct claim *claim)
{
	return claim->state == CLAIM_YIELDING || claim->state == CLAIM_YIELDED;
}

static inline bool claim_is_held(const struct claim *claim)
{
	return claim->hold != HOLD_NONE && !claim_is_yielded(claim);
}
