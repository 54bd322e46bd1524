#include "hostagent/core/path/commit/commit.h"

#include "hostagent/core/path/commit/follow.h"
#include "hostagent/core/path/commit/open.h"
#include "hostagent/core/path/commit/refusal.h"
#include "hostagent/core/path/conntrack/chain_limit.h"
#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/idle_resets.h"
#include "hostagent/core/path/conntrack/limits.h"
#include "hostagent/core/path/conntrack/passing.h"
#include "hostagent/core/path/conntrack/pinning.h"
#include "hostagent/core/path/conntrack/recovery.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/conntrack/unanswered.h"

// For the VM, and for its groups.
COLD_PATH static void log_refusal(struct agent *a, const struct packet *p, const struct decision *d)
{
	const struct flow_tuple *t = &d->tuple;
	const enum drop_reason reason = d->reason;
	const bool is_in = reason == DROP_GROUP_IN || reason == DROP_VM_CLOSED || reason == DROP_ACCESS_DENIED;
	struct refusal_kind kind = { .protocol = t->protocol,
		                         .direction = is_in ? RULE_IN : RULE_OUT,
		                         .reason = d->reason };
	kind.is_midstream = t->protocol == IP_PROTO_TCP && !tcp_is_syn(p->ip.tcp_flags);
	addr_handles_expand(agent_handles(a), t->dip, kind.dip.bytes);
	if (t->remote6 != nullptr)
		memcpy(kind.remote.bytes, t->remote6, IP6_ADDR_BYTES);
	else
		kind.remote = ip_addr_from_v4(addr_ref_ip4(t->remote));
	if (ip_protocol_is_icmp(t->protocol))
		kind.protocol = TRAFFIC_ICMP;
	else
		kind.port = be16_to(is_in ? t->dip_port : t->remote_port);
	refusal_log_note(&a->refusals[decision_vm_port(d, p)], &kind, p->n_packets, a->now);
	const struct dip_wall *wall = walls_find_dip(a->config->walls, t->dip);
	for (uint32_t i = 0; (reason == DROP_GROUP_IN || reason == DROP_GROUP_OUT) && i < wall->n_tallies; i++)
		__atomic_fetch_add(is_in ? &wall->tallies[i]->refusals.n_in : &wall->tallies[i]->refusals.n_out, p->n_packets,
		                   __ATOMIC_RELAXED); // all shards count here
}

APART static void commit_notes(struct agent *a, const struct packet *p, const struct decision *d)
{
	if ((d->notes & NOTE_CHAIN_TOKEN) != 0)
		chain_limit_charge(a, d->share);
	if ((d->notes & NOTES_OF_COMMIT) == NOTE_CHAIN_TOKEN)
		return;
	if ((d->notes & NOTE_OWN_MAC) != 0)
		vm_macs_note_own(&a->vm_macs, p->port);
	if ((d->notes & NOTE_OTHER_MAC) != 0)
		vm_macs_note_other(&a->vm_macs, p->port, &((const struct eth_header *)p->frame)->src);
	if ((d->notes & NOTE_STRAY) != 0)
		strays_note(&a->strays, &d->stray, a->now);
	if ((d->notes & NOTE_QUERY) != 0)
		recovery_ask(a, p, d);
	if ((d->notes & NOTE_ANSWER) != 0)
		recovery_on_answer(a, p);
	if ((d->notes & NOTE_MOVE) != 0)
		++*moves_count(a, p->move->dip);
	if ((d->notes & NOTE_REFUSAL) != 0 && a->refusals != nullptr)
		log_refusal(a, p, d);
	if ((d->notes & NOTE_REFUSAL) != 0 && d->by == BY_ENDPOINT)
		metering_on_dropped(a, &d->tuple, p, TRAFFIC_WALLED);
	if ((d->notes & NOTE_STALE) != 0 && decision_opens(d) && d->opening == OPENS_OTHER_PORT)
		metering_on_response(a, d->stale, d->rewrite == REWRITE_QUOTED ? TRAFFIC_REFUSED : TRAFFIC_COMPLETED);
	if ((d->notes & NOTE_STALE) != 0)
		agent_flow_end(a, flow_to_change(a, d->stale), FLOW_END_REPLACED);
	for (uint32_t i = 0; i < d->n_displaced; i++)
		agent_flow_end(a, flow_to_change(a, d->displaced[i]), FLOW_END_REPLACED);
	counter_add(&a->counters.flows_replaced, d->n_displaced);
	if ((d->notes & NOTE_PASSING) != 0)
		passing_commit(a, p, d);
}

static void on_refused(struct agent *a, struct flow_entry *flow)
{
	metering_on_refused(a, flow);
	unanswered_on_refused(a, flow);
}

