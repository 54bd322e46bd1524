#include "manager/clients/cli/site/precheck.h"

#include <stdcountof.h>

#include "common/base/check.h"
#include "common/base/prose.h"
#include "common/base/scope.h"
#include "common/model/shared_names.h"
#include "manager/clients/cli/site/choice.h"

struct precheck {
	const struct site_facts *facts;
	const struct site *site;
	unsigned roles;
	struct precheck_warnings *warnings;
};

__attribute__((format(printf, 2, 3))) static void add_warning(const struct precheck *c, const char *format, ...)
{
	va_list args;
	CHECK(c->warnings->n < PRECHECK_WARNINGS_MAX);
	va_start(args, format);
	prose_vformat(c->warnings->items[c->warnings->n++], ERROR_TEXT_BYTES, format, args);
	va_end(args);
}

// Only a mux and an agent put filters on the interface.
static bool shares_interface(const struct precheck *c)
{
	return join_roles_have(c->roles, JOIN_MUX) || join_roles_have(c->roles, JOIN_AGENT);
}

// Returns the machine's address of this family, or NULL if the site has none, or if the machine has lost its second
// address.
static const struct machine_address *own_address(const struct precheck *c, bool is_ip6)
{
	return choice_find_address(&c->facts->network, c->site->interface, &c->site->addresses[is_ip6].prefix.addr);
}

// ---- the interface ----

static int check_ethernet(const struct precheck *c, struct error *err)
{
	if (!shares_interface(c) || own_address(c, !c->site->addresses[0].is_set)->is_ethernet)
		return 0;
	return error_set(err, ERR_INVALID,
	                 "%s is not an Ethernet interface, which muxes and agents need; give another --interface",
	                 c->site->interface);
}

static int check_port(const struct precheck *c, struct error *err)
{
	if (!shares_interface(c) || !own_address(c, !c->site->addresses[0].is_set)->is_port)
		return 0;
	return error_set(
		err, ERR_INVALID,
		"%s belongs to a bridge, a bond or a VRF, so muxes and agents cannot share it; move its address to "
		"the bridge or the bond, or give another --interface",
		c->site->interface);
}

// Programs on tcx need no check, because the filters attach before them.
static int check_hooks(const struct precheck *c, struct error *err)
{
	const struct hooks *hooks = &own_address(c, !c->site->addresses[0].is_set)->hooks;
	const char *interface = c->site->interface;
	bool has_earlier = false;
	if (!shares_interface(c))
		return 0;
	if (hooks->has_ingress_qdisc)
		return error_set(err, ERR_CONFLICT,
		                 "%s has the qdisc `ingress`, which takes no egress filter: replace it with `clsact`",
		                 interface);
	for (int i = 0; i < 4; i++) {
		const bool is_egress = i / 2 != 0;
		const bool is_mux = i % 2 != 0;
		if (!join_roles_have(c->roles, is_mux ? JOIN_MUX : JOIN_AGENT))
			continue;
		if (hooks->slots[is_egress][is_mux].is_taken)
			return error_set(err, ERR_CONFLICT, "a tc filter of %s has priority %u: give it a number above %u",
			                 interface, SHARED_PRIORITY(is_mux, is_egress), SHARED_FIRST_PRIORITY + 1);
		has_earlier |= hooks->slots[is_egress][is_mux].has_earlier;
	}
	if (has_earlier || hooks->has_xdp)
		add_warning(
			c, "%s of %s runs before Ananta's filters, and must pass their packets on: docs/guides/other-software.md",
			hooks->has_xdp ? "an XDP program" : "a tc filter", interface);
	if (hooks->has_lro)
		add_warning(c, "Ananta turns large receive offload off on %s, which makes some NICs reset their link once",
		            interface);
	return 0;
}

// ---- addresses and routes ----

