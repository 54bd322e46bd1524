#include "hostagent/core/path/resolve/balance.h"

#include <stdcountof.h>

#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/limits.h"
#include "hostagent/core/path/conntrack/passing.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/resolve/affinity.h"
#include "hostagent/core/path/resolve/instance.h"

#include "hostagent/core/path/packet/read_only.h"

// An offer's trailer has these words, in network byte order. An answer's has only the first.
enum { OFFER_CONNECTIONS, OFFER_DURATION_US, OFFER_WORDS };
constexpr uint32_t OFFER_HAS_QUEUE = 1u << 31; // beside the duration

// The number of offers says how far the owner has come. From OFFERS_ASKS on, a full owner asks the backends in turn.
constexpr uint32_t ASKED_FALLBACKS = OFFERS_ASKS + BALANCE_FALLBACKS;
constexpr uint32_t ASKED_IN_VAIN = ASKED_FALLBACKS + 1; // it has also tried its last resort
static_assert(ASKED_IN_VAIN < PASSING_PIN_PACKETS, "a passed flow keeps both numbers in one place");

// A SYN at the owner of its bucket, or at a candidate.
struct choice {
	const struct agent *agent;
	const struct packet *packet;
	struct decision *decision;
	const struct chain_flow *flow;
	const struct endpoint_owners *owners;
	uint64_t hash;
	struct bucket_pair pair;
	const struct flow_entry *earlier; // the ended or passed flow that the SYN replaces, or NULL
	bool may_send;
	struct chain_asked *trailer;
};

// An owner's search for a better backend.
struct round {
	struct backend_load *load;
	enum limit_room room;
	struct offer offer;
	struct offer_answer last;
	uint32_t n_asked;
};

static const struct chain_step adopt = { .action = CHAIN_ADOPT };

static struct chain_step send_to(struct addr_ref dip, uint32_t mark)
{
	return (struct chain_step){ .action = CHAIN_FORWARD, .to = dip, .mark = (uint16_t)mark };
}

// Returns the bits of a packet's mark that muxes and owners set. The marks of large frames only count.
static uint16_t mark_of(const struct packet *p)
{
	return be16_to(p->mark) < ENCAP_COUNTED ? be16_to(p->mark) : 0;
}

static uint32_t read_word(const struct packet *p, uint32_t word)
{
	return be32_to(load32(p->frame + packet_end(p) + word * sizeof(be32)));
}

static struct peer_load peer_of(const struct choice *c, struct addr_ref dip, uint32_t n_connections)
{
	const uint32_t weight = owners_weight(c->owners, dip);
	return (struct peer_load){ dip, weight != 0 ? n_connections : OFFERS_NO_ROOM, weight };
}

// Returns the load of a DIP of this shard, which commit will store. A backend that has just joined counts as empty,
// until it says otherwise.
static struct backend_load *read_load(const struct choice *c, struct addr_ref dip)
{
	struct passing *passing = &c->decision->passing;
	for (uint32_t i = 0; i < passing->n_sides; i++)
		if (addr_ref_equal(passing->sides[i].dip, dip))
			return &passing->sides[i].load;
	if (passing->n_sides < countof(passing->sides))
		passing->n_sides++;
	struct passing_side *side = &passing->sides[passing->n_sides - 1];
	*side = (struct passing_side){ .dip = dip, .load = passing_read_load(c->agent, c->packet, dip) };
	if (!backend_load_follow(&side->load, c->owners->fingerprint))
		return &side->load;
	for (uint32_t i = 0; i < c->owners->n_joined; i++)
		if (!addr_ref_equal(c->owners->joined[i], dip))
			offers_remember(&side->load, peer_of(c, c->owners->joined[i], 0));
	return &side->load;
}

static struct flow_tuple tuple_at(const struct choice *c, struct addr_ref dip)
{
	const struct packet_target target = target_find(c->agent, c->packet, dip);
	return instance_choose(c->agent, c->packet, dip, &target);
}

static enum limit_room find_room(const struct choice *c, struct addr_ref dip)
{
	if (!limits_exist(c->agent))
		return LIMIT_ROOM;
	const struct flow_tuple t = tuple_at(c, dip);
	return limits_find_room(c->agent, &t);
}

// ---- At a candidate ----

static bool can_serve(const struct choice *c, struct addr_ref dip)
{
	const struct agent *a = c->agent;
	if (!owners_is_present(c->owners, dip) || !chain_is_served(a, c->flow, dip) ||
	    !a->port_is_open[agent_config_lookup_dip(a->config, dip)])
		return false;
	const struct flow_tuple t = tuple_at(c, dip);
	return !failover_stops(a, &t) && !agent_flows_were_refused(a);
}

