#include "hostagent/core/path/resolve/other_port.h"

#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/opening.h"

#include "hostagent/core/path/packet/read_only.h"

// d->flow ends, and begins again with this port of the DIP. False: another flow has that port.
static bool move(const struct agent *a, const struct packet *p, struct decision *d, be16 dip_port, bool keeps_client)
{
	d->by = BY_ADOPTION;
	d->tuple = flow_entry_tuple(&a->flows, d->flow);
	d->tuple.dip_port = dip_port;
	d->tuple.remote6 = packet_remote6(p->frame, &p->ip, FLOW_REPLY);
	decide_stale(d, 0);
	const bool is_free = opening_plan(a, d, CLAIM_UNUSED, FLOW_UDP_IN, OPENS_OTHER_PORT);
	d->keeps_client = keeps_client;
	return is_free;
}

// The flow of this service that the packet's destination has, if the packet is an answer of it.
static const struct flow_entry *find_request_flow(const struct agent *a, const struct packet *p,
                                                  const struct agent_service *s, bool is_served)
{
	const struct agent_endpoint *e = &s->endpoint;
	const struct flow_tuple asked = { .remote = p->ip.dst,
		                              .vip = e->vip,
		                              .dip = e->dip,
		                              .remote_port = p->ip.dst_port,
		                              .vip_port = e->vip_port,
		                              .dip_port = e->dip_port,
		                              .protocol = IP_PROTO_UDP,
		                              .remote6 = packet_remote6(p->frame, &p->ip, FLOW_REPLY) };
	if (e->dip_port == p->ip.src_port) { // back at the endpoint's port
		const struct flow_entry *flow = flow_of_tuple(a, &asked, FLOW_INBOUND);
		return flow != nullptr && flow_entry_is_balanced(flow) && addr_ref_equal(flow->dip, e->dip) &&
		               !flow_entry_is_escaped(flow)
		           ? flow
		           : nullptr;
	}
	if (is_served || !s->follows_answers || asked.remote_port == e->vip_port || asked.remote_port == e->dip_port)
		return nullptr;
	const struct flow_entry *flow = flow_of_tuple(a, &asked, FLOW_REPLY);
	if (flow == nullptr || !addr_ref_equal(flow->vip, e->vip) || flow->vip_port != e->vip_port)
		return nullptr;
	const uint32_t state = flow_entry_served_state(flow);
	return (state == FLOW_UDP_IN || state == FLOW_UDP_LOST) && flow_entry_idle_s(&a->flows, flow) <= OTHER_PORT_S
	           ? flow
	           : nullptr;
}

bool other_port_follow(const struct agent *a, const struct packet *p, struct decision *d)
{
	uint32_t n;
	const struct agent_service *services = agent_config_find_udp_services(a->config, p->ip.src, &n);
	const bool is_served =
		n > 0 && agent_config_lookup_service(a->config, p->ip.src, p->ip.src_port, IP_PROTO_UDP) != nullptr;
	for (uint32_t i = 0; i < n; i++) {
		d->flow = find_request_flow(a, p, &services[i], is_served);
		if (d->flow != nullptr && failover_is_muted(a, d->flow))
			return decide_drop(d, DROP_BACKEND_PASSIVE);
		if (d->flow != nullptr)
			return move(a, p, d, p->ip.src_port, services[i].endpoint.keeps_clients) &&
			       decide_forward(a, p, d, REWRITE_FLOW, COUNT_OUTBOUND);
	}
	return false;
}

bool other_port_refusal(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct flow_entry *flow = d->flow;
	if (flow_entry_protocol(flow) != IP_PROTO_UDP || !flow_entry_is_balanced(flow) || flow_entry_is_as_is(flow))
		return false;
	const struct agent_endpoint *e =
		agent_config_find_endpoint(a->config, flow->vip, flow->vip_port, IP_PROTO_UDP, flow->dip);
	if (e == nullptr || e->as_is || e->dip_port == flow->dip_port)
		return false;
	if (!move(a, p, d, e->dip_port, e->keeps_clients))
		return decide_drop(d, DROP_ANSWER_PORT_CLOSED);
	return decide_to_vm(d, p->port, REWRITE_QUOTED, COUNT_NOTHING);
}
