#include "hostagent/core/path/resolve/balance.h"

#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/passing.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/resolve/affinity.h"

#include "hostagent/core/path/packet/read_only.h"

// An offer's trailer has these words, in network byte order.
enum { OFFER_CONNECTIONS, OFFER_DURATION_US, OFFER_WORDS };

// A SYN at the owner or the candidate of its bucket.
struct choice {
	const struct agent *agent;
	const struct packet *packet;
	struct decision *decision;
	const struct chain_flow *flow;
	const struct endpoint_owners *owners;
	struct bucket_pair pair;
	const struct flow_entry *earlier; // the ended or passed flow that the SYN replaces, or NULL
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

static struct passing *begin_passing(struct decision *d, const struct bucket_pair *pair, enum passing_step step)
{
	d->notes |= NOTE_PASSING;
	d->passing = (struct passing){ .step = (uint8_t)step, .owner.dip = pair->owner, .candidate.dip = pair->candidate };
	return &d->passing;
}

static struct backend_load *read_load(const struct choice *c, struct passing_side *side)
{
	side->is_here = true;
	side->load = passing_read_load(c->agent, c->packet, side->dip);
	return &side->load;
}

// ---- At the candidate ----

static bool can_serve(const struct choice *c)
{
	const struct agent *a = c->agent;
	const struct chain_flow *f = c->flow;
	const struct flow_tuple t = {
		.vip = f->vip, .dip = c->pair.candidate, .vip_port = f->vip_port, .protocol = f->protocol
	};
	if (!chain_is_served(a, f, t.dip) || !a->port_is_open[agent_config_lookup_dip(a->config, t.dip)])
		return false;
	return !failover_stops(a, &t) && !agent_flows_were_refused(a);
}

static bool accepts(const struct choice *c, uint32_t n_connections, uint32_t duration_us)
{
	const struct offer offer = { .n_connections = n_connections,
		                         .duration_us = duration_us,
		                         .weight = owners_weight(c->owners, c->pair.owner),
		                         .peer = c->pair.owner_idx,
		                         .generation = c->owners->fingerprint };
	struct backend_load *load = read_load(c, &c->decision->passing.candidate);
	return offers_accept(load, owners_weight(c->owners, c->pair.candidate), &offer) && can_serve(c);
}

static struct chain_step answer_offer(const struct choice *c)
{
	const struct packet *p = c->packet;
	be32 words[OFFER_WORDS] = {};
	if (p->trailer_bytes == sizeof words)
		memcpy(words, p->frame + packet_end(p), sizeof words);
	c->decision->notes &= ~(uint32_t)(NOTE_STALE | NOTE_REPLACED); // the VM may still repeat its last connection's FIN
	const bool is_taken = accepts(c, be32_to(words[OFFER_CONNECTIONS]), be32_to(words[OFFER_DURATION_US]));
	return send_to(c->pair.owner, is_taken ? PASS_TAKEN : PASS_DECLINED);
}

static struct chain_step at_candidate(const struct choice *c, uint16_t pass)
{
	struct passing *passing = &c->decision->passing;
	if (pass == PASS_OFFER && !agent_owns_dip(c->agent, c->pair.owner))
		return answer_offer(c);
	(void)read_load(c, &passing->candidate);
	passing->candidate.has_moved = pass == PASS_FOLLOWS;
	return adopt;
}

// ---- At the owner ----

static struct chain_step pass_on(const struct choice *c)
{
	c->decision->passing.step = PASSING_PASS;
	return send_to(c->pair.candidate, PASS_FOLLOWS);
}

static struct chain_step keep(const struct choice *c, enum passing_step why)
{
	c->decision->passing.step = (uint8_t)why;
	return adopt;
}

static struct chain_step hear_answer(const struct choice *c, struct backend_load *load, bool is_taken)
{
	struct passing *passing = &c->decision->passing;
	offers_on_answer(load, is_taken);
	passing->has_answer = true;
	passing->owner.has_moved = is_taken;
	return is_taken ? pass_on(c) : adopt;
}

// Both DIPs share one flow table, so the connection needs no passed flow.
static struct chain_step ask_neighbor(const struct choice *c, struct backend_load *load)
{
	struct passing *passing = &c->decision->passing;
	const bool is_taken = accepts(c, load->n_connections, backend_load_duration_us(load));
	offers_on_answer(load, is_taken);
	passing->owner.has_moved = passing->candidate.has_moved = is_taken;
	if (is_taken)
		c->decision->dip = c->pair.candidate;
	return adopt;
}

static struct chain_step make_offer(const struct choice *c, const struct backend_load *load,
                                    struct chain_asked *trailer)
{
	trailer->n = OFFER_WORDS;
	trailer->names[OFFER_CONNECTIONS] = be32_from(load->n_connections);
	trailer->names[OFFER_DURATION_US] = be32_from(backend_load_duration_us(load));
	c->decision->passing.step = PASSING_OFFER;
	return send_to(c->pair.candidate, PASS_OFFER);
}

// Returns true if this SYN replaces a connection that the owner has only just closed. Its last packets may still come,
// and must meet the VM that they are for.
static bool has_just_closed(const struct choice *c)
{
	return c->earlier != nullptr && flow_entry_state(c->earlier) == FLOW_CLOSED &&
	       addr_ref_equal(c->earlier->dip, c->pair.owner) &&
	       flow_entry_idle_s(&c->agent->flows, c->earlier) < CHAIN_ENDED_S;
}

static bool is_repeated(const struct choice *c)
{
	return c->earlier != nullptr && flow_entry_is_passed(c->earlier) &&
	       passing_is_repeated(c->agent, c->earlier, c->packet);
}

static struct chain_step at_owner(const struct choice *c, uint16_t pass, bool may_send, struct chain_asked *trailer)
{
	const struct agent *a = c->agent;
	struct backend_load *load = read_load(c, &c->decision->passing.owner);
	if (addr_ref_is_none(c->pair.candidate))
		return adopt;
	const bool is_neighbor = agent_owns_dip(a, c->pair.candidate);
	if (!is_neighbor && (pass == PASS_TAKEN || pass == PASS_DECLINED))
		return hear_answer(c, load, pass == PASS_TAKEN);
	if (pass != 0) // its sender has another view of the bucket
		return adopt;
	const bool is_paused = offers_are_paused(&a->silent_candidates, c->pair.candidate, a->now);
	if (!is_neighbor && is_repeated(c))
		return is_paused || passing_stage(a, c->earlier) == PASSED_OFFERED ? keep(c, PASSING_UNANSWERED) : pass_on(c);
	if (has_just_closed(c) || !offers_is_busy(load))
		return adopt;
	if (load->is_flooded || is_paused || !may_send)
		return keep(c, PASSING_WITHHELD);
	return is_neighbor ? ask_neighbor(c, load) : make_offer(c, load, trailer);
}

bool balance_syn(const struct agent *a, const struct packet *p, struct decision *d, const struct chain_flow *f,
                 const struct endpoint_owners *owners, bool may_send, struct chain_step *ret_step,
                 struct chain_asked *trailer)
{
	const struct choice c = { .agent = a,
		                      .packet = p,
		                      .decision = d,
		                      .flow = f,
		                      .owners = owners,
		                      .pair = owners_pair(owners, chain_flow_hash(f, &a->config->hash)),
		                      .earlier = (d->notes & NOTE_STALE) != 0 ? d->stale : nullptr };
	const uint16_t pass = mark_of(p) & PASS_MASK;
	if (c.earlier != nullptr && flow_entry_is_passed(c.earlier))
		d->notes &= ~(uint32_t)NOTE_REPLACED;
	trailer->n = CHAIN_NO_NAMES;
	if ((be16_to(p->mark) & CHAIN_MARK) != 0)
		return false;
	(void)begin_passing(d, &c.pair, PASSING_NOTHING);
	if (addr_ref_equal(d->dip, c.pair.owner))
		*ret_step = at_owner(&c, pass, may_send, trailer);
	else if (addr_ref_equal(d->dip, c.pair.candidate))
		*ret_step = at_candidate(&c, pass);
	else
		return false;
	return true;
}

// Only a mux's packet is sent on, so two DIPs that each take the other for the candidate cannot make a loop.
bool balance_follow(const struct agent *a, const struct packet *p, struct decision *d, const struct chain_flow *f,
                    const struct endpoint_owners *owners, struct chain_step *ret_step)
{
	if ((be16_to(p->mark) & CHAIN_MARK) != 0 || (mark_of(p) & PASS_MASK) != 0)
		return false;
	const struct bucket_pair pair = owners_pair(owners, chain_flow_hash(f, &a->config->hash));
	if (!addr_ref_equal(pair.owner, d->flow->dip) || addr_ref_is_none(pair.candidate) ||
	    agent_owns_dip(a, pair.candidate))
		return false;
	const uint32_t pin = passing_wants_pin(a, d->flow, p) ? ENCAP_PASSED_PIN : 0;
	(void)begin_passing(d, &pair, PASSING_FOLLOW);
	*ret_step = send_to(pair.candidate, mark_of(p) | PASS_FOLLOWS | pin);
	return true;
}
