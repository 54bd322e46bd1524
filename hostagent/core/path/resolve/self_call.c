#include "hostagent/core/path/resolve/self_call.h"

#include "hostagent/core/path/conntrack/opening.h"

#include "hostagent/core/path/packet/read_only.h"

static const uint8_t unspecified6[IP6_ADDR_BYTES];

static struct flow_tuple without_remote(const struct agent *a, struct flow_tuple t)
{
	t.remote6 = t.remote6 != nullptr ? unspecified6 : nullptr;
	t.remote = t.remote6 != nullptr ? flow_table_addr_hash(&a->flows, unspecified6) : ADDR_REF_NONE;
	return t;
}

static bool follow(const struct packet *p, struct decision *d, const struct flow_entry *flow, uint16_t port)
{
	d->by = BY_SELF_CALL;
	d->dip = flow->dip;
	d->flow = flow;
	if (flow_entry_is_aborted(flow) && (p->ip.tcp_flags & TCP_RST) == 0) {
		decide_drop(d, DROP_FAILOVER_CLOSED);
		return decide_to_vm(d, port, REWRITE_RESET, COUNT_NOTHING);
	}
	d->flow_op = OP_TOUCH;
	d->tuple = (struct flow_tuple){ .vip = flow->vip,
		                            .dip = flow->dip,
		                            .remote_port = flow->remote_port,
		                            .vip_port = flow->vip_port,
		                            .dip_port = flow->dip_port };
	return decide_to_vm(d, port, REWRITE_SELF_CALL, COUNT_INBOUND);
}

bool self_call_known(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct addr_ref caller = packet_sender(a, p);
	const uint16_t port = agent_config_lookup_dip(a->config, caller);
	const struct flow_tuple t = without_remote(a, packet_tuple(p, FLOW_INBOUND));
	const struct flow_entry *flow = port != AGENT_NO_PORT ? flow_of_tuple(a, &t, FLOW_INBOUND) : nullptr;
	if (flow == nullptr || !addr_ref_equal(flow->dip, caller))
		return false;
	return !(tcp_is_syn(p->ip.tcp_flags) && flow_state_is_over(flow_entry_state(flow))) && follow(p, d, flow, port);
}

// The walls evaluate the call with the DIP as its remote, which the flow's tuple lacks. If they refuse it, the filter
// stage drops it.
bool self_call_begin(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (d->walls != 0 && walls_evaluate_in(a->config->walls, &d->tuple, 0) != DROP_NONE)
		return true;
	d->walls = 0;
	if (self_call_known(a, p, d))
		return true;
	struct flow_tuple as_shown = d->tuple; // a VM with SNAT may be a client from that port of the VIP
	as_shown.remote6 = p->ip.is_ip6 ? packet_dst(p) : nullptr;
	as_shown.remote = p->ip.is_ip6 ? flow_table_addr_hash(&a->flows, as_shown.remote6) : as_shown.vip;
	d->by = BY_SELF_CALL;
	d->rewrite = REWRITE_SELF_CALL;
	d->tuple = without_remote(a, d->tuple);
	if ((p->ip.tcp_flags & TCP_RST) != 0)
		return true;
	if (opening_displaces(a, d, flow_of_tuple(a, &as_shown, FLOW_REPLY), CLAIM_UNUSED) &&
	    opening_plan(a, d, CLAIM_UNUSED, flow_state_first(p->ip.protocol, FLOW_INBOUND, p->ip.tcp_flags),
	                 OPENS_SELF_CALL))
		return true;
	d->n_displaced = 0;
	return decide_drop(d, DROP_FLOW_CONFLICT);
}

bool self_call_recover(const struct agent *a, struct decision *d)
{
	d->tuple = without_remote(a, d->tuple);
	return opening_plan(a, d, CLAIM_UNUSED, FLOW_ESTABLISHED, OPENS_SELF_CALL) && decide_drop(d, DROP_NONE);
}

const struct flow_entry *self_call_flow_of_reply(const struct agent *a, const struct packet *p)
{
	const struct flow_tuple t = without_remote(a, packet_tuple(p, FLOW_REPLY));
	const struct flow_entry *flow = flow_of_tuple(a, &t, FLOW_REPLY);
	return flow != nullptr && addr_ref_equal(flow->vip, p->peer) ? flow : nullptr;
}

bool self_call_reply(const struct packet *p, struct decision *d, const struct flow_entry *flow)
{
	return flow != nullptr && follow(p, d, flow, p->port);
}
