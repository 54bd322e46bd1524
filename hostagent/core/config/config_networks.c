// Of a snapshot (config.h): networks.h.
#include <string.h>

#include "common/model/networks/network.h"
#include "common/packet/martian.h"
#include "hostagent/core/config/config_build.h"

_Static_assert(LIMIT_SUBNETS <= PREFIX_SWAP_PAIRS_MAX, "a swap has room for all subnets of a network");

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
		return NULL;
	for (uint32_t i = 0; i < c->n_networks; i++)
		if (agent_network_has(&c->networks[i], wire_bytes(dip), !ip_addr_is_v4(dip)))
			return store_lookup_network(b->store, &c->networks[i].id);
	for (uint32_t i = 0; i < b->store->networks.n; i++) {
		const struct network *network = store_at(&b->store->networks, i);
		if (network_find_block(network, dip) >= 0)
			return network;
	}
	return NULL;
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
	n->routes = network->n_routes > 0 ? route_table_create(network) : NULL;
	if (network->n_routes > 0 && n->routes == NULL)
		config_note(b, ERR_NO_MEMORY);
	for (uint32_t i = 0; i < network->n_blocks; i++) {
		const struct ip_prefix *subnet = &network->subnets[i];
		prefix_swap_add(&n->from_vm, subnet->addr.bytes, network->blocks[i].addr.bytes, subnet->bits);
		prefix_swap_add(&n->to_vm, network->blocks[i].addr.bytes, subnet->addr.bytes, subnet->bits);
		mark_prefix(c, subnet);
	}
	return n;
}

enum dip_problem config_join_network(struct config_build *b, const struct ip_addr *dip, uint16_t port, bool is_first)
{
	struct agent_config *c = b->config;
	const struct network *network = find_network(b, dip);
	if (network == NULL && agent_config_is_member(c, dip))
		return DIP_UNKNOWN_NETWORK;
	const struct agent_network *n = network != NULL ? take_network(b, network) : NULL;
	if (!is_first && c->network_of_port[port] != n)
		return DIP_NETWORK_CONFLICT;
	c->network_of_port[port] = n;
	return DIP_OK;
}

void config_put_member_lease(const struct config_build *b, struct agent_dhcp *dhcp)
{
	const struct ip_addr dip = dhcp->address;
	const struct network *network = find_network(b, &dip);
	if (network == NULL || !network_to_address(network, &dip, &dhcp->address))
		return;
	const struct ip_prefix *subnet = &network->subnets[network_find_block(network, &dip)];
	dhcp->gateway = subnet_gateway(subnet);
	dhcp->subnet_bits = subnet->bits;
	memset(dhcp->dns, 0, sizeof dhcp->dns);
	uint32_t n_dns = 0;
	for (uint32_t i = 0; i < network->n_dns && n_dns < sizeof dhcp->dns / sizeof *dhcp->dns; i++)
		if (ip_addr_is_same_family(&network->dns[i], &dip))
			dhcp->dns[n_dns++] = network->dns[i];
}

bool config_may_use_outside(const struct config_build *b, const struct ip_addr *dip)
{
	const struct network *network = find_network(b, dip);
	return network != NULL ? network->has_outside : !agent_config_is_member(b->config, dip);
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
	if (n == NULL || n->routes == NULL || !may_be_foreign(c, n, addr, is_ip6))
		return NULL;
	return route_table_lookup(n->routes, addr, is_ip6);
}

const struct agent_route *agent_config_route_of_dip(const struct agent_config *c, struct addr_ref dip,
                                                    const uint8_t *remote)
{
	const struct agent_network *n = agent_config_network_of(c, dip);
	const struct agent_route *route = agent_config_lookup_route(c, n, remote, addr_ref_is_ip6(dip));
	if (route == NULL || !route->is_default)
		return route;
	const bool has_way_out = agent_config_lookup_snat(c, dip) != NULL || whole_map_lookup(&c->wholes, dip) != NULL;
	return has_way_out ? NULL : route;
}