static int check_leases(const struct precheck *c, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct machine_address *a = own_address(c, is_ip6);
		const char *source = is_ip6 ? "DHCP or a router advertisement" : "DHCP";
		const bool is_second = is_ip6 && c->site->addresses[0].is_set;
		ip_addr_format(&c->site->addresses[is_ip6].prefix.addr, text);
		if (a == nullptr && c->site->addresses[is_ip6].is_set)
			add_warning(
				c, "%s no longer has the address %s, so this machine cannot serve IPv6 VIPs: docs/guides/interfaces.md",
				c->site->interface, text);
		else if (a != nullptr && a->is_leased && is_second)
			add_warning(c,
			            "%s comes from %s. IPv4 VIPs do not need it, but make it static before you create an IPv6 VIP",
			            text, source);
		else if (a != nullptr && a->is_leased)
			add_warning(c, "%s comes from %s, and must not change: reserve it, or make it static", text, source);
	}
	return 0;
}

static bool is_ethernet(const struct machine_network *n, const char *interface)
{
	for (uint32_t i = 0; i < n->n_addresses; i++)
		if (strcmp(n->addresses[i].interface, interface) == 0)
			return n->addresses[i].is_ethernet;
	return false;
}

// Only warns of unsuitable default routes, because the site may have no clients beyond its own subnet.
static int check_default_routes(const struct precheck *c, struct error *err)
{
	const struct machine_network *n = &c->facts->network;
	for (int is_ip6 = 0; join_roles_have(c->roles, JOIN_AGENT) && is_ip6 < 2; is_ip6++) {
		const char *interface = n->routes[is_ip6].interface;
		const bool is_second = is_ip6 && c->site->addresses[0].is_set;
		const int version = is_ip6 ? 6 : 4;
		if (own_address(c, is_ip6) == nullptr || strcmp(interface, c->site->interface) == 0)
			continue;
		if (interface[0] == '\0' && !is_second)
			add_warning(
				c, "this machine has no default route for IPv%d, so its services cannot answer clients behind a router",
				version);
		else if (interface[0] != '\0' && !is_ethernet(n, interface))
			add_warning(
				c,
				"the default route of IPv%d uses %s, which is not an Ethernet interface, so this machine's services "
				"cannot answer a VIP's clients by that route: docs/guides/interfaces.md",
				version, interface);
		else if (interface[0] != '\0')
			add_warning(
				c,
				"the default route of IPv%d uses %s. Unless %s has a route to a VIP's client, too, the replies leave "
				"by %s, and the router there must accept the VIP as their source: docs/guides/interfaces.md",
				version, interface, c->site->interface, interface);
	}
	return 0;
}

// ---- the firewall ----

static int check_firewall(const struct precheck *c, struct error *err)
{
	const char *firewall = c->facts->firewall;
	if (firewall == nullptr)
		return 0;
	if (join_roles_have(c->roles, JOIN_MANAGER))
		add_warning(c,
		            "%s drops incoming connections by default: open TCP %d and %d for the other machines, as "
		            "docs/guides/installing.md shows",
		            firewall, SITE_API_PORT, SITE_RAFT_PORT);
	if (join_roles_have(c->roles, JOIN_GATEWAY))
		add_warning(c, "%s also hides the console: open TCP %u for your browser", firewall, c->site->gateway_port);
	if (join_roles_have(c->roles, JOIN_AGENT))
		add_warning(c, "%s also filters the connections of VIPs: open your servers' ports on all interfaces", firewall);
	return 0;
}

int precheck_network(const struct site_facts *f, const struct site *s, unsigned roles,
                     struct precheck_warnings *warnings, struct error *err)
{
	static int (*const checks[])(const struct precheck *c, struct error *err) = {
		check_ethernet, check_port, check_hooks, check_leases, check_default_routes, check_firewall,
	};
	const struct precheck c = { .facts = f, .site = s, .roles = roles, .warnings = warnings };
	for (size_t i = 0; i < countof(checks); i++)
		TRY(checks[i](&c, err));
	return 0;
}
