// Builds the part of a snapshot (config.h) that DHCP and router advertisements send to each VM.
//
// A guest can use only one default route, and the agent drops packets that leave by the wrong NIC. So only the member
// of a VM that needs the default route most gets it, and each member gets the routes of its own network.
#include <string.h>

#include "hostagent/core/config/config_build.h"

// Returns the port's network, or nullptr if the port's DIPs are not members of a network.
static const struct network *network_at(struct config_build *b, uint16_t port)
{
	const struct agent_network *n = b->config->network_of_port[port];
	return n != nullptr ? store_lookup_network(b->store, &n->id) : nullptr;
}

// ---- One lease ----

static void add_resolver(struct agent_dhcp *dhcp, const struct ip_addr *resolver)
{
	if (ip_addr_is_same_family(resolver, &dhcp->address))
		dhcp->dns[!ip_addr_is_unspecified(&dhcp->dns[0])] = *resolver;
}

static void put_member_lease(const struct cluster_settings *settings, const struct network *network,
                             const struct ip_addr *dip, struct agent_dhcp *dhcp)
{
	if (!network_to_address(network, dip, &dhcp->address))
		return;
	const struct ip_prefix *subnet = &network->subnets[network_find_block(network, dip)];
	dhcp->gateway = subnet_gateway(subnet);
	dhcp->subnet_bits = subnet->bits;
	memset(dhcp->dns, 0, sizeof dhcp->dns);
	for (uint32_t i = 0; i < network->n_dns; i++)
		add_resolver(dhcp, &network->dns[i]);
	bool knows_names = false;
	for (uint32_t i = 0; i < settings->n_resolvers; i++) {
		const struct ip_addr resolver = network_resolver_address(network, settings, i);
		if (network->n_dns == 0)
			add_resolver(dhcp, &resolver);
		knows_names |= ip_addr_equal(&resolver, &dhcp->dns[0]);
	}
	if (!knows_names || !network_format_domain(network, dhcp->domain))
		dhcp->domain[0] = '\0';
}

void config_add_lease(struct config_build *b, const struct dip_info *info, uint16_t port)
{
	struct agent_config *c = b->config;
	struct agent_dhcp *dhcp = &c->dhcp[c->n_dips - 1];
	const struct network *network = network_at(b, port);
	*dhcp = (struct agent_dhcp){ .address = info->dip,
		                         .dns = { info->dns[0], info->dns[1] },
		                         .gateway = info->gateway,
		                         .subnet_bits = info->subnet_bits,
		                         .rank = info->rank };
	memcpy(dhcp->vm, info->vm, sizeof dhcp->vm);
	if (network != nullptr)
		put_member_lease(&b->store->settings, network, &info->dip, dhcp);
	uint16_t *first = &c->dhcp_of_port[port][!ip_addr_is_v4(&info->dip)];
	if (*first == 0 || info->rank < c->dhcp[*first - 1].rank)
		*first = (uint16_t)c->n_dips;
}

// ---- Floating IPs ----

// A NIC has one lease of each family. If several of its DIPs have such a VIP, the lowest VIP wins.
static void lease_floating(struct agent_config *c, const struct agent_whole *w)
{
	struct ip_addr vip;
	struct ip_addr dip;
	addr_handles_expand(c->handles, w->vip, vip.bytes);
	addr_handles_expand(c->handles, w->dip, dip.bytes);
	const uint16_t lease = c->dhcp_of_port[w->port][!ip_addr_is_v4(&vip)];
	if (lease == 0 || share_list_lookup(&c->shares.addresses, w->port, &dip) != nullptr)
		return; // the master of a shared address needs its own address for VRRP
	struct ip_addr *floating = &c->dhcp[lease - 1].floating;
	if (ip_addr_is_unspecified(floating) || ip_addr_compare(&vip, floating) < 0)
		*floating = vip;
}

void config_choose_floating_leases(struct config_build *b)
{
	struct agent_config *c = b->config;
	if (b->code != 0 || !c->may_lease_floating)
		return;
	for (uint32_t i = 0; i < c->n_dips; i++)
		c->dhcp[i].floating = (struct ip_addr){};
	for (const struct agent_whole *w = c->wholes.slots; w <= c->wholes.slots + c->wholes.mask; w++)
		if (!addr_ref_is_none(w->key) && w->by_dhcp && w->port != AGENT_NO_PORT)
			lease_floating(c, w);
}

// ---- The NICs of one VM ----

static void add_route(struct agent_dhcp *dhcp, struct ip_prefix prefix)
{
	if (dhcp->n_routes == GUEST_ROUTES_MAX || !ip_addr_is_same_family(&prefix.addr, &dhcp->address))
		return;
	memcpy(dhcp->routes[dhcp->n_routes].addr, prefix.addr.bytes, sizeof prefix.addr.bytes);
	dhcp->routes[dhcp->n_routes++].bits = prefix.bits;
}

// A router, or its standby, has a better route of its own.
static bool is_own_route(struct config_build *b, const struct network *network, const struct network_route *route,
                         uint16_t port)
{
	struct ip_addr via;
	if (!network_to_dip(network, &route->via, &via) ||
	    share_list_lookup(&b->config->shares.addresses, port, &via) != nullptr)
		return true;
	return agent_config_dip_is_local(b->store, b->host, &via) &&
	       agent_config_lookup_dip(b->config, config_handle(b, &via)) == port;
}

