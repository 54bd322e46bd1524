#include "hostagent/core/path/commit/direct.h"

// Gets the key of the VM's replies to a packet for `dip`. Returns false if the packet can have none.
static bool find_reply_key(const struct packet *p, struct addr_ref dip, struct flow_key *ret_key)
{
	if (packet_may_have_flow(p)) {
		*ret_key = packet_reply_key(p, dip, p->ip.dst_port);
		return true;
	}
	if (!packet_is_icmp_of_kind(p, ICMP_KIND_ECHO))
		return false;
	*ret_key = flow_key_make(dip, p->ip.src, 0, packet_icmp(p)->id, p->ip.protocol, FLOW_REPLY);
	return true;
}

static void on_delivered(struct agent *a, const struct packet *p, const struct decision *d)
{
	struct flow_key reply;
	if ((d->notes & NOTE_KEEPALIVE) != 0 || !find_reply_key(p, d->dip, &reply))
		return;
	if (d->flow != nullptr && d->flow_op != OP_NONE)
		flow_entry_mark_direct(flow_to_change(a, d->flow));
	// The burst path does not prolong the entry of a steady flow. TCP's last packet before that has made it a lasting one.
	const bool is_steady =
		d->flow != nullptr && d->flow_op == OP_TOUCH && flow_entry_is_steady(d->flow, FLOW_INBOUND, 0);
	if (p->ip.protocol == IP_PROTO_TCP || !is_steady)
		direct_note(a, d->port, reply, packet_src(p), p->ip.is_ip6, p->ip.tcp_flags);
}

// A connection of a whole VIP takes the tuple over from a direct one.
static void on_whole(struct agent *a, const struct packet *p, const struct decision *d)
{
	struct flow_key reply = packet_key(p->frame, &p->ip, FLOW_REPLY);
	const bool begins = tcp_is_syn(p->ip.tcp_flags) || d->n_displaced > 0 || packet_is_icmp_of_kind(p, ICMP_KIND_ECHO);
	if (begins && (p->origin == FROM_VM || find_reply_key(p, d->dip, &reply)))
		direct_table_remove(&a->direct, flow_table_hash(&a->flows, &reply), a->flows.now_s);
}

// The reply to a VM's call to its own VIP returns to the VM without a second pass.
static void on_self_reply(struct agent *a, const struct packet *p, const struct decision *d)
{
	const struct flow_key of_caller =
		flow_key_make(p->dip, p->ip.dst, d->tuple.remote_port, d->tuple.vip_port, p->ip.protocol, FLOW_REPLY);
	direct_note(a, p->port, of_caller, packet_dst(p), p->ip.is_ip6, p->ip.tcp_flags);
}

void direct_commit(struct agent *a, const struct packet *p, const struct decision *d)
{
	if (d->action == ACTION_DROP || d->action == ACTION_AS_IS || d->reason != DROP_NONE)
		return;
	if (d->by == BY_WHOLE && d->rewrite == REWRITE_ADDRESS)
		on_whole(a, p, d);
	else if (d->by == BY_SELF_CALL && p->origin == FROM_VM)
		on_self_reply(a, p, d);
	else if (d->by == BY_PLAIN && p->origin != FROM_VM)
		on_delivered(a, p, d);
	else if (d->by == BY_PLAIN && decision_opens(d) && d->flow != nullptr && packet_is_direct(a, p, nullptr))
		flow_entry_mark_direct(flow_to_change(a, d->flow));
}