// Without an offer, the candidate takes the connection if it can at all.
static struct offer_answer answer_for(const struct choice *c, struct addr_ref dip, const struct offer *offer)
{
	struct backend_load *load = read_load(c, dip);
	const enum limit_room room = can_serve(c, dip) ? find_room(c, dip) : LIMIT_BACKEND_FULL;
	struct offer_answer answer = { .candidate = peer_of(c, dip, load->n_connections), .is_taken = true };
	if (offer != nullptr) {
		answer = offers_answer(load, dip, answer.candidate.weight, offer);
		answer.is_taken &= room == LIMIT_ROOM;
	}
	if (room >= LIMIT_BACKEND_FULL)
		return (struct offer_answer){ .candidate = peer_of(c, dip, OFFERS_NO_ROOM) };
	return answer;
}

// Returns false if the SYN carries no offer.
static bool read_offer(const struct choice *c, struct offer *ret_offer)
{
	const struct packet *p = c->packet;
	if (p->trailer_bytes != OFFER_WORDS * sizeof(be32))
		return false;
	*ret_offer = (struct offer){ .owner = peer_of(c, c->pair.owner, read_word(p, OFFER_CONNECTIONS)),
		                         .duration_us = read_word(p, OFFER_DURATION_US) & ~OFFER_HAS_QUEUE,
		                         .has_queue = (read_word(p, OFFER_DURATION_US) & OFFER_HAS_QUEUE) != 0,
		                         .peer = c->pair.owner_idx };
	return true;
}

// A passed SYN repeats the offer, because other owners may have chosen the same candidate meanwhile.
static struct chain_step at_candidate(const struct choice *c, uint16_t pass)
{
	struct decision *d = c->decision;
	struct offer offer;
	const bool has_offer = read_offer(c, &offer);
	const struct offer_answer answer = answer_for(c, d->dip, has_offer ? &offer : nullptr);
	d->passing.heard = c->pair.owner;
	if (pass == PASS_FOLLOWS && answer.is_taken) {
		d->passing.taker = d->dip;
		return adopt;
	}
	d->notes &= ~(uint32_t)(NOTE_STALE | NOTE_REPLACED); // the VM may still repeat its last connection's FIN
	if (has_offer) { // otherwise the SYN may have no room for a trailer
		c->trailer->n = 1;
		c->trailer->names[OFFER_CONNECTIONS] = be32_from(answer.candidate.n_connections);
	}
	return send_to(c->pair.owner, answer.is_taken && has_offer ? PASS_TAKEN : PASS_DECLINED);
}

// ---- At the owner: whom to ask ----

// A limit needs the same schema as the choice among all backends, so it proves that the other agents are ready.
static bool may_ask(const struct choice *c, const struct round *r, struct addr_ref dip)
{
	const struct agent *a = c->agent;
	if (!addr_ref_equal(dip, c->pair.candidate) && !agent_passes_anywhere(a) && r->room == LIMIT_ROOM)
		return false;
	return !addr_ref_equal(dip, c->pair.owner) && owners_is_present(c->owners, dip) &&
	       owners_is_reachable(c->owners, dip) && !offers_are_paused(&a->silent_candidates, dip, a->now);
}

static struct addr_ref choose_by_load(const struct choice *c, const struct round *r)
{
	if (r->n_asked == 0 && may_ask(c, r, c->pair.candidate))
		return c->pair.candidate;
	for (;;) {
		const struct addr_ref dip = offers_choose(r->load, r->offer.owner, r->last, r->n_asked);
		if (addr_ref_is_none(dip) || addr_ref_equal(dip, r->last.candidate.dip) || may_ask(c, r, dip))
			return dip;
		offers_remember(r->load, peer_of(c, dip, OFFERS_NO_ROOM));
	}
}

static struct addr_ref choose_fallback(const struct choice *c, struct round *r)
{
	const uint32_t n_dips = c->owners->n_dips;
	if (r->n_asked < OFFERS_ASKS)
		r->n_asked = OFFERS_ASKS;
	for (; r->n_asked < ASKED_FALLBACKS && r->n_asked - OFFERS_ASKS < n_dips; r->n_asked++) {
		const struct addr_ref dip = c->owners->dips[((uint64_t)(uint32_t)c->hash + r->n_asked) % n_dips];
		if (may_ask(c, r, dip))
			return dip;
	}
	return ADDR_REF_NONE;
}

// Returns the next backend to ask, or none if the round is over.
static struct addr_ref choose_next(const struct choice *c, struct round *r)
{
	const struct addr_ref dip = choose_by_load(c, r);
	if (addr_ref_is_none(dip) && r->room != LIMIT_ROOM)
		return choose_fallback(c, r);
	return addr_ref_equal(dip, r->last.candidate.dip) ? ADDR_REF_NONE : dip;
}

// ---- At the owner: the steps ----