// The netmask gives a guest its own IPv4 subnet.
static void add_routes(struct config_build *b, struct agent_dhcp *dhcp, uint16_t port)
{
	const struct network *network = network_at(b, port);
	for (uint32_t i = 0; network != nullptr && i < network->n_subnets; i++)
		if (!ip_addr_is_v4(&dhcp->address) || !ip_prefix_contains(&network->subnets[i], &dhcp->address))
			add_route(dhcp, network->subnets[i]);
	for (uint32_t i = 0; network != nullptr && i < network->n_routes; i++)
		if (network->routes[i].destination.prefix.bits != 0 && !is_own_route(b, network, &network->routes[i], port))
			add_route(dhcp, network->routes[i].destination.prefix);
}

// Compares the owners as well as the names, because two tenants may have VMs with the same name.
static bool is_same_vm(struct config_build *b, uint16_t lease, uint16_t other)
{
	const struct agent_config *c = b->config;
	if (other == 0 || strcmp(c->dhcp[lease - 1].vm, c->dhcp[other - 1].vm) != 0)
		return false;
	return strcmp(store_owner(b->store, &c->dips[lease - 1].dip), store_owner(b->store, &c->dips[other - 1].dip)) == 0;
}

static void group_nic(struct config_build *b, uint16_t port, bool is_ip6)
{
	struct agent_config *c = b->config;
	const uint16_t lease = c->dhcp_of_port[port][is_ip6];
	for (uint16_t earlier = 0; lease != 0 && earlier < port; earlier++) {
		const uint16_t first = c->dhcp_of_port[earlier][is_ip6];
		if (is_same_vm(b, lease, first)) {
			c->dhcp[lease - 1].first_of_vm = c->dhcp[first - 1].first_of_vm = first;
			c->has_further_nics = true;
			return;
		}
	}
}

void config_group_nics(struct config_build *b)
{
	struct agent_config *c = b->config;
	for (uint16_t port = 0; c->n_networks > 0 && port < c->n_ports; port++) {
		group_nic(b, port, false);
		group_nic(b, port, true);
	}
	for (uint32_t i = 0; c->has_further_nics && i < c->n_dips; i++)
		if (c->dhcp[i].first_of_vm != 0)
			add_routes(b, &c->dhcp[i], c->dips[i].port);
}

// ---- The default route ----

enum route_need { NEEDS_NONE, NEEDS_TO_CALL, NEEDS_TO_ANSWER };

static bool has_default_route(struct config_build *b, const struct agent_dip *dip)
{
	const struct network *network = network_at(b, dip->port);
	for (const struct network_route *r = network->routes; r < network->routes + network->n_routes; r++)
		if (r->destination.prefix.bits == 0 && ip_addr_is_same_family(&r->via, &dip->dip))
			return !is_own_route(b, network, r, dip->port);
	return false;
}

static enum route_need rate_dip(struct config_build *b, const struct agent_dip *dip)
{
	const struct agent_config *c = b->config;
	if (c->network_of_port[dip->port] == nullptr || whole_map_lookup(&c->wholes, dip->ref) != nullptr)
		return NEEDS_TO_ANSWER;
	return agent_config_has_way_out(c, dip->ref) || has_default_route(b, dip) ? NEEDS_TO_CALL : NEEDS_NONE;
}

// Fills in an enum route_need for each port and family.
static void rate_nics(struct config_build *b, uint8_t needs[AGENT_PORTS_MAX][2])
{
	const struct agent_config *c = b->config;
	for (const struct agent_dip *dip = c->dips; dip < c->dips + c->n_dips; dip++) {
		const enum route_need need = dip->problem == DIP_OK ? rate_dip(b, dip) : NEEDS_NONE;
		if (need != NEEDS_NONE && need > needs[dip->port][addr_ref_is_ip6(dip->ref)])
			needs[dip->port][addr_ref_is_ip6(dip->ref)] = (uint8_t)need;
	}
	for (const struct agent_endpoint *e = c->by_vip.slots; e <= c->by_vip.slots + c->by_vip.mask; e++) {
		const uint16_t port = e->n_users != 0 ? agent_config_lookup_dip(c, e->dip) : AGENT_NO_PORT;
		if (port == AGENT_NO_PORT)
			continue;
		struct ip_addr vip;
		addr_handles_expand(c->handles, e->vip, vip.bytes);
		if (!agent_config_is_member(c, &vip))
			needs[port][addr_ref_is_ip6(e->dip)] = NEEDS_TO_ANSWER;
	}
}

void config_choose_default_nics(struct config_build *b)
{
	struct agent_config *c = b->config;
	if (b->code != 0 || !c->has_further_nics)
		return;
	uint8_t needs[AGENT_PORTS_MAX][2] = {};
	uint64_t best[AGENT_PORTS_MAX][2] = {}; // by the port of each VM's first NIC
	rate_nics(b, needs);
	for (int pass = 0; pass < 2; pass++) { // the second pass knows the best merit of each VM
		for (uint32_t i = 0; i < c->n_dips; i++) {
			struct agent_dhcp *dhcp = &c->dhcp[i];
			if (dhcp->first_of_vm == 0)
				continue;
			const uint16_t port = c->dips[i].port;
			const bool is_ip6 = !ip_addr_is_v4(&dhcp->address);
			const uint64_t merit = (uint64_t)needs[port][is_ip6] << 32 | ~dhcp->rank; // the older NIC wins a tie
			uint64_t *of_vm = &best[c->dips[dhcp->first_of_vm - 1].port][is_ip6];
			*of_vm = merit > *of_vm ? merit : *of_vm;
			dhcp->is_secondary = merit < *of_vm && c->network_of_port[port] != nullptr;
		}
	}
}
