#include "manager/clients/cli/site/fabric_precheck.h"

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/site/choice.h"
#include "manager/clients/cli/site/pci_uplink.h"

enum { MUX = 1 << JOIN_MUX, AGENT = 1 << JOIN_AGENT, MTU_WITH_TUNNEL = 1540 };

static int check_roles(const struct fabric *wanted, const struct site_facts *f, const struct site *s, struct error *err)
{
	const enum join_role role = fabric_role(s->roles);
	if (site_is_dedicated(s) && s->roles != MUX && s->roles != AGENT)
		return error_set(err, ERR_INVALID, "--roles: a machine with --uplink has one role, either mux or agent");
	if (site_is_dedicated(s) && wanted->n_uplinks == 0 && !f->roles[role].has_config)
		return error_set(err, ERR_INVALID, "%s is missing, so give --uplink and the other options again",
		                 site_roles[role].config);
	if (wanted->n_prefixes > 0 && (s->roles & AGENT) == 0)
		return error_set(err, ERR_INVALID, "--prefixes: only a host has VMs; add agent to --roles");
	if (wanted->uses_xdp && role != JOIN_MUX)
		return error_set(err, ERR_INVALID, "--xdp: needs the role mux");
	if (wanted->uses_xdp && site_is_dedicated(s) && wanted->n_uplinks == 0)
		return error_set(err, ERR_INVALID, "--xdp: give --uplink and the other options again");
	const bool is_new_agent = !f->roles[JOIN_AGENT].has_config;
	if (wanted->n_prefixes > 0 && is_new_agent && s->bird_roles == MUX && wanted->as == 0)
		return error_set(err, ERR_INVALID,
		                 "--prefixes: this machine's mux must announce them, so give --as and its other options again");
	if (!fabric_has_bgp(wanted))
		return 0;
	if ((s->roles & (MUX | AGENT)) == 0)
		return error_set(err, ERR_INVALID, "--roles: only a mux or an agent announces routes");
	if (role == JOIN_MUX && (s->bird_roles & AGENT) != 0)
		return error_set(err, ERR_CONFLICT,
		                 "--roles: this machine's agent has BIRD, which a mux needs for itself. Run `anantactl reset`, "
		                 "and join with both roles");
	if (role == JOIN_MUX && wanted->n_prefixes > 0 && !is_new_agent && s->bird_roles != f->site.bird_roles)
		return error_set(err, ERR_CONFLICT,
		                 "--prefixes: this machine's agent was set up without BGP; run `anantactl reset` first");
	if (f->fabric.changes_daemon)
		return error_set(err, ERR_CONFLICT,
		                 "%s names another routing daemon; to change it, run `anantactl reset` first",
		                 site_roles[role].config);
	return 0;
}

// Returns an address of the interface that the machine may need, or NULL. Router advertisements give any idle NIC an
// IPv6 address, which matters only if the machine has no other way in.
static const struct machine_address *find_needed_address(const struct machine_network *n, const char *interface)
{
	const struct machine_address *advertised = nullptr;
	bool has_other_nic = false;
	for (const struct machine_address *a = n->addresses; a < n->addresses + n->n_addresses; a++) {
		if (strcmp(a->interface, interface) != 0)
			has_other_nic = true;
		else if (ip_addr_is_v4(&a->prefix.addr) || !a->is_leased)
			return a;
		else
			advertised = a;
	}
	return has_other_nic ? nullptr : advertised;
}

static int check_nic(const char *name, const struct machine_link *link, const struct site_facts *f, struct error *err)
{
	const struct machine_address *a = choice_find_address(&f->network, name, &f->fabric.login);
	if (a == nullptr)
		a = find_needed_address(&f->network, name);
	if (!link->is_ethernet)
		return error_set(err, ERR_INVALID, "--uplink: this machine has no Ethernet interface %s", name);
	if (a != nullptr)
		return error_set(err, ERR_CONFLICT,
		                 "--uplink: %s has the address %s, and Ananta would cut off any login there. Name a NIC "
		                 "without an address, or share this one with --interface",
		                 name, IP_ADDR_TEXT(&a->prefix.addr));
	if (link->upper[0] != '\0')
		return error_set(err, ERR_CONFLICT, "--uplink: %s carries the interface %s, which Ananta would cut off", name,
		                 link->upper);
	return 0;
}

