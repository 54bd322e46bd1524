#include "hostagent/core/path/packet/routes.h"

static bool is_same(const uint8_t *a, const uint8_t *b, bool is_ip6)
{
	return is_ip6 ? ip6_addr_equal(a, b) : load32(a) == load32(b);
}

struct addr_ref routes_find_router(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6)
{
	const struct agent_route *route =
		agent_config_lookup_route(a->config, a->config->network_of_port[port], addr, is_ip6);
	if (route == nullptr)
		return ADDR_REF_NONE;
	const struct addr_ref via = is_ip6 ? agent_lookup_handle(a, route->via) : addr_ref_of_ip4(load32(route->via));
	return agent_config_lookup_dip(a->config, via) == port ? via : ADDR_REF_NONE;
}

// ---- The sender ----

// Another address of the blocks is unused or a private VIP. This host knows the tenant's DIPs by their policies.
static bool is_to_member(const struct agent *a, const struct packet *p)
{
	const uint8_t *dst = packet_dst(p);
	const struct peer_key key = p->ip.is_ip6 ? peer_key_of_ip6(dst) : peer_key_of_ip4(load32(dst));
	return walls_find_peer(a->config->walls, key)->groups != nullptr;
}

// A VM's own tunnel would look like one of ours, so it never travels without another header around it.
static bool needs_tunnel_within_network(const struct agent *a, const struct packet *p)
{
	if (ip_protocol_is_tunnel(p->ip.protocol) || packet_is_from_vip(p))
		return true;
	const bool is_special = packet_must_keep_ttl(p) || p->kind == PACKET_LATER_FRAGMENT;
	return is_special && is_to_member(a, p);
}

const uint8_t *routes_find_next_hop(const struct agent *a, const struct packet *p)
{
	if (agent_network_has(packet_network(a, p), packet_dst(p), p->ip.is_ip6))
		return needs_tunnel_within_network(a, p) ? packet_dst(p) : nullptr;
	const struct agent_route *route = agent_config_route_of_dip(a->config, p->dip, packet_dst(p));
	if (route == nullptr)
		return nullptr;
	const bool may_yield = route->is_wide || agent_config_is_resolver(a->config, packet_dst(p), p->ip.is_ip6);
	return may_yield && !packet_is_from_vip(p) && packet_is_to_open_service(a, p) ? nullptr : route->via;
}

// ---- The receiver ----

// The two hosts may have different versions of the network, so the sender's checks do not count here.
enum drop_reason routes_check_inner(const struct agent *a, const struct packet *p, const uint8_t *sender)
{
	const bool is_ip6 = p->ip.is_ip6;
	if (!is_same(packet_src(p), sender, is_ip6)) {
		const struct agent_route *back = agent_config_route_of_dip(a->config, p->dip, packet_src(p));
		if (back == nullptr || !is_same(back->via, sender, is_ip6))
			return DROP_ROUTE_SOURCE;
	}
	if (is_same(packet_dst(p), agent_addr_bytes(a, &p->dip), is_ip6))
		return DROP_NONE;
	return addr_ref_equal(routes_find_router(a, p->port, packet_dst(p), is_ip6), p->dip) ? DROP_NONE : DROP_NO_ROUTE;
}
