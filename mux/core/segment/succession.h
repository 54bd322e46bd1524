// From whom this mux has taken a VIP and why, and whom it nominates to take the VIP (roles.h).
//
// A mux *covers* for a holder that may only be restarting, and returns the VIP to it, because behind a filter the open
// connections survive only there. Pure.
#pragma once

#include "mux/core/segment/election.h"

#define SUCCESSION_COVER_US 15000000
#define SUCCESSION_NOMINATION_US 2000000 // an operator's nomination lapses after this time

enum move_cause {
	MOVED_NOT,
	MOVED_LOST,
	MOVED_DRAINED,
	MOVED_STOPPED,
	MOVED_AGENT,
	MOVED_BACKEND,
	MOVED_OPERATOR,
	MOVED_PREFERRED,
	MOVED_RESTARTED,
	MOVED_REUNITED,
	MOVED_ELECTED,
};

struct role_move {
	struct ip_addr from; // muxes
	struct ip_addr to;
	enum move_cause cause;
};

struct succession {
	struct ip_addr former; // the peer that was last seen active; unspecified: none was
	uint32_t boot_id; // its own then
	uint32_t process_id;
	bool former_covered;
	bool is_apart; // the former holder has not been seen as a standby since it was lost
	bool is_reported;
	enum move_cause cause;
	struct mono_time covers_until;
	enum nomination nomination;
	struct ip_addr nominee;
	struct mono_time nomination_ends;
	struct role_move move; // the owner reports it, and clears it
};

// A peer with its last bid for the VIP. Either may be NULL.
struct peer_bid {
	const struct election_peer *peer;
	const struct bid *bid;
};

const char *move_cause_text(enum move_cause cause);

// Remembers the peer that is active while this mux stands by.
void succession_on_active_peer(struct succession *s, struct peer_bid active);

// Records why this mux has become active, and begins to cover if the former holder may only be restarting.
void succession_on_takeover(struct succession *s, struct peer_bid former, enum hello_level level, const struct bid *own,
                            struct mono_time now);

// Records the takeover as a move to report, once. Call it only when the mux knows that it is connected.
void succession_confirm(struct succession *s, const struct election *e);

// Resets the succession when this mux becomes a standby. Records a move if the former holder wins the VIP back after
// the two muxes were apart.
void succession_on_step_down(struct succession *s, const struct election *e, const struct election_peer *winner);

// Renews or ends the nomination and the cover of an active mux. `preferred` is a peer with BID_STEADY, or NULL.
void succession_step(struct succession *s, struct peer_bid former, const struct bid *own,
                     const struct election_peer *preferred, struct mono_time now);

void succession_nominate(struct succession *s, enum nomination nomination, const struct ip_addr *to,
                         struct mono_time now);

static inline bool succession_covers(const struct succession *s, struct mono_time now)
{
	return mono_is_before(now, s->covers_until);
}

static inline enum nomination succession_nomination_of(const struct succession *s, const struct ip_addr *peer)
{
	return ip_addr_equal(&s->nominee, peer) ? s->nomination : NOMINATION_NONE;
}