static struct chain_step keep(const struct choice *c, enum passing_step why)
{
	c->decision->passing.step = why;
	return adopt;
}

// `offer` may be NULL.
static struct chain_step send_syn(const struct choice *c, enum passing_step step, struct addr_ref dip,
                                  const struct offer *offer, uint32_t n_asked)
{
	struct passing *passing = &c->decision->passing;
	passing->step = step;
	passing->to = dip;
	passing->n_asked = (uint8_t)n_asked;
	if (offer != nullptr) {
		c->trailer->n = OFFER_WORDS;
		c->trailer->names[OFFER_CONNECTIONS] = be32_from(offer->owner.n_connections);
		c->trailer->names[OFFER_DURATION_US] = be32_from(offer->duration_us | (offer->has_queue ? OFFER_HAS_QUEUE : 0));
	}
	return send_to(dip, step == PASSING_OFFER ? PASS_OFFER : PASS_FOLLOWS);
}

// A DIP of this shard shares the owner's flow table, so its connection needs no passed flow.
static struct chain_step pass_to(const struct choice *c, const struct round *r, struct addr_ref dip,
                                 const struct offer *offer)
{
	struct passing *passing = &c->decision->passing;
	passing->is_passed = true;
	if (!agent_owns_dip(c->agent, dip))
		return send_syn(c, PASSING_PASS, dip, offer, r->n_asked);
	c->decision->dip = passing->taker = dip;
	return adopt;
}

// Before a full owner refuses the client, it turns to a backend that has room although it has declined.
static struct chain_step end_round(const struct choice *c, struct round *r)
{
	if (r->n_asked == 0)
		return keep(c, PASSING_WITHHELD);
	offers_on_outcome(r->load, r->last.is_taken);
	if (r->last.is_taken)
		return pass_to(c, r, r->last.candidate.dip, &r->offer);
	const struct addr_ref lightest = offers_find_lightest(r->load, ADDR_REF_NONE).dip;
	if (r->room < LIMIT_BACKEND_FULL || r->n_asked == ASKED_IN_VAIN || !c->may_send || !may_ask(c, r, lightest))
		return adopt;
	r->n_asked = ASKED_IN_VAIN;
	return pass_to(c, r, lightest, nullptr);
}

static struct chain_step continue_round(const struct choice *c, struct round *r)
{
	r->offer = offers_make(r->load);
	r->offer.owner = peer_of(c, c->pair.owner, r->room == LIMIT_ROOM ? r->offer.owner.n_connections : OFFERS_HEAVIEST);
	r->offer.peer = c->pair.owner_idx;
	while (c->may_send) {
		const struct addr_ref dip = choose_next(c, r);
		if (addr_ref_is_none(dip))
			break;
		r->n_asked++;
		if (!agent_owns_dip(c->agent, dip))
			return send_syn(c, PASSING_OFFER, dip, &r->offer, r->n_asked);
		r->last = answer_for(c, dip, &r->offer);
		offers_remember(r->load, r->last.candidate);
	}
	return end_round(c, r);
}

static bool is_repeated(const struct choice *c)
{
	return c->earlier != nullptr && flow_entry_is_passed(c->earlier) &&
	       passing_is_repeated(c->agent, c->earlier, c->packet);
}

// An answer without a trailer says nothing about the candidate's load. An offer that has found no room for its passed
// flow counts as the last one, and as made to the bucket's candidate.
static struct chain_step hear_answer(const struct choice *c, struct round *r, bool is_taken)
{
	struct passing *passing = &c->decision->passing;
	const uint32_t unknown = is_taken ? 0 : OFFERS_NO_ROOM;
	const bool has_load = c->packet->trailer_bytes == sizeof(be32);
	if (is_repeated(c) && passing_count_asked(c->agent, c->earlier) > 0) {
		passing->heard = c->earlier->passed_to;
		passing->is_returned = passing_stage(c->agent, c->earlier) == PASSED_TAKEN;
		r->n_asked = passing_count_asked(c->agent, c->earlier);
	} else if (!addr_ref_is_none(c->pair.candidate) && !agent_owns_dip(c->agent, c->pair.candidate)) {
		passing->heard = c->pair.candidate;
		r->n_asked = ASKED_IN_VAIN;
	} else {
		return adopt;
	}
	r->last.candidate = peer_of(c, passing->heard, has_load ? read_word(c->packet, OFFER_CONNECTIONS) : unknown);
	r->last.is_taken = is_taken;
	offers_remember(r->load, r->last.candidate);
	return continue_round(c, r);
}

// Returns the DIP on another shard at which a passed flow's connection probably is, or none. A flow of an earlier
// process does not say, and may be at the bucket's candidate.
static struct addr_ref find_passed(const struct agent *a, const struct endpoint_owners *owners,
                                   const struct bucket_pair *pair, const struct flow_entry *flow)
{
	const struct addr_ref dip = addr_ref_is_none(flow->passed_to) ? pair->candidate : flow->passed_to;
	return owners_is_reachable(owners, dip) && !agent_owns_dip(a, dip) ? dip : ADDR_REF_NONE;
}

