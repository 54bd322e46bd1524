// Of a snapshot (config.h): networks.h.
#include <string.h>

#include "common/model/networks/network.h"
#include "common/packet/martian.h"
#include "hostagent/core/config/config_build.h"

static_assert(LIMIT_SUBNETS <= PREFIX_SWAP_PAIRS_MAX, "a swap has room for all subnets of a network");

static const uint8_t *wire_bytes(const struct ip_addr *addr)
{
	return addr->bytes + (ip_addr_is_v4(addr) ? IP6_ADDR_BYTES - sizeof(be32) : 0);
}

static void mark_prefix(struct agent_config *c, const struct ip_prefix *prefix)
{
	const bool is_ip6 = !ip_addr_is_v4(&prefix->addr);
	const uint32_t n_bytes = prefix->bits < 8 ? 256u >> prefix->bits : 1;
	const uint32_t first = wire_bytes(&prefix->addr)[0] & ~(n_bytes - 1);
	memset(&c->is_unusual[is_ip6][first], true, n_bytes);
	if (!is_ip6) // the burst path of whole VIPs leaves such clients to the scalar one
		memset(&c->may_be_inside[first], true, n_bytes);
}

void config_begin_networks(struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct cluster_settings *settings = &b->store->settings;
	c->had_routes = b->previous != nullptr && b->previous->had_routes;
	c->translates_open = settings->translates_open;
	c->n_resolvers = settings->n_resolvers;
	memcpy(c->resolvers, settings->resolvers, sizeof c->resolvers);
	for (uint32_t first = 0; first < 256; first++)
		c->is_unusual[false][first] = ip4_is_martian(be32_from(first << 24));
	c->is_unusual[true][0] = c->is_unusual[true][0xfe] = c->is_unusual[true][0xff] = true;
	config_add_prefixes(&c->network_prefixes, settings->network_prefixes, settings->n_network_prefixes);
	for (uint32_t i = 0; i < settings->n_network_prefixes; i++)
		mark_prefix(c, &settings->network_prefixes[i]);
}

bool agent_config_is_member(const struct agent_config *c, const struct ip_addr *dip)
{
	return agent_config_is_in_networks(c, wire_bytes(dip), !ip_addr_is_v4(dip));
}

// NULL: the DIP is no member, or the store lacks its network. Only a network's first member here searches the store.
static const struct network *find_network(const struct config_build *b, const struct ip_addr *dip)
{
	const struct agent_config *c = b->config;
	if (!agent_config_is_member(c, dip))
		return nullptr;
	for (uint32_t i = 0; i < c->n_networks; i++)
		if (agent_network_has(&c->networks[i], wire_bytes(dip), !ip_addr_is_v4(dip)))
			return store_lookup_network(b->store, &c->networks[i].id);
	for (uint32_t i = 0; i < b->store->networks.n; i++) {
		const struct network *network = store_at(&b->store->networks, i);
		if (network_find_block(network, dip) >= 0)
			return network;
	}
	return nullptr;
}

static void add_aliases(struct config_build *b, const struct network *network, struct agent_network *n)
{
	const struct cluster_settings *settings = &b->store->settings;
	for (uint32_t i = 0; i < settings->n_resolvers; i++) {
		const struct ip_addr *real = &settings->resolvers[i].address;
		const struct ip_addr alias = network_resolver_address(network, settings, i);
		if (ip_addr_equal(&alias, real))
			continue;
		struct resolver_alias *a = &n->aliases[n->n_aliases++];
		a->is_ip6 = !ip_addr_is_v4(real);
		memcpy(a->real, wire_bytes(real), a->is_ip6 ? IP6_ADDR_BYTES : sizeof(be32));
		memcpy(a->alias, wire_bytes(&alias), a->is_ip6 ? IP6_ADDR_BYTES : sizeof(be32));
		b->config->is_unusual[a->is_ip6][a->alias[0]] = true; // so that the port looks at it
	}
}

