#include "mux/core/segment/succession.h"

const char *move_cause_text(enum move_cause cause)
{
	static const char *const texts[] = {
		[MOVED_NOT] = "",
		[MOVED_LOST] = "the active server stopped answering",
		[MOVED_DRAINED] = "the active server was drained",
		[MOVED_STOPPED] = "the active server's mux stopped or left service",
		[MOVED_AGENT] = "the active server's agent stopped answering",
		[MOVED_BACKEND] = "the active server's backend is unhealthy, drained or removed",
		[MOVED_OPERATOR] = "an operator moved it",
		[MOVED_PREFERRED] = "the preferred server can serve",
		[MOVED_RESTARTED] = "the former server has finished its restart",
		[MOVED_REUNITED] = "both were active, and hear each other again",
		[MOVED_ELECTED] = "the muxes or the configuration have changed",
	};
	return texts[cause];
}

void succession_on_active_peer(struct succession *s, struct peer_bid active)
{
	s->former = active.peer->addr;
	s->boot_id = active.peer->last.bids.boot_id;
	s->process_id = active.peer->last.bids.process_id;
	s->former_covered = active.bid != nullptr && bid_has(active.bid, BID_COVERS);
}

static enum move_cause find_cause(const struct succession *s, struct peer_bid former, enum hello_level level,
                                  const struct bid *own)
{
	static const enum move_cause of_nomination[] = { MOVED_ELECTED, MOVED_OPERATOR, MOVED_PREFERRED, MOVED_RESTARTED };
	const struct election_peer *p = former.peer;
	const struct bid *bid = former.bid;
	if (ip_addr_is_unspecified(&s->former))
		return MOVED_NOT;
	if (p == nullptr)
		return MOVED_ELECTED;
	if (!p->is_alive)
		return MOVED_LOST;
	if (p->last.bids.is_drained)
		return MOVED_DRAINED;
	if (p->last.level < level || p->last.bids.process_id != s->process_id)
		return MOVED_STOPPED;
	if (bid == nullptr) // its penalty does not tell a failed backend from an agent that is being upgraded
		return MOVED_ELECTED;
	if (bid_has(own, BID_NEW) && bid_has(bid, BID_NEW))
		return MOVED_NOT;
	if (bid->nomination == NOMINATION_NONE && bid->shortfall > own->shortfall)
		return bid_has(bid, BID_AWAITS_AGENT) ? MOVED_AGENT : MOVED_BACKEND;
	return of_nomination[bid->nomination];
}

void succession_on_takeover(struct succession *s, struct peer_bid former, enum hello_level level, const struct bid *own,
                            struct mono_time now)
{
	s->cause = find_cause(s, former, level, own);
	s->is_apart = s->cause == MOVED_LOST;
	const bool may_restart = s->cause == MOVED_LOST || s->cause == MOVED_STOPPED || s->cause == MOVED_AGENT;
	if (may_restart && !s->former_covered)
		s->covers_until = mono_add_us(now, SUCCESSION_COVER_US);
}

void succession_confirm(struct succession *s, const struct election *e)
{
	if (!s->is_reported)
		s->move = (struct role_move){ s->former, e->addr, s->cause };
	s->is_reported = true;
}

// A winner that has been active all along has no takeover to report.
void succession_on_step_down(struct succession *s, const struct election *e, const struct election_peer *winner)
{
	struct role_move move = s->move;
	if (s->is_apart && s->is_reported && winner != nullptr && winner->last.bids.process_id == s->process_id)
		move = (struct role_move){ e->addr, winner->addr, MOVED_REUNITED };
	*s = (struct succession){ .move = move };
}

void succession_nominate(struct succession *s, enum nomination nomination, const struct ip_addr *to,
                         struct mono_time now)
{
	s->nomination = nomination;
	s->nominee = *to;
	s->nomination_ends = mono_add_us(now, SUCCESSION_NOMINATION_US);
}

// True: the former holder has restarted, and is to get the VIP back.
static bool follow_former(struct succession *s, struct peer_bid former, struct mono_time now)
{
	const struct election_peer *p = former.peer;
	const struct bid *bid = former.bid;
	if (p == nullptr || !p->is_alive)
		return false;
	const struct bids *bids = &p->last.bids;
	if (bid == nullptr || bid_has(bid, BID_ACTIVE))
		return s->nomination == NOMINATION_RESTARTED;
	s->is_apart = false;
	const bool has_rebooted = bids->boot_id != s->boot_id;
	const bool has_restarted = s->cause == MOVED_AGENT || bids->process_id != s->process_id;
	const bool was_only_away = !has_restarted && p->last.level == HELLO_SERVING;
	if (has_rebooted || was_only_away || bids->is_drained)
		s->covers_until = now;
	return has_restarted && succession_covers(s, now);
}

void succession_step(struct succession *s, struct peer_bid former, const struct bid *own,
                     const struct election_peer *preferred, struct mono_time now)
{
	const bool returns = follow_former(s, former, now);
	if (s->nomination == NOMINATION_OPERATOR && mono_is_before(now, s->nomination_ends))
		return;
	s->nomination = NOMINATION_NONE;
	if (bid_has(own, BID_PREFERRED) || bid_has(own, BID_HAS_ANCHOR))
		return;
	if (preferred != nullptr)
		succession_nominate(s, NOMINATION_PREFERRED, &preferred->addr, now);
	else if (returns)
		succession_nominate(s, NOMINATION_RESTARTED, &s->former, now);
}