static struct chain_step follow_first_syn(const struct choice *c)
{
	const struct agent *a = c->agent;
	const struct addr_ref dip = find_passed(a, c->owners, &c->pair, c->earlier);
	if (addr_ref_is_none(dip) || offers_are_paused(&a->silent_candidates, dip, a->now) ||
	    passing_stage(a, c->earlier) == PASSED_OFFERED)
		return keep(c, PASSING_UNANSWERED);
	return send_syn(c, PASSING_PASS, dip, nullptr, passing_count_asked(a, c->earlier));
}

// Returns true if this SYN replaces a connection that the owner has only just closed. Its last packets may still come,
// and must meet the VM that they are for.
static bool has_just_closed(const struct choice *c)
{
	return c->earlier != nullptr && flow_entry_state(c->earlier) == FLOW_CLOSED &&
	       addr_ref_equal(c->earlier->dip, c->pair.owner) &&
	       flow_entry_idle_s(&c->agent->flows, c->earlier) < CHAIN_ENDED_S;
}

static struct chain_step at_owner(const struct choice *c, uint16_t pass)
{
	struct round r = { .load = read_load(c, c->pair.owner), .room = find_room(c, c->pair.owner) };
	c->decision->passing.owner = c->pair.owner;
	if (pass == PASS_TAKEN || pass == PASS_DECLINED)
		return hear_answer(c, &r, pass == PASS_TAKEN);
	if (pass != 0) // its sender has another view of the bucket
		return adopt;
	if (is_repeated(c))
		return follow_first_syn(c);
	if (r.room >= LIMIT_BACKEND_FULL)
		return continue_round(c, &r);
	if (has_just_closed(c) || (r.room == LIMIT_ROOM && !offers_is_busy(r.load, c->agent->now)))
		return adopt;
	return r.load->is_flooded ? keep(c, PASSING_WITHHELD) : continue_round(c, &r);
}

bool balance_syn(const struct agent *a, const struct packet *p, struct decision *d, const struct chain_flow *f,
                 const struct endpoint_owners *owners, bool may_send, struct chain_step *ret_step,
                 struct chain_asked *trailer)
{
	const uint64_t hash = chain_flow_hash(f, &a->config->hash);
	const struct choice c = { .agent = a,
		                      .packet = p,
		                      .decision = d,
		                      .flow = f,
		                      .owners = owners,
		                      .hash = hash,
		                      .pair = owners_pair(owners, hash),
		                      .earlier = (d->notes & NOTE_STALE) != 0 ? d->stale : nullptr,
		                      .may_send = may_send,
		                      .trailer = trailer };
	const uint16_t pass = mark_of(p) & PASS_MASK;
	const bool is_owner = addr_ref_equal(d->dip, c.pair.owner);
	const bool is_asked = (pass == PASS_OFFER || pass == PASS_FOLLOWS) && !agent_owns_dip(a, c.pair.owner);
	if (c.earlier != nullptr && flow_entry_is_passed(c.earlier))
		d->notes &= ~(uint32_t)NOTE_REPLACED;
	trailer->n = CHAIN_NO_NAMES;
	if ((be16_to(p->mark) & CHAIN_MARK) != 0 || (!is_owner && !is_asked))
		return false;
	d->notes |= NOTE_PASSING;
	memset(&d->passing, 0, offsetof(struct passing, sides));
	*ret_step = is_owner ? at_owner(&c, pass) : at_candidate(&c, pass);
	return true;
}

// Only a mux's packet is sent on, so two DIPs that each take the other for the candidate cannot make a loop.
bool balance_follow(const struct agent *a, const struct packet *p, struct decision *d, const struct chain_flow *f,
                    const struct endpoint_owners *owners, struct chain_step *ret_step)
{
	if ((be16_to(p->mark) & CHAIN_MARK) != 0 || (mark_of(p) & PASS_MASK) != 0)
		return false;
	const struct bucket_pair pair = owners_pair(owners, chain_flow_hash(f, &a->config->hash));
	const struct addr_ref dip = find_passed(a, owners, &pair, d->flow);
	if (!addr_ref_equal(pair.owner, d->flow->dip) || addr_ref_is_none(dip))
		return false;
	const uint32_t pin = passing_wants_pin(a, d->flow, p) ? ENCAP_PASSED_PIN : 0;
	d->notes |= NOTE_PASSING;
	d->passing.step = PASSING_FOLLOW;
	*ret_step = send_to(dip, mark_of(p) | PASS_FOLLOWS | pin);
	return true;
}
