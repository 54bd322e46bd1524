// The endpoint at which a packet to a VIP would begin a flow.
#pragma once

#include "hostagent/core/path/packet/keys.h"

// Returns the target for a new flow at this DIP, endpoint and port, with the hash of its reply key.
static HOT_PATH struct packet_target target_at(const struct agent *a, const struct packet *p, struct addr_ref dip,
                                               const struct agent_endpoint *endpoint, be16 dip_port)
{
	const struct flow_key key = packet_reply_key(p, dip, dip_port);
	return (struct packet_target){ endpoint, flow_table_hash(&a->flows, &key), dip_port };
}

// Returns the target of a packet to a VIP at this DIP. Its endpoint is that of the packet's port, or else a range or
// the endpoint of all protocols, or NULL.
static HOT_PATH struct packet_target target_find(const struct agent *a, const struct packet *p, struct addr_ref dip)
{
	const struct agent_config *c = a->config;
	const struct agent_endpoint *e = agent_config_find_endpoint(c, p->ip.dst, p->ip.dst_port, p->ip.protocol, dip);
	if (__builtin_expect(e != nullptr, 1))
		return target_at(a, p, dip, e, e->dip_port);
	const uint8_t protocol = ip_protocol_of_endpoint(p->ip.protocol);
	if (c->ranges.n > 0 || protocol != p->ip.protocol)
		e = agent_config_find_endpoint(c, p->ip.dst, agent_config_first_port(c, p->ip.dst, p->ip.dst_port, protocol),
		                               protocol, dip);
	return target_at(a, p, dip, e, p->ip.dst_port);
}
