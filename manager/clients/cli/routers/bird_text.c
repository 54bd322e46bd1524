#include "manager/clients/cli/routers/bird_text.h"

#include "common/model/value_text.h"

#define GRACEFUL_SHUTDOWN "  if (65535, 0) ~ bgp_community then bgp_local_pref = 0; # GRACEFUL_SHUTDOWN\n"

static const char *const exports[ROUTER_GROUPS] = {
	[ROUTER_NODES] = "where net.len = 0",
	[ROUTER_UPSTREAM] = "where net.len > 0",
	[ROUTER_DOWNSTREAM] = "all",
};

// A set holds only one family.
static void write_accept(const struct router *r, enum router_list list, bool is_v4, FILE *out)
{
	const char *separator = "";
	if (!router_has_family(r, list, is_v4))
		return;
	fprintf(out, "  if net.type = NET_IP%d && net ~ [", is_v4 ? 4 : 6);
	for (uint32_t i = 0; i < r->lists[list].n; i++) {
		const struct ip_prefix *prefix = &r->lists[list].items[i];
		if (ip_addr_is_v4(&prefix->addr) != is_v4)
			continue;
		fprintf(out, "%s%s%s", separator, IP_PREFIX_TEXT(prefix), list == ROUTER_NETWORKS ? "" : "+");
		separator = ", ";
	}
	fprintf(out, "] then accept; # %s\n", router_list_names[list]);
}

static void write_accepts(const struct router *r, enum router_list list, FILE *out)
{
	write_accept(r, list, true, out);
	write_accept(r, list, false, out);
}

static void write_import_filter(const struct router *r, enum router_group group, FILE *out)
{
	fprintf(out, "filter from_%s {\n" GRACEFUL_SHUTDOWN, router_group_names[group]);
	if (group == ROUTER_DOWNSTREAM)
		fputs("  if net.len = 0 then reject;\n", out);
	if (group != ROUTER_NODES) {
		fputs("  accept;\n}\n", out);
		return;
	}
	write_accepts(r, ROUTER_NETWORKS, out);
	write_accepts(r, ROUTER_VIPS, out);
	write_accepts(r, ROUTER_NODE_ADDRESSES, out);
	if (r->mux_as != 0)
		fprintf(out, "  if bgp_path.first = %u then reject; # a mux has no VMs\n", r->mux_as);
	write_accepts(r, ROUTER_VMS, out);
	fputs("  reject;\n}\n", out);
}

static void write_template(const struct router *r, enum router_group group, FILE *out)
{
	const char *name = router_group_names[group];
	fprintf(out, "template bgp %s {\n", name);
	fprintf(out, "  local as %u; direct; ttl security on; bfd %s;\n", r->as, r->bfd_ms > 0 ? "on" : "off");
	fprintf(out, "  hold time %u; connect delay time 1; connect retry time 1; error wait time 1, 2;\n", r->hold_s);
	if (r->password[0] != '\0')
		fprintf(out, "  password \"%s\";\n", r->password);
	for (int version = 4; version <= 6; version += 2)
		fprintf(out, "  ipv%d { import filter from_%s; export %s; };\n", version, name, exports[group]);
	fputs("}\n", out);
}

static void write_peer(const struct router_peer *peer, const char *group, uint32_t number, FILE *out)
{
	fprintf(out, "protocol bgp %s%u from %s { ", group, number, group);
	switch (peer->kind) {
	case ROUTER_PEER_ADDRESS: fprintf(out, "neighbor %s external; }\n", peer->text); break;
	case ROUTER_PEER_RANGE:
		fprintf(out, "neighbor range %s external; dynamic name \"%s%u_\"; }\n", peer->text, group, number);
		break;
	case ROUTER_PEER_INTERFACE: // the peer learns our address from the advertisements, and opens the session
		fprintf(out, "neighbor range fe80::/64 external; dynamic name \"%s%u_\";\n", group, number);
		fprintf(out, "  interface \"%s\"; ipv4 { extended next hop on; }; }\n", peer->text);
		fprintf(out, "protocol radv { interface \"%s\" { max ra interval 10; default lifetime 0; }; }\n", peer->text);
		break;
	}
}

static void write_own_routes(const struct router *r, FILE *out)
{
	if (!router_has_group(r, ROUTER_UPSTREAM))
		fputs("# These default routes go to the peers, and not into the kernel.\n"
		      "protocol static { ipv4; route 0.0.0.0/0 unreachable; }\n"
		      "protocol static { ipv6; route ::/0 unreachable; }\n",
		      out);
	if (r->lists[ROUTER_SUBNETS].n == 0)
		return;
	fputs("filter subnets {\n", out);
	write_accepts(r, ROUTER_SUBNETS, out);
	fputs("  reject;\n}\n"
	      "protocol direct { check link; ipv4 { import filter subnets; }; ipv6 { import filter subnets; }; }\n",
	      out);
}

void router_write_bird(const struct router *r, FILE *out)
{
	fputs("# Printed by `anantactl router config`.\n"
	      "# On Linux, enable forwarding and set fib_multipath_hash_policy=1 for both families.\n",
	      out);
	router_write_advice(r, '#', out);
	fprintf(out,
	        "log stderr all;\n"
	        "router id %s;\n"
	        "debug protocols { states };\n"
	        "protocol device { }\n",
	        IP_ADDR_TEXT(&r->id));
	if (r->bfd_ms > 0)
		fprintf(out, "protocol bfd { interface \"*\" { interval %u ms; multiplier %u; }; }\n", r->bfd_ms,
		        r->bfd_multiplier);
	for (int version = 4; version <= 6; version += 2)
		fprintf(out, "protocol kernel { merge paths on limit 64; ipv%d { export where source = RTS_BGP; }; }\n",
		        version);
	write_own_routes(r, out);
	for (enum router_group group = 0; group < ROUTER_GROUPS; group++) {
		if (!router_has_group(r, group))
			continue;
		write_import_filter(r, group, out);
		write_template(r, group, out);
		for (uint32_t i = 0; i < r->groups[group].n; i++)
			write_peer(&r->groups[group].items[i], router_group_names[group], i + 1, out);
	}
}
