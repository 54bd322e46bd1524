#include "hostagent/core/path/commit/follow.h"

#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/pinning.h"
#include "hostagent/core/path/conntrack/syn_acks.h"
#include "hostagent/core/path/conntrack/unanswered.h"
#include "hostagent/core/path/fastpath/messages.h"

// ---- To the VM ----

// The packet came by a detour, so the muxes should learn where its flow is.
COLD_PATH static void report_pin(struct agent *a, const struct packet *p, const struct flow_entry *flow)
{
	counter_add(&a->counters.chain_delivered, (p->mark & be16_from(CHAIN_MARK)) != 0);
	if (!flow_entry_is_balanced(flow) || flow_state_is_over(flow_entry_state(flow)))
		return;
	if (flow_entry_is_half_open(flow)) // a SYN alone, which anybody can forge, moves no pin
		return;
	pinning_report(a, flow, PIN_DETOUR, p->hash);
}

// Returns whether the flow may be packed afterwards.
static bool hear_by_fastpath(struct agent *a, const struct packet *p, struct flow_entry *flow)
{
	struct fastpath_flow *f = fastpath_flow_of(a, flow);
	if (flow_entry_is_packed(flow))
		(void)fastpath_unpack(a, flow);
	if (tcp_is_syn(p->ip.tcp_flags) && flow_entry_state(flow) == FLOW_RESET_IN) {
		fastpath_leave(a, flow); // of the connection that may be over
		return false;
	}
	if (p->mark != be16_from(FASTPATH_MARK) || f->state != FASTPATH_DIRECT) {
		fastpath_hear_other(a, flow, p->mark);
		return false;
	}
	fastpath_hear(a, f, p);
	return !p->ip.is_ip6 && p->ip.src_port != FASTPATH_PORT;
}

void commit_inbound(struct agent *a, const struct packet *p, struct flow_entry *flow)
{
	const bool has_fastpath = flow_entry_has_fastpath(flow);
	const bool may_pack = has_fastpath && hear_by_fastpath(a, p, flow);
	if (!flow_state_is_steady(flow_entry_state(flow), FLOW_INBOUND, p->ip.tcp_flags)) {
		if (unanswered_is_doubtful(flow))
			unanswered_on_asked(a, flow);
		if (tcp_is_syn(p->ip.tcp_flags))
			metering_on_syn(a, flow, be32_to(packet_tcp(p)->seq));
		agent_flow_touch(a, flow, FLOW_INBOUND, p->ip.tcp_flags);
		if ((p->ip.tcp_flags & (TCP_FIN | TCP_RST)) != 0)
			metering_on_client_end(a, flow, p);
	} else if (has_fastpath) {
		flow_entry_see(&a->flows, flow);
		if (may_pack)
			fastpath_pack(a, flow);
	} else {
		agent_flow_see(a, flow);
	}
	if (chain_is_detour(p->mark))
		report_pin(a, p, flow);
}

// ---- From the VM ----

// A packet that may begin, confirm or end its connection.
static void move_on(struct agent *a, const struct packet *p, struct decision *d, struct flow_entry *flow)
{
	flow_entry_note_pause(&a->flows, flow);
	agent_flow_see(a, flow);
	// The client's next connection has kept the flow (conntrack/opening.h), and only now is that certain.
	if (flow_entry_state(flow) == FLOW_RESET_IN && tcp_is_syn_ack(p->ip.tcp_flags))
		metering_on_asked(a, flow, (struct first_packet){});
	if (tcp_is_syn_ack(p->ip.tcp_flags))
		syn_acks_on_sent(a, flow, be32_to(packet_tcp(p)->seq));
	agent_flow_move(a, flow, FLOW_REPLY, p->ip.tcp_flags);
	if ((p->ip.tcp_flags & TCP_SYN) == 0)
		return;
	const uint32_t isn = be32_to(packet_tcp(p)->seq);
	const bool is_first =
		flow_entry_state(flow) == FLOW_SYN_ACK && flow->vm_isn != isn && tcp_is_syn_ack(p->ip.tcp_flags);
	flow_entry_note_isn(flow, isn);
	if (is_first && a->fastpath != nullptr && !flow_entry_has_fastpath(flow) && fastpath_on_syn_ack(a, p, flow))
		d->notes |= NOTE_OFFER;
}

static HOT_PATH void send_direct(struct agent *a, const struct packet *p, struct decision *d, struct fastpath_flow *f)
{
	const uint8_t *way6 = a->fastpath->ways6[f - a->fastpath->flows];
	if (f->waits_ms == 0 && packet_wants_answer(p))
		f->waits_ms = a->fastpath->now_ms;
	d->traffic = COUNT_FASTPATH;
	d->notes &= ~(uint32_t)NOTE_LOCAL;
	if (f->is_here)
		decide_again(d, FROM_MUX, fastpath_local_dip(a, f->way, way6));
	else
		decide_tunnel(d, f->way, way6, FASTPATH_MARK);
}

static void reply_by_fastpath(struct agent *a, const struct agent_packet *io, struct decision *d,
                              struct flow_entry *flow)
{
	const struct packet *p = &io->in;
	struct fastpath_flow *f = fastpath_flow_of(a, flow);
	const bool was_packed = flow_entry_is_packed(flow) && fastpath_unpack(a, flow);
	if (flow_state_is_steady(flow_entry_state(flow), FLOW_REPLY, p->ip.tcp_flags) && fastpath_is_sure(a, p, f)) {
		flow_entry_see(&a->flows, flow);
		send_direct(a, p, d, f);
		if (was_packed)
			fastpath_pack(a, flow);
	} else if (!io->was_held && fastpath_hold(a, p, io->len, flow)) {
		decide_as_is(d, AGENT_HOLD_STREAM);
	} else {
		move_on(a, p, d, flow);
		if (fastpath_reconsider(a, p, flow))
			send_direct(a, p, d, f);
	}
}

void commit_reply(struct agent *a, const struct agent_packet *io, struct decision *d, struct flow_entry *flow)
{
	const struct packet *p = &io->in;
	if (flow_entry_has_fastpath(flow)) {
		reply_by_fastpath(a, io, d, flow);
	} else if (flow_entry_is_steady(flow, FLOW_REPLY, p->ip.tcp_flags)) {
		agent_flow_see(a, flow);
	} else {
		move_on(a, p, d, flow);
	}
}
