#include "common/bgp/learned_routes.h"

#include "common/base/memory.h"

void learned_routes_init(struct learned_routes *l, const struct node_config *node, const struct bgp_file_config *bgp,
                         uint32_t announced_table)
{
	*l = (struct learned_routes){ .node = node, .bgp = bgp, .announced_table = announced_table, .is_dirty = true };
}

// An operator's IPv4 route may go with its interface, which has no notification of its own.
void learned_routes_on_notice(struct learned_routes *l, const struct netlink_notice *n)
{
	const bool is_learned = n->table - bird_learned_table(l->announced_table, 1) < NODE_GATEWAYS_MAX;
	l->is_dirty |= is_learned || n->kind == NOTICE_OVERFLOW || n->kind == NOTICE_LINK_DOWN;
}

// `router` is a number as in struct bgp_peer.
static uint32_t bits_of_router(const struct node_config *node, uint32_t router)
{
	if (node->n_links > 0)
		return gateway_bit(false, router - 1) | gateway_bit(true, router - 1);
	const bool is_ip4 = ip_addr_is_v4(&node->gateways[router - 1]);
	uint32_t at = 0;
	for (uint32_t i = 0; i < router - 1; i++)
		at += ip_addr_is_v4(&node->gateways[i]) == is_ip4;
	return gateway_bit(!is_ip4, at);
}

static void read_tables(struct learned_routes *l, struct netlink *nl)
{
	const uint32_t n_routers = l->node->n_links > 0 ? l->node->n_links : l->node->n_gateways;
	uint32_t has_default[2] = { 0, 0 };
	for (uint32_t router = 1; router <= n_routers; router++) {
		const uint32_t table = bird_learned_table(l->announced_table, router);
		struct netlink_route *routes;
		uint32_t n;
		if (netlink_list_routes(nl, table, NETLINK_PROTOCOL_ANY, &routes, &n, NULL) != 0)
			return;
		for (uint32_t i = 0; i < n; i++)
			if (routes[i].dst.bits == 0)
				has_default[!ip_addr_is_v4(&routes[i].dst.addr)] |= bits_of_router(l->node, router);
		memory_free(routes);
	}
	memcpy(l->has_default, has_default, sizeof has_default);
	l->is_dirty = false;
}

// Any gateway may be a peer of an operator's daemon.
static uint32_t find_peers(const struct learned_routes *l)
{
	const struct bgp_config *c = &l->bgp->bgp;
	uint32_t peers = 0;
	if (l->bgp->mode != BGP_WRITTEN)
		return UINT32_MAX;
	for (uint32_t i = 0; i < c->n_peers; i++)
		if (c->peers[i].router != 0)
			peers |= bits_of_router(l->node, c->peers[i].router);
	return peers;
}

struct gateway_routes learned_routes_read(struct learned_routes *l, struct netlink *nl)
{
	if (l->is_dirty)
		read_tables(l, nl);
	return (struct gateway_routes){ { l->has_default[0], l->has_default[1] }, .not_peers = ~find_peers(l) };
}