static int check_uplinks(const struct fabric *wanted, const struct site_facts *f, struct site_plan *p,
                         struct error *err)
{
	const unsigned mtu = wanted->mtu != 0 ? (unsigned)wanted->mtu : FABRIC_MTU_DEFAULT;
	const bool is_ours = f->roles[fabric_role(p->site.roles)].has_config;
	for (uint32_t i = 0; i < wanted->n_uplinks; i++) {
		const struct machine_link *link = &f->fabric.links[i];
		const char *interface = site_is_pci(wanted->uplinks[i]) ? f->fabric.pci.interfaces[i] : wanted->uplinks[i];
		if (!is_ours && interface[0] != '\0')
			TRY(check_nic(interface, link, f, err));
		if (link->mtu_max != 0 && link->mtu_max < mtu)
			return error_set(err, ERR_INVALID, "--mtu: %s takes at most %u bytes, not %u; give the MTU of your network",
			                 wanted->uplinks[i], link->mtu_max, mtu);
	}
	for (int i = 0; wanted->n_uplinks > 0 && !is_ours && i < 2; i++) {
		const struct machine_address *a = choice_find_address(&f->network, nullptr, &wanted->addresses[i].prefix.addr);
		if (a != nullptr)
			return error_set(err, ERR_CONFLICT, "--address: %s has it already; the uplink needs an address of its own",
			                 a->interface);
	}
	if (mtu < MTU_WITH_TUNNEL)
		site_plan_warn(p, "below an MTU of %d, full-size packets may not fit into the tunnel: docs/guides/routers.md",
		               MTU_WITH_TUNNEL);
	return 0;
}

static int check_bird(const struct site_facts *f, struct error *err)
{
	static const char advice[] = "Ananta leaves it alone. With --own-daemon, it can announce Ananta's routes too";
	const struct bird_facts *bird = &f->fabric.bird;
	if (!bird->is_ours && bird->used_file != nullptr)
		return error_set(err, ERR_CONFLICT, "BIRD is configured in %s, and %s", bird->used_file, advice);
	if (!bird->is_ours && bird->is_port_taken)
		return error_set(err, ERR_CONFLICT, "a routing daemon uses the port of BGP or BFD, and %s", advice);
	if (!bird->is_installed)
		return error_set(err, ERR_NOT_FOUND, "BGP needs BIRD 2 and its unit; install the package bird2");
	return 0;
}

static bool has_prefix_of_family(const struct site *s, bool is_v4)
{
	for (uint32_t i = 0; i < s->n_prefixes; i++)
		if (ip_addr_is_v4(&s->prefixes[i].addr) == is_v4)
			return true;
	return false;
}

// Locators come from a host's prefixes, and routers that are set up for locators accept no routes of single members.
static void warn_of_missing_prefixes(const struct fabric *wanted, struct site_plan *p)
{
	const struct site *s = &p->site;
	const bool announces_vms = fabric_role(s->roles) == JOIN_AGENT || s->n_prefixes > 0;
	if (!fabric_has_bgp(wanted) || !announces_vms || (s->pending & AGENT) == 0)
		return;
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
		if (s->addresses[is_ip6].is_set && !has_prefix_of_family(s, !is_ip6))
			site_plan_warn(p,
			               "without IPv%d --prefixes, members of private networks get no such locators here, so the "
			               "routers must accept a route for each: docs/guides/routers.md",
			               is_ip6 ? 6 : 4);
}

int fabric_precheck(const struct site_request *r, const struct site_facts *f, struct site_plan *p, struct error *err)
{
	TRY(check_roles(&r->fabric, f, &p->site, err));
	TRY(pci_uplink_precheck(&r->fabric, f, p, err));
	TRY(check_uplinks(&r->fabric, f, p, err));
	if (p->site.bird_roles != 0)
		TRY(check_bird(f, err));
	if (f->fabric.refusal.code != 0)
		return error_copy(err, &f->fabric.refusal);
	if (p->site.bird_roles != 0 && f->firewall != nullptr)
		site_plan_warn(p, "%s drops incoming packets by default: open TCP 179 and UDP 3784 for the routers",
		               f->firewall);
	warn_of_missing_prefixes(&r->fabric, p);
	return 0;
}