// Adds the network if it is new.
static const struct agent_network *take_network(struct config_build *b, const struct network *network)
{
	struct agent_config *c = b->config;
	for (uint32_t i = 0; i < c->n_networks; i++)
		if (ip_addr_equal(&c->networks[i].id, &network->id))
			return &c->networks[i];
	struct agent_network *n = &c->networks[c->n_networks++];
	n->id = network->id;
	c->had_routes |= network->n_routes > 0;
	n->routes = network->n_routes > 0 ? route_table_create(network) : nullptr;
	if (network->n_routes > 0 && n->routes == nullptr)
		config_note(b, ERR_NO_MEMORY);
	for (uint32_t i = 0; i < network->n_blocks; i++) {
		const struct ip_prefix *subnet = &network->subnets[i];
		prefix_swap_add(&n->from_vm, subnet->addr.bytes, network->blocks[i].addr.bytes, subnet->bits);
		prefix_swap_add(&n->to_vm, network->blocks[i].addr.bytes, subnet->addr.bytes, subnet->bits);
		mark_prefix(c, subnet);
	}
	add_aliases(b, network, n);
	return n;
}

enum dip_problem config_join_network(struct config_build *b, const struct ip_addr *dip, uint16_t port, bool is_first)
{
	struct agent_config *c = b->config;
	const struct network *network = find_network(b, dip);
	if (network == nullptr && agent_config_is_member(c, dip))
		return DIP_UNKNOWN_NETWORK;
	const struct agent_network *n = network != nullptr ? take_network(b, network) : nullptr;
	if (!is_first && c->network_of_port[port] != n)
		return DIP_NETWORK_CONFLICT;
	c->network_of_port[port] = n;
	return DIP_OK;
}

bool config_may_use_outside(const struct config_build *b, const struct ip_addr *dip)
{
	const struct network *network = find_network(b, dip);
	return network != nullptr ? network->has_outside : !agent_config_is_member(b->config, dip);
}

bool agent_config_has_way_out(const struct agent_config *c, struct addr_ref dip)
{
	return agent_config_lookup_snat(c, dip) != nullptr || whole_map_lookup(&c->wholes, dip) != nullptr;
}

bool agent_config_is_resolver(const struct agent_config *c, const uint8_t *addr, bool is_ip6)
{
	for (const struct site_resolver *r = c->resolvers; r < c->resolvers + c->n_resolvers; r++)
		if (ip_addr_is_v4(&r->address) != is_ip6 &&
		    memcmp(wire_bytes(&r->address), addr, is_ip6 ? IP6_ADDR_BYTES : sizeof(be32)) == 0)
			return true;
	return false;
}

// The cluster's own machines have a route to the blocks, and its resolvers must see the DIP.
bool agent_config_translates_open(const struct agent_config *c, struct addr_ref dip, struct addr_ref peer,
                                  const uint8_t *addr)
{
	const bool is_ip6 = addr_ref_is_ip6(dip);
	if (!c->translates_open || !agent_config_has_way_out(c, dip))
		return false;
	return !agent_config_is_of_cluster(c, peer, is_ip6 ? addr : nullptr) && !agent_config_is_resolver(c, addr, is_ip6);
}

// ---- Routes ----

static bool is_link_local4(const uint8_t *addr)
{
	return addr[0] == 169 && addr[1] == 254;
}

// A default route covers all of these, and any route may cover a prefix that was added to the settings later.
static bool may_be_foreign(const struct agent_config *c, const struct agent_network *n, const uint8_t *addr,
                           bool is_ip6)
{
	if (is_ip6 ? ip6_is_martian(addr) : ip4_is_martian(load32(addr)) || is_link_local4(addr))
		return false;
	return !agent_config_is_in_networks(c, addr, is_ip6) && !agent_network_hides(n, addr, is_ip6);
}

const struct agent_route *agent_config_lookup_route(const struct agent_config *c, const struct agent_network *n,
                                                    const uint8_t *addr, bool is_ip6)
{
	if (n == nullptr || n->routes == nullptr || !may_be_foreign(c, n, addr, is_ip6))
		return nullptr;
	return route_table_lookup(n->routes, addr, is_ip6);
}

static bool is_next_hop(const struct agent_config *c, const struct agent_route *route, struct addr_ref dip)
{
	const struct addr_ref via =
		addr_ref_is_ip6(dip) ? addr_handles_lookup(c->handles, route->via) : addr_ref_of_ip4(load32(route->via));
	return agent_config_lookup_dip(c, via) == agent_config_lookup_dip(c, dip);
}

const struct agent_route *agent_config_route_of_dip(const struct agent_config *c, struct addr_ref dip,
                                                    const uint8_t *remote)
{
	const struct agent_network *n = agent_config_network_of(c, dip);
	const struct agent_route *route = agent_config_lookup_route(c, n, remote, addr_ref_is_ip6(dip));
	if (route == nullptr || !route->is_wide || !agent_config_has_way_out(c, dip))
		return route;
	return route->is_default || is_next_hop(c, route, dip) ? nullptr : route;
}
