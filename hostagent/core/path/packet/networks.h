// Who may talk to whom across the border of a private network (docs/internals/networks.md). Both paths ask these.
// The addresses are those behind the port, so a member is its DIP, and a private VIP lies in a block.
#pragma once

#include "hostagent/core/path/packet/keys.h"

// Returns the network of the VM that sends the packet or to which it is addressed, or NULL for a plain VM.
static HOT_PATH const struct agent_network *packet_network(const struct agent *a, const struct packet *p)
{
	return a->config->network_of_port[p->port];
}

// Returns true if the packet's destination lies in `networks.prefixes`.
static HOT_PATH bool packet_is_to_networks(const struct agent *a, const struct packet *p)
{
	return agent_config_is_in_networks(a->config, packet_dst(p), p->ip.is_ip6);
}

// Returns true if a member's packet goes to a service of `walls.open`. An error counts as part of the connection that
// it quotes.
static inline bool packet_is_to_open_service(const struct agent *a, const struct packet *p)
{
	if (!walls_may_be_infrastructure(a->config->walls, packet_dst(p), p->ip.is_ip6))
		return false;
	struct flow_tuple t = packet_tuple(p, FLOW_REPLY);
	if (p->kind == PACKET_ERROR) {
		t.protocol = p->error.protocol;
		t.remote_port = ip_protocol_is_icmp(t.protocol) ? 0 : p->error.src_port;
	}
	return walls_is_open(a->config->walls, &t);
}

// Returns true if a packet for a member comes from a service of `walls.open`.
static inline bool packet_is_from_open_service(const struct agent *a, const struct packet *p)
{
	const struct flow_tuple t = packet_tuple(p, FLOW_INBOUND);
	return walls_may_be_infrastructure(a->config->walls, packet_src(p), p->ip.is_ip6) &&
	       walls_is_open(a->config->walls, &t);
}

// Returns true if a member's packet must stay untranslated. A later fragment gets here only if its first one stayed so.
static HOT_PATH bool member_keeps_dip(const struct agent *a, const struct packet *p)
{
	if (packet_is_to_networks(a, p) || p->kind == PACKET_LATER_FRAGMENT)
		return true;
	return packet_is_to_open_service(a, p) && !agent_config_translates_open(a->config, p->dip, p->peer, packet_dst(p));
}

// Returns true if a VM of the network `n` may exchange packets with this remote through this VIP. `n` is NULL for a
// plain VM. A private VIP is for the members of its network alone, and a public one is for no member's DIP.
static HOT_PATH bool network_allows_vip(const struct agent_config *c, const struct agent_network *n, const uint8_t *vip,
                                        const uint8_t *remote, bool is_ip6)
{
	if (n == nullptr)
		return !agent_config_is_in_networks(c, remote, is_ip6);
	if (agent_network_has(n, vip, is_ip6))
		return agent_network_has(n, remote, is_ip6);
	return !agent_config_is_in_networks(c, remote, is_ip6) && !agent_network_hides(n, remote, is_ip6);
}

// Returns true if network_allows_vip lets this packet to a VIP reach the VM at `port`.
static HOT_PATH bool network_allows_client(const struct agent *a, const struct packet *p, uint16_t port)
{
	return network_allows_vip(a->config, a->config->network_of_port[port], packet_dst(p), packet_src(p), p->ip.is_ip6);
}

// Returns the route by which this DIP serves a client of a private VIP. Returns NULL if the VIP is public, or no route
// allows the client.
static inline const struct agent_route *network_route_of_client(const struct agent_config *c, struct addr_ref dip,
                                                                const uint8_t *vip, const uint8_t *client)
{
	const struct agent_network *n = agent_config_network_of(c, dip);
	if (n == nullptr || !agent_network_has(n, vip, addr_ref_is_ip6(dip)))
		return nullptr;
	return agent_config_route_of_dip(c, dip, client);
}

// Returns true if a packet from this VIP to this remote needs a route: the VIP is private, and the remote is in no
// network.
static inline bool network_vip_needs_route(const struct agent *a, struct addr_ref vip, struct addr_ref dip,
                                           const uint8_t *remote)
{
	const bool is_ip6 = addr_ref_is_ip6(dip);
	return !addr_ref_equal(vip, dip) && agent_config_is_in_networks(a->config, agent_addr_bytes(a, &vip), is_ip6) &&
	       !agent_config_is_in_networks(a->config, remote, is_ip6);
}

// Returns true if a VM's packet may leave with this VIP, by network_allows_vip and the network's routes.
// A route hides the fabric's addresses in its prefix, and the walls do not take those for the infrastructure. So a VIP
// may pass only a default route, and only towards other addresses.
static HOT_PATH bool network_allows_destination(const struct agent *a, const struct packet *p, const uint8_t *vip)
{
	const struct agent_config *c = a->config;
	const struct agent_network *n = packet_network(a, p);
	const struct agent_route *route = n != nullptr ? agent_config_route_of_dip(c, p->dip, packet_dst(p)) : nullptr;
	if (route != nullptr && (!route->is_default || walls_may_be_infrastructure(c->walls, packet_dst(p), p->ip.is_ip6)))
		return false;
	return network_allows_vip(c, n, vip, packet_dst(p), p->ip.is_ip6);
}

// Returns true if the packet comes to the member at `port` from outside its network.
static HOT_PATH bool packet_enters_network(const struct agent *a, const struct packet *p, uint16_t port)
{
	const struct agent_network *n = a->config->network_of_port[port];
	return n != nullptr && !agent_network_has(n, packet_src(p), p->ip.is_ip6);
}