static void on_idle_answer(struct agent *a, const struct packet *p, struct flow_entry *flow)
{
	idle_resets_on_answer(a, p, flow);
	agent_flow_touch(a, flow, FLOW_REPLY, TCP_RST); // as if the VM had said it
}

static void touch(struct agent *a, const struct packet *p, struct flow_entry *flow)
{
	if (p->origin == FROM_VM)
		flow_entry_note_pause(&a->flows, flow);
	agent_flow_touch(a, flow, packet_direction(p), p->ip.tcp_flags);
}

static void revive(struct agent *a, const struct packet *p, struct flow_entry *flow)
{
	if (logging_is_on(a))
		logging_on_revived(a, flow);
	agent_flow_change_state(a, flow, flow->protocol == IP_PROTO_TCP ? FLOW_ESTABLISHED : FLOW_UDP);
	touch(a, p, flow);
}

// When the VM's interface is gone, the flow's next packet may go to another VM. One that was never open may well have its VM.
static HOT_PATH void check_interface(struct agent *a, const struct decision *d, struct flow_entry *flow)
{
	if (__builtin_expect(!a->port_is_open[d->port], 0) && a->port_was_open[d->port])
		unanswered_on_interface_gone(a, flow);
}

static HOT_PATH void follow(struct agent *a, const struct agent_packet *io, struct decision *d, struct flow_entry *flow)
{
	if (io->in.origin == FROM_VM) {
		commit_reply(a, io, d, flow);
		return;
	}
	if (limits_exist(a) && commit_refuse_ack(a, &io->in, d, flow))
		return;
	commit_inbound(a, &io->in, flow);
	check_interface(a, d, flow);
}

// A flow of an endpoint that begins from the VM's side goes on as a known one does.
static HOT_PATH void open_flow(struct agent *a, const struct agent_packet *io, struct decision *d)
{
	if (limits_exist(a) && commit_refuse_syn(a, &io->in, d))
		return;
	struct flow_entry *flow = commit_open(a, io, d, false);
	if (flow != nullptr && d->rewrite != REWRITE_FLOW && a->config->n_networks > 0)
		(void)flow_review_note_route(a, flow);
	if (flow == nullptr || d->rewrite != REWRITE_FLOW)
		return;
	if (io->in.origin == FROM_VM) {
		commit_reply(a, io, d, flow);
		return;
	}
	check_interface(a, d, flow);
	if (__builtin_expect(encap_is_marked(be16_to(io->in.mark), ENCAP_STAND_IN), 0))
		pinning_on_stand_in(a, flow, io->in.hash);
}

static void limit_answers(struct snat *snat, struct decision *d)
{
	if (d->rewrite == REWRITE_PROHIBITED && (snat == nullptr || !snat_take_answer(snat, d->dip)))
		decide_drop(d, d->reason);
}

void commit(struct agent *a, const struct agent_packet *io, struct decision *d)
{
	const struct packet *p = &io->in;
	if ((d->notes & NOTES_OF_COMMIT) != 0)
		commit_notes(a, p, d);
	switch ((enum flow_op)d->flow_op) {
	case OP_NONE: break;
	case OP_FOLLOW: follow(a, io, d, flow_to_change(a, d->flow)); break;
	case OP_TOUCH: touch(a, p, flow_to_change(a, d->flow)); break;
	case OP_SEE: flow_entry_see(&a->flows, flow_to_change(a, d->flow)); break;
	case OP_REVIVE: revive(a, p, flow_to_change(a, d->flow)); break;
	case OP_REFUSED: on_refused(a, flow_to_change(a, d->flow)); break;
	case OP_REJECTED: metering_on_response(a, d->flow, TRAFFIC_REFUSED); break;
	case OP_IDLE_RESET: on_idle_answer(a, p, flow_to_change(a, d->flow)); break;
	case OP_ABORTED: failover_on_segment(a, p, flow_to_change(a, d->flow)); break;
	case OP_TRY_OPEN:
		if (d->opening == OPENS_LOGGED && !logging_has_room(a, p, d))
			return;
		[[fallthrough]];
	case OP_OPEN: open_flow(a, io, d); return;
	case OP_OPEN_SNAT: (void)commit_open(a, io, d, true); break;
	}
	if (d->by != BY_NETWORK)
		limit_answers(a->snat, d);
	else if (d->rewrite == REWRITE_PROHIBITED)
		(void)token_bucket_take(&a->error_limit[d->port], a->now);
}

COLD_PATH void commit_peek_snat(const struct agent *a, struct snat *snat, const struct agent_packet *io,
                                struct decision *d)
{
	struct snat_choice choice;
	if (d->flow_op == OP_OPEN_SNAT)
		(void)commit_choose_port(a, snat, io, d, &choice);
	limit_answers(snat, d);
}
