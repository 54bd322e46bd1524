// Decides which VIPs of one subnet this mux holds, from the hellos of the other muxes (docs/internals/segment.md).
//
// A mux holds a VIP unless it has proof that a mux of higher rank is alive and has that VIP, too. Every doubt therefore adds a holder.
//
//   rank     whether its pool allows the mux, then the level, the shortfall, the pool's weight and the tenure, and at last
//            a hash of the VIP and the mux's address (rendezvous hashing)
//   alive    its hellos keep coming and echo a recent stamp of ours, which no replay does
//   has it   its digest is that of one of our recent sets of VIPs, and the VIP was in that set; or it has
//            announced the VIP since it has had that digest
//
// Pure; one owner.
#pragma once

#include "common/base/mono.h"
#include "common/model/limits.h"
#include "mux/core/segment/hello.h"

#define ELECTION_HELLO_US 40000
#define ELECTION_DEAD_US 140000 // two hellos may be lost, and a takeover still comes before TCP's first retransmission
#define ELECTION_ECHO_US 500000 // the oldest echo that counts
#define ELECTION_SILENT_US 5000000 // after this long, a silent peer is greeted only once in ELECTION_SEEK_US
#define ELECTION_SEEK_US 400000
#define ELECTION_GRACE_US 1000000 // an unknown digest is taken for an update that is still on its way to us
#define ELECTION_GENERATIONS 64

enum hold : uint8_t {
	HOLD_NONE,
	HOLD_QUIET, // it answers, but does not announce: a mux with a newer configuration probably holds the VIP
	HOLD_FULL,
};

// What the vote needs to know of a VIP.
struct election_vip {
	uint64_t hash;
	uint64_t generation; // the first one that had it
	uint32_t placement;
	uint32_t absent_servers; // as in struct vip_service
	uint32_t announcer; // from election_identify; 0: none
};

struct election_peer {
	struct ip_addr addr;
	uint64_t hash;
	uint32_t server_bits;
	struct mac mac;
	bool has_mac;
	bool is_alive;
	bool is_ahead; // it has a newer configuration, with VIPs that we cannot tell
	uint8_t n_returns;
	struct hello last; // that counted
	uint64_t echo; // its stamp, to be sent back
	uint64_t generation; // it has all VIPs that we have had since this generation or longer; 0: we know of none
	struct mono_time heard; // any signed hello
	struct mono_time proved; // the last one that counted
	struct mono_time agreed; // the last one with a known digest
	struct mono_time compared; // when its stamp was `compared_stamp`
	uint64_t compared_stamp;
	struct mono_time greet_at;
	struct mono_time resolve_at; // when the segment may ask for its MAC again
	struct mono_time bids_at;
	uint32_t n_bids;
	uint32_t n_incoming;
	struct bid bids[VIP_ROLES_MAX]; // its last complete list
	struct bid incoming[VIP_ROLES_MAX]; // the pages of `last` so far
};

struct election {
	struct ip_addr addr;
	uint64_t hash;
	uint64_t stamp_base;
	enum hello_level level;
	uint32_t server_bits;
	struct penalties penalties; // as our hellos have them
	struct priorities priorities; // likewise
	uint64_t version;
	uint64_t generation; // numbers our sets of VIPs, from 1
	uint64_t digests[ELECTION_GENERATIONS];
	uint64_t n_lost;
	// The owner acts on these three, and clears them.
	bool was_suspended; // a peer's clock has run on while ours stood still
	uint64_t recount_from; // election_hold may have changed for VIPs of this generation or later; UINT64_MAX: for none
	// Neighbors may have learned another mux's MAC for these VIPs, even if we have held them all along.
	bool are_caches_dirty;
	uint32_t n_peers;
	struct election_peer peers[LIMIT_MUXES];
};

// Initialises an election without peers for the mux at `addr`. `random` must differ from one process to the next.
void election_init(struct election *e, const struct ip_addr *addr, uint64_t random);

// Sets the other muxes of the subnet: at most LIMIT_MUXES.
void election_set_peers(struct election *e, const struct ip_addr *addrs, uint32_t n, struct mono_time now);
// Returns the peer with this address, or NULL if there is none.
struct election_peer *election_lookup(struct election *e, const struct ip_addr *addr);
// Returns the peer, alive or not, that has this MAC address, or NULL.
const struct election_peer *election_lookup_mac(const struct election *e, const struct mac *mac);
uint32_t election_count_alive(const struct election *e);

void election_set_level(struct election *e, enum hello_level level);

// Schedules a hello to every peer for the next step, and has all holds recomputed.
void election_greet_all(struct election *e);

void election_set_penalties(struct election *e, const struct penalties *wanted);
void election_set_priorities(struct election *e, const struct priorities *wanted);

// Returns true if the mux has a weight for this placement, and no serving peer has a greater one.
bool election_is_preferred(const struct election *e, uint32_t placement);

// Begins the next generation of this mux's set of VIPs. The digest is the sum of election_hash over the VIPs.
void election_set_digest(struct election *e, uint64_t digest, struct mono_time now);

// Updates a peer from its hello. The caller must have verified the signature.
// A peer comes alive only with all its bids.
void election_on_hello(struct election *e, struct election_peer *p, const struct hello *h, struct mono_time now);

// Marks as dead the peers that have sent no valid hello for ELECTION_DEAD_US.
void election_expire(struct election *e, struct mono_time now);

// Makes the hello that is due at p->greet_at, without the MAC, and schedules the next one.
struct hello election_greet(const struct election *e, struct election_peer *p, struct mono_time now);

// Returns how many of its `n_pages` of bids this mux sends with a hello. They last changed at `changed`.
uint32_t election_count_due_pages(const struct election *e, const struct election_peer *p, uint32_t n_pages,
                                  struct mono_time changed, struct mono_time now);

// Returns the last bid of a peer, alive or not, that has this tag, or NULL. The search begins at the index `hint`.
const struct bid *election_lookup_bid(const struct election_peer *p, uint32_t tag, uint32_t hint);

// Returns the time at which the next hello or expiry is due.
struct mono_time election_due(const struct election *e);

// Hashes the address of a mux or a VIP. Muxes of all versions must agree on this hash and on the rank.
uint64_t election_hash(const struct ip_addr *addr);

// Returns the peer's penalty for a VIP, according to its last hello.
uint32_t election_penalty_of(const struct election_peer *p, struct election_vip vip);

// Returns a number, not 0, that stands for the peer for as long as its set of VIPs stays the same.
static inline uint32_t election_identify(const struct election_peer *p)
{
	return (uint32_t)(p->hash ^ p->last.digest) | 1;
}

static inline bool election_peer_has(const struct election_peer *p, struct election_vip vip)
{
	return vip.generation <= p->generation || vip.announcer == election_identify(p);
}

// Returns true if the peer is alive, and would take the VIP from this mux if it had it.
bool election_outranks(const struct election *e, const struct election_peer *p, struct election_vip vip);

// Returns whether this mux holds the VIP by its rank among the live peers, and whether it also announces the VIP.
enum hold election_hold(const struct election *e, struct election_vip vip);

// Returns the live peer with the lowest penalty among those that take the VIP from this mux, or NULL.
const struct election_peer *election_find_superior(const struct election *e, struct election_vip vip);

static inline struct mono_time mono_earlier(struct mono_time a, struct mono_time b)
{
	return mono_is_before(a, b) ? a : b;
}

static inline struct mono_time mono_later(struct mono_time a, struct mono_time b)
{
	return mono_is_before(a, b) ? b : a;
}
