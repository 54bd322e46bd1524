// A VM that calls its own VIP without SNAT, and is chosen to answer (services.h).
#include "common/packet/martian.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/inbound.h"
#include "hostagent/core/path/services.h"

static const uint8_t unspecified6[IP6_ADDR_BYTES];

static struct flow_tuple begin_tuple(const struct agent *a, const struct agent_packet *p, be16 client_port)
{
	return (struct flow_tuple){ .remote = p->ip.is_ip6 ? flow_table_addr_hash(&a->flows, unspecified6) : ADDR_REF_NONE,
		                        .remote_port = client_port,
		                        .protocol = p->ip.protocol,
		                        .remote6 = p->ip.is_ip6 ? unspecified6 : NULL };
}

static struct flow_entry *find(const struct agent *a, const struct flow_tuple *tuple, enum flow_direction direction)
{
	const struct flow_key key = flow_tuple_key(tuple, direction);
	return flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key));
}

bool self_call_is_flow(const struct agent *a, const struct flow_entry *e)
{
	return flow_entry_is_ip6(e) ? ip6_is_unspecified(flow_table_addrs(&a->flows, e)->remote)
	                            : addr_ref_is_none(e->remote);
}

// Either way the packet comes from the VIP and goes to the DIP.
static void deliver(struct agent *a, struct agent_packet *p, struct addr_ref vip, be16 src_port, be16 dst_port)
{
	if (p->ip.is_ip6) {
		nat6_rewrite_src(p->frame, &p->ip, agent_addr6(a, vip), src_port);
		nat6_rewrite_dst(p->frame, &p->ip, agent_addr6(a, p->dip), dst_port);
	} else {
		nat_rewrite_src(p->frame, &p->ip, addr_ref_ip4(vip), src_port);
		nat_rewrite_dst(p->frame, &p->ip, addr_ref_ip4(p->dip), dst_port);
	}
	inbound_deliver_any(a, p, p->dip);
}

static struct flow_tuple tuple_of_call(const struct agent *a, const struct agent_packet *p)
{
	struct flow_tuple tuple = begin_tuple(a, p, p->ip.src_port);
	tuple.vip = p->ip.dst;
	tuple.vip_port = p->ip.dst_port;
	return tuple;
}

COLD_PATH bool self_call_deliver_known(struct agent *a, struct agent_packet *p)
{
	const struct addr_ref caller = p->ip.is_ip6 ? agent_lookup_handle(a, parsed_src6(p->frame, &p->ip)) : p->ip.src;
	const uint16_t port = addr_ref_is_none(caller) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, caller);
	const struct flow_tuple tuple = tuple_of_call(a, p);
	struct flow_entry *flow = port != AGENT_NO_PORT ? find(a, &tuple, FLOW_INBOUND) : NULL;
	if (flow == NULL || !addr_ref_equal(flow->dip, caller))
		return false;
	if (tcp_is_syn(p->ip.tcp_flags) && flow_state_is_over(flow_entry_state(flow))) {
		agent_flow_remove(a, flow);
		counter_add(&a->counters.flows_replaced, 1);
		return false;
	}
	agent_flow_touch(a, flow, FLOW_INBOUND, p->ip.tcp_flags);
	p->dip = caller;
	p->port = port;
	deliver(a, p, flow->vip, flow->remote_port, flow->dip_port);
	return true;
}

// A flow that has a key of this one gives way when it is over. False: it stays.
static bool make_way(struct agent *a, const struct flow_tuple *tuple, enum flow_direction direction)
{
	struct flow_entry *old = find(a, tuple, direction);
	if (old != NULL && !flow_state_is_over(flow_entry_state(old)))
		return false;
	if (old != NULL)
		agent_flow_remove(a, old);
	return true;
}

static enum drop_reason open_flow(struct agent *a, const struct agent_packet *p, const struct flow_tuple *tuple)
{
	struct flow_tuple as_shown = *tuple; // a VM with SNAT may be a client from that port of the VIP
	as_shown.remote6 = p->ip.is_ip6 ? parsed_dst6(p->frame, &p->ip) : NULL;
	as_shown.remote = p->ip.is_ip6 ? flow_table_addr_hash(&a->flows, as_shown.remote6) : tuple->vip;
	if (!make_way(a, tuple, FLOW_INBOUND) || !make_way(a, tuple, FLOW_REPLY) || !make_way(a, &as_shown, FLOW_REPLY))
		return DROP_FLOW_CONFLICT;
	const enum drop_reason no_room = agent_flows_make_room(a, tuple->dip);
	if (no_room != DROP_NONE)
		return no_room;
	const struct flow_entry *flow =
		flow_table_insert(&a->flows, tuple, flow_state_first(tuple->protocol, FLOW_INBOUND, p->ip.tcp_flags));
	if (flow == NULL)
		return DROP_FLOW_TABLE_FULL;
	agent_flow_began(a, flow);
	a->has_self_calls = true;
	counter_add(&a->counters.flows_to_self, 1);
	return DROP_NONE;
}

COLD_PATH void self_call_deliver(struct agent *a, struct agent_packet *p)
{
	if (self_call_deliver_known(a, p))
		return;
	struct flow_tuple tuple = tuple_of_call(a, p);
	tuple.dip = p->dip;
	tuple.dip_port = p->dip_port;
	const enum drop_reason reason = (p->ip.tcp_flags & TCP_RST) != 0 ? DROP_NONE : open_flow(a, p, &tuple);
	if (reason != DROP_NONE)
		verdict_drop(a, p, reason);
	else
		deliver(a, p, tuple.vip, tuple.remote_port, tuple.dip_port);
}

COLD_PATH struct flow_entry *self_call_flow_of_reply(const struct agent *a, const struct agent_packet *p)
{
	struct flow_tuple tuple = begin_tuple(a, p, p->ip.dst_port);
	tuple.dip = p->ip.src;
	tuple.dip_port = p->ip.src_port;
	struct flow_entry *flow = tcp_is_syn(p->ip.tcp_flags) ? NULL : find(a, &tuple, FLOW_REPLY);
	return flow != NULL && addr_ref_equal(flow->vip, packet_peer(p, &p->ip)) ? flow : NULL;
}

COLD_PATH void self_call_reply(struct agent *a, struct agent_packet *p, struct flow_entry *flow)
{
	agent_flow_touch(a, flow, FLOW_REPLY, p->ip.tcp_flags);
	p->dip = flow->dip;
	deliver(a, p, flow->vip, flow->vip_port, flow->remote_port);
}
