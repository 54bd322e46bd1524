// The one place where a packet opens a flow.
#pragma once

#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/packet/decision.h"

// Gives d->tuple a leased port. False: the packet is held or refused instead.
static HOT_PATH bool commit_choose_port(const struct agent *a, struct snat *snat, const struct agent_packet *io,
                                        struct decision *d, struct snat_choice *ret_choice)
{
	const enum snat_outcome outcome =
		snat_choose(snat, &a->flows, a->config, d->policy, &d->tuple, io->held_too_long, ret_choice);
	if (outcome == SNAT_CHOSEN) {
		d->hashes[FLOW_INBOUND] = ret_choice->inbound_hash;
		if (__builtin_expect(d->tuple.as_is, 0)) { // its reply key depends on the port
			const struct flow_key reply = flow_tuple_key(&d->tuple, FLOW_REPLY);
			d->hashes[FLOW_REPLY] = flow_table_hash(&a->flows, &reply);
		}
		return true;
	}
	d->flow_op = OP_NONE;
	if (outcome == SNAT_REFUSED) {
		decide_refusal(&io->in, d, io->held_too_long ? DROP_SNAT_HOLD_TIMEOUT : DROP_SNAT_EXHAUSTED);
	} else {
		decide_as_is(d, AGENT_HOLD);
		d->hold_slot = ret_choice->slot;
	}
	return false;
}

static HOT_PATH void commit_note_opening(struct agent *a, const struct decision *d)
{
	struct agent_counters *c = &a->counters;
	switch ((enum opening)d->opening) {
	case OPENS_UNCOUNTED: break;
	case OPENS_NEW: counter_add(&c->flows_created, 1); break;
	case OPENS_ADOPTED: counter_add(&c->flows_adopted, 1); break;
	case OPENS_BY_SERVICE: counter_add(&c->flows_begun_by_service, 1); break;
	case OPENS_SNAT: counter_add(&c->snat_flows, 1); break;
	case OPENS_TRACKED: counter_add(&c->flows_tracked, 1); break;
	case OPENS_SELF_CALL:
		counter_add(&c->flows_to_self, 1);
		a->has_self_calls = true;
		break;
	case OPENS_OTHER_PORT: counter_add(&c->flows_followed, 1); return;
	}
	if (d->tuple.shown_port != 0)
		counter_add(&c->client_ports_changed, 1);
	if (d->tuple.as_is)
		counter_add(&c->flows_as_is, 1);
}

// NULL: there is no room or no port, and the decision says what becomes of the packet.
static HOT_PATH struct flow_entry *commit_open(struct agent *a, const struct agent_packet *io, struct decision *d,
                                               bool is_snat)
{
	struct snat_choice choice;
	const enum drop_reason no_room = agent_flows_make_room(a, &d->tuple, d->by == BY_ENDPOINT);
	if (no_room == DROP_NONE && is_snat && !commit_choose_port(a, a->snat, io, d, &choice)) {
		counter_add(&a->counters.snat_held, d->action == ACTION_AS_IS && !io->was_held);
		return NULL;
	}
	struct flow_entry *flow =
		no_room != DROP_NONE
			? NULL
			: flow_table_insert_hashed(&a->flows, &d->tuple, d->state, d->hashes[FLOW_INBOUND], d->hashes[FLOW_REPLY]);
	if (__builtin_expect(flow == NULL, 0)) {
		if (d->by == BY_ENDPOINT)
			metering_on_dropped(a, &d->tuple, &io->in, TRAFFIC_LIMITED);
		if (d->flow_op != OP_TRY_OPEN)
			decide_drop(d, no_room != DROP_NONE ? no_room : DROP_FLOW_TABLE_FULL);
		return NULL;
	}
	if (is_snat)
		snat_flow_began(a->snat, &d->tuple, &choice);
	agent_flow_began(a, flow);
	metering_on_opened(a, flow, d->opening != OPENS_OTHER_PORT ? &io->in : NULL);
	commit_note_opening(a, d);
	if (d->keeps_client)
		client_flows_note(&a->flows, flow);
	if (flow->remote_port == FASTPATH_PORT && d->opening != OPENS_SELF_CALL)
		fastpath_watch(a, flow);
	else if (is_snat && a->fastpath != NULL)
		fastpath_on_begun(a, &io->in, flow);
	d->flow = flow;
	return flow;
}
