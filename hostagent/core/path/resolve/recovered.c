#include "hostagent/core/path/resolve/recovered.h"

#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/resolve/self_call.h"

#include "hostagent/core/path/packet/read_only.h"

// The client's packet has named the endpoint, and the numbers show that both ends mean one connection. So nothing is
// guessed.
static bool plan_recovered_flow(const struct agent *a, const struct packet *p, struct decision *d,
                                const struct recovery_query *q)
{
	packet_put_tuple(p, FLOW_REPLY, &d->tuple);
	d->tuple.vip = q->vip;
	d->tuple.dip = q->dip;
	d->tuple.vip_port = q->vip_port;
	d->tuple.remote_port = q->remote_port;
	d->tuple.shown_port = q->port_at_vm != q->remote_port ? q->port_at_vm : 0;
	d->tuple.as_is = q->as_is;
	if (!agent_config_allows_flow(a->config, &d->tuple, false))
		return false;
	if (q->is_self_call)
		return self_call_recover(a, d);
	const enum flow_state state = tcp_is_syn_ack(p->ip.tcp_flags) ? FLOW_SYN_ACK : FLOW_ESTABLISHED;
	if (!opening_plan(a, d, CLAIM_UNUSED, state, OPENS_ADOPTED))
		return false;
	d->dip = q->dip;
	d->walls = a->config->has_walls[p->port] ? WALLS_IN : 0;
	const struct agent_endpoint *e = agent_config_lookup_endpoint(a->config, q->vip, q->vip_port, IP_PROTO_TCP, q->dip);
	d->keeps_client = e == nullptr || e->keeps_clients; // only the history knows a removed DIP's affinity
	return decide_forward(a, p, d, REWRITE_FLOW, COUNT_OUTBOUND);
}

COLD_PATH bool recovered_resolve(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct recovery_query *q =
		p->kind == PACKET_FLOW && p->ip.protocol == IP_PROTO_TCP ? recovery_lookup(a, p, p->port) : nullptr;
	if (q == nullptr)
		return false;
	if (!recovery_fits(q, p) || !plan_recovered_flow(a, p, d, q)) {
		if ((p->ip.tcp_flags & TCP_RST) == 0 && !packet_is_bare_ack(p))
			return false;
		decide_drop(d, DROP_NONE);
	}
	d->by = BY_ADOPTION;
	d->notes |= NOTE_ANSWER;
	return true;
}
