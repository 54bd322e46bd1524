#include "common/io/node/uplink/tap_routes.h"

#include "common/io/netlink/kernel_claims.h"
#include "common/io/os/log.h"
#include "common/model/value_text.h"

enum { MUX_PROTOCOL = 205, AGENT_PROTOCOL = 206, MUX_TABLE = 999205, AGENT_TABLE = 999206 };

static struct netlink_policy policy_of(enum node_role role)
{
	if (role == ROLE_MUX)
		return (struct netlink_policy){ .table = MUX_TABLE, .protocol = MUX_PROTOCOL };
	return (struct netlink_policy){ .table = AGENT_TABLE, .protocol = AGENT_PROTOCOL };
}

static int add_copy(const struct tap_routes *t, struct netlink_route route, struct error *err)
{
	route.table = policy_of(t->role).table;
	return netlink_add_route(t->netlink, &route, err);
}

static void add_policy(const struct tap_routes *t, const struct netlink_route *route, const struct ip_addr *source)
{
	struct netlink_policy policy = policy_of(t->role);
	struct error err = {};
	bool is_added;
	policy.source = *source;
	policy.link_index = route->link_index;
	int code = add_copy(t, *route, &err);
	if (code == 0)
		code = netlink_ensure_policy(t->netlink, &policy, &is_added, &err);
	if (code == 0)
		kernel_claim_policy(&policy);
	else
		log_warn("no-routing-rule", "text=\"%s; a default route on another NIC would take the node's traffic\"",
		         err.text);
}

// Routes the packets of the probe address through the tap, on a host that has no other IPv4 address. Without a route to
// its IPv4 VMs, even a loose rp_filter would drop their answers.
static void add_probe_policy(const struct tap_routes *t, uint32_t tap)
{
	const struct addr_claim *claimed = kernel_claims_get()->addrs;
	const struct netlink_route route = { .dst.addr = ip_addr_from_v4(0),
		                                 .link_index = tap,
		                                 .protocol = NETLINK_PROTOCOL_STATIC };
	for (const struct addr_claim *a = claimed; a < claimed + CLAIMED_ADDRS_MAX; a++)
		if (a->link_index == tap && ip_addr_is_v4(&a->addr.addr))
			add_policy(t, &route, &a->addr.addr);
}

void tap_routes_init(struct tap_routes *t, struct netlink *nl, const struct node_config *node, enum node_role role)
{
	const struct netlink_route *claimed = kernel_claims_get()->routes;
	const uint32_t tap = if_nametoindex(node->tap);
	*t = (struct tap_routes){ .role = role };
	if (kernel_claims_lookup(tap) == nullptr)
		return;
	t->netlink = nl;
	tap_routes_remove(nl, role);
	for (const struct netlink_route *r = claimed; r < claimed + CLAIMED_ROUTES_MAX; r++) {
		if (r->link_index != tap || r->table != NETLINK_TABLE_MAIN || r->dst.bits != 0 || r->src.bits != 0)
			continue;
		const bool is_ip6 = !ip_addr_is_v4(&r->dst.addr);
		t->defaults[is_ip6] = *r;
		add_policy(t, r, &node_config_address(node, is_ip6)->addr);
	}
	if (node_config_address(node, false) == nullptr)
		add_probe_policy(t, tap);
}

void tap_routes_fini(struct tap_routes *t)
{
	if (t->netlink != nullptr)
		tap_routes_remove(t->netlink, t->role);
}

void tap_routes_use(struct tap_routes *t, bool is_ip6, const struct ip_addr *gateway)
{
	struct netlink_route route = t->defaults[is_ip6];
	if (route.link_index == 0 || ip_addr_equal(&route.gateway, gateway))
		return;
	route.gateway = *gateway;
	if (add_copy(t, route, nullptr) != 0)
		return;
	if (netlink_add_route(t->netlink, &route, nullptr) != 0)
		return;
	t->defaults[is_ip6] = route;
	log_info("default-route", "family=ipv%d gateway=%s", is_ip6 ? 6 : 4, IP_ADDR_TEXT(gateway));
}

void tap_routes_remove(struct netlink *nl, enum node_role role)
{
	netlink_remove_policies(nl, policy_of(role).protocol);
}
