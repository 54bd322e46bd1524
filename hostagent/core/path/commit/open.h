// The one place where a packet opens a flow. The burst path of SYNs takes the same steps without a decision, and the
// compiler then drops all that a usual SYN does not need.
#pragma once

#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/insert.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/metering_begin.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/packet/decision.h"

// Decides to hold or refuse a packet for which SNAT has found no port.
static inline void commit_lack_port(const struct agent_packet *io, struct decision *d, enum snat_outcome outcome,
                                    const struct snat_choice *choice)
{
	d->flow_op = OP_NONE;
	if (outcome == SNAT_REFUSED) {
		decide_refusal(&io->in, d, io->held_too_long ? DROP_SNAT_HOLD_TIMEOUT : DROP_SNAT_EXHAUSTED);
	} else {
		decide_as_is(d, AGENT_HOLD);
		d->hold_slot = choice->slot;
	}
}

// Counts a packet that is held for a SNAT port, unless it was held before.
static inline void commit_count_held(struct agent *a, const struct agent_packet *io, const struct decision *d)
{
	counter_add(&a->counters.snat_held, d->action == ACTION_AS_IS && !io->was_held);
}

// Gives d->tuple a leased port. Returns false if the packet is held or refused instead.
static inline bool commit_choose_port(const struct agent *a, struct snat *snat, const struct agent_packet *io,
                                      struct decision *d, struct snat_choice *ret_choice)
{
	const enum snat_outcome outcome =
		snat_choose(snat, &a->flows, a->config, d->policy, &d->tuple, io->held_too_long, ret_choice);
	if (outcome != SNAT_CHOSEN) {
		commit_lack_port(io, d, outcome, ret_choice);
		return false;
	}
	d->hashes[FLOW_INBOUND] = ret_choice->inbound_hash;
	if (__builtin_expect(d->tuple.as_is, 0)) { // its reply key depends on the port
		const struct flow_key reply = flow_tuple_key(&d->tuple, FLOW_REPLY);
		d->hashes[FLOW_REPLY] = flow_table_hash(&a->flows, &reply);
	}
	return true;
}

// Turns a client's dropped SYN into a RST from the VIP.
static inline void commit_reset_syn(const struct agent *a, const struct packet *p, struct decision *d)
{
	d->action = ACTION_TO_UPLINK;
	d->rewrite = REWRITE_RESET;
	if (network_vip_needs_route(a, d->tuple.vip, d->tuple.dip, packet_src(p)))
		decide_route_of_client(a, d, d->tuple.vip, packet_src(p));
}

// Drops a packet whose flow has found no room, except with OP_TRY_OPEN. A client's SYN gets a RST from the VIP.
// `reason` is DROP_NONE if only the index had no room.
static inline void commit_lack_room(struct agent *a, const struct packet *p, struct decision *d,
                                    enum drop_reason reason)
{
	if (d->by == BY_ENDPOINT)
		metering_on_dropped(a, &d->tuple, p, TRAFFIC_LIMITED);
	if (d->flow_op != OP_TRY_OPEN)
		decide_drop(d, reason != DROP_NONE ? reason : DROP_FLOW_TABLE_FULL);
	if (d->by == BY_ENDPOINT && tcp_is_syn(p->ip.tcp_flags))
		commit_reset_syn(a, p, d);
}

// Counts a new flow in the counters that `opening` selects.
static HOT_PATH void commit_note_opening(struct agent *a, const struct flow_tuple *t, enum opening opening)
{
	struct agent_counters *c = &a->counters;
	switch (opening) {
	case OPENS_UNCOUNTED: break;
	case OPENS_BY_FILTER: return; // cache/record_sync.c counts it, also if it needs no entry
	case OPENS_NEW: counter_add(&c->flows_created, 1); break;
	case OPENS_ADOPTED: counter_add(&c->flows_adopted, 1); break;
	case OPENS_BY_SERVICE: counter_add(&c->flows_begun_by_service, 1); break;
	case OPENS_SNAT: counter_add(&c->snat_flows, 1); break;
	case OPENS_LOGGED:
	case OPENS_TRACKED: counter_add(&c->flows_tracked, 1); break;
	case OPENS_SELF_CALL:
		counter_add(&c->flows_to_self, 1);
		a->has_self_calls = true;
		break;
	case OPENS_OTHER_PORT: counter_add(&c->flows_followed, 1); return;
	}
	if (t->shown_port != 0)
		counter_add(&c->client_ports_changed, 1);
	if (t->as_is)
		counter_add(&c->flows_as_is, 1);
}

// Inserts the flow and counts it, once it has its room and its port. Returns NULL if the index has no room.
static HOT_PATH struct flow_entry *commit_add_flow(struct agent *a, const struct packet *p, const struct flow_tuple *t,
                                                   uint8_t state, const uint64_t hashes[2], enum opening opening)
{
	const uint32_t place = a->flows.free_head;
	struct flow_entry *flow = agent_flow_insert(a, t, state, hashes);
	if (__builtin_expect(flow == nullptr, 0))
		return nullptr;
	struct flow_entry copy;
	flow_entry_make(t, state, &copy);
	metering_on_opened(a, &copy, place, opening != OPENS_OTHER_PORT ? p : nullptr);
	commit_note_opening(a, t, opening);
	if (opening == OPENS_OTHER_PORT && a->cache != nullptr)
		flow_review_on_other_port(a, flow);
	if (t->remote_port == FASTPATH_PORT && opening != OPENS_SELF_CALL)
		fastpath_watch(a, flow);
	if (logging_is_on(a))
		logging_on_opened(a, flow, p);
	return flow;
}

// Registers a new flow with SNAT, which has chosen its port, and with Fastpath.
static HOT_PATH void commit_take_port(struct agent *a, const struct packet *p, struct flow_entry *flow,
                                      const struct flow_tuple *t, const struct snat_choice *choice)
{
	snat_flow_began(a->snat, t, choice);
	if (a->fastpath != nullptr && t->remote_port != FASTPATH_PORT)
		fastpath_on_begun(a, p, flow);
}

// Opens the flow d->tuple, on a leased port if `is_snat`, and returns it. Returns NULL if there is no room or no port;
// the decision then says what becomes of the packet.
static HOT_PATH struct flow_entry *commit_open(struct agent *a, const struct agent_packet *io, struct decision *d,
                                               bool is_snat)
{
	struct snat_choice choice;
	const enum drop_reason no_room = agent_flows_make_room(a, &d->tuple, d->by == BY_ENDPOINT);
	if (no_room == DROP_NONE && is_snat && !commit_choose_port(a, a->snat, io, d, &choice)) {
		commit_count_held(a, io, d);
		return nullptr;
	}
	struct flow_entry *flow =
		no_room == DROP_NONE ? commit_add_flow(a, &io->in, &d->tuple, d->state, d->hashes, d->opening) : nullptr;
	if (__builtin_expect(flow == nullptr, 0)) {
		commit_lack_room(a, &io->in, d, no_room);
		return nullptr;
	}
	if (is_snat)
		commit_take_port(a, &io->in, flow, &d->tuple, &choice);
	if (d->keeps_client)
		client_flows_note(&a->flows, flow);
	d->flow = flow;
	return flow;
}
