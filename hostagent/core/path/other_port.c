// A UDP server that answers from another port than it was asked at (services.h).
#include "common/packet/nat.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/services.h"

static struct flow_entry *find(const struct flow_table *t, const struct flow_tuple *tuple,
                               enum flow_direction direction)
{
	const struct flow_key key = flow_tuple_key(tuple, direction);
	return flow_table_lookup(t, &key, flow_table_hash(t, &key));
}

// The flow of this inbound key begins anew with the tuple's port of the DIP. NULL: another flow has that port; this one has ended.
static struct flow_entry *move(struct agent *a, const struct flow_tuple *tuple, bool keeps_clients)
{
	struct flow_entry *old = find(&a->flows, tuple, FLOW_INBOUND);
	if (old != NULL)
		agent_flow_remove(a, old);
	struct flow_entry *flow =
		find(&a->flows, tuple, FLOW_REPLY) == NULL ? flow_table_insert(&a->flows, tuple, FLOW_UDP_IN) : NULL;
	if (flow == NULL)
		return NULL;
	agent_flow_began(a, flow);
	if (keeps_clients)
		client_flows_note(&a->flows, flow);
	counter_add(&a->counters.flows_followed, 1);
	return flow;
}

// The flow of this service that the packet's destination has, if the packet is an answer of it.
static const struct flow_entry *find_asker(const struct flow_table *t, const struct agent_packet *p,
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
		const struct flow_entry *flow = find(t, &asked, FLOW_INBOUND);
		return flow != NULL && flow_entry_is_balanced(flow) && addr_ref_equal(flow->dip, e->dip) &&
		               !flow_entry_has_shown_port(flow)
		           ? flow
		           : NULL;
	}
	if (is_served || !s->follows_answers || asked.remote_port == e->vip_port || asked.remote_port == e->dip_port)
		return NULL;
	const struct flow_entry *flow = find(t, &asked, FLOW_REPLY);
	if (flow == NULL || !addr_ref_equal(flow->vip, e->vip) || flow->vip_port != e->vip_port)
		return NULL;
	const uint32_t state = flow_entry_served_state(flow);
	return (state == FLOW_UDP_IN || state == FLOW_UDP_LOST) && flow_entry_idle_s(t, flow) <= OTHER_PORT_S ? flow : NULL;
}

COLD_PATH struct flow_entry *other_port_follow(struct agent *a, const struct agent_packet *p)
{
	uint32_t n;
	const struct agent_service *services = agent_config_find_udp_services(a->config, p->ip.src, &n);
	const struct flow_table *t = a->looks_at != NULL ? a->looks_at : &a->flows;
	const bool is_served =
		n > 0 && agent_config_lookup_service(a->config, p->ip.src, p->ip.src_port, IP_PROTO_UDP) != NULL;
	for (uint32_t i = 0; i < n; i++) {
		const struct flow_entry *flow = find_asker(t, p, &services[i], is_served);
		if (flow == NULL)
			continue;
		struct flow_tuple tuple = flow_entry_tuple(t, flow);
		tuple.dip_port = p->ip.src_port;
		tuple.remote6 = packet_remote6(p->frame, &p->ip, FLOW_REPLY);
		return move(a, &tuple, services[i].endpoint.keeps_clients);
	}
	return NULL;
}

COLD_PATH bool other_port_take_refusal(struct agent *a, struct agent_packet *p, struct flow_entry *flow,
                                       const struct icmp_error *error)
{
	if (flow_entry_protocol(flow) != IP_PROTO_UDP || !flow_entry_is_balanced(flow))
		return false;
	const struct agent_endpoint *e =
		agent_config_find_endpoint(a->config, flow->vip, flow->vip_port, IP_PROTO_UDP, flow->dip);
	if (e == NULL || e->dip_port == flow->dip_port)
		return false;
	struct flow_tuple tuple = flow_entry_tuple(&a->flows, flow);
	struct parsed quoted;
	tuple.dip_port = e->dip_port;
	tuple.remote6 = packet_remote6(p->frame, &p->ip, FLOW_REPLY);
	const uint32_t end = (uint32_t)p->ip.l3_off + p->ip.l3_bytes;
	if (move(a, &tuple, e->keeps_clients) == NULL ||
	    frame_parse(p->frame, end, error->l3_off, p->ip.is_ip6, &quoted) != DROP_NONE) {
		verdict_drop(a, p, DROP_ANSWER_PORT_CLOSED);
		return true;
	}
	if (quoted.is_ip6)
		nat6_rewrite_dst(p->frame, &quoted, agent_addr6(a, e->dip), e->dip_port);
	else
		nat_rewrite_dst(p->frame, &quoted, addr_ref_ip4(e->dip), e->dip_port);
	p->ip = quoted;
	verdict_to_vm(a, p, p->port);
	return true;
}
