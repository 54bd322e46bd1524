// vtysh applies the text line by line, so filters come first and peers last.
#include "manager/clients/cli/routers/frr_text.h"

#include "common/model/value_text.h"

struct frr_family {
	int version;
	unsigned bits;
	const char *keyword;
	const char *default_route;
};

static const struct frr_family families[] = { { 4, 32, "ip", "0.0.0.0/0" }, { 6, 128, "ipv6", "::/0" } };

// The number of each list's entry in its route map. It never changes, so that a running router can load a new text.
static const unsigned entry_numbers[ROUTER_LISTS] = {
	[ROUTER_NETWORKS] = 5, [ROUTER_VIPS] = 10, [ROUTER_NODE_ADDRESSES] = 20, [ROUTER_VMS] = 30, [ROUTER_SUBNETS] = 10,
};

static void write_prefix_list(const struct router *r, enum router_list list, const struct frr_family *f, FILE *out)
{
	for (uint32_t i = 0; i < r->lists[list].n; i++) {
		const struct ip_prefix *prefix = &r->lists[list].items[i];
		if (ip_addr_is_v4(&prefix->addr) != (f->version == 4))
			continue;
		fprintf(out, "%s prefix-list %s seq %u permit %s", f->keyword, router_list_names[list], 5 * (i + 1),
		        IP_PREFIX_TEXT(prefix));
		if (list != ROUTER_NETWORKS && prefix->bits < f->bits)
			fprintf(out, " le %u", f->bits);
		fputs("\n", out);
	}
}

// The route map permits the lists from `first` to `last`.
static void write_route_map(const struct router *r, const char *name, enum router_list first, enum router_list last,
                            const struct frr_family *f, FILE *out)
{
	for (enum router_list list = first; list <= last; list++) {
		if (!router_has_family(r, list, f->version == 4))
			continue;
		write_prefix_list(r, list, f, out);
		fprintf(out, "route-map %s%d permit %u\n", name, f->version, entry_numbers[list]);
		fprintf(out, " match %s address prefix-list %s\n", f->keyword, router_list_names[list]);
		if (list == ROUTER_VMS && r->mux_as != 0)
			fputs(" match as-path hosts\n", out);
		fputs("exit\n", out);
	}
	fprintf(out, "route-map %s%d deny 100\nexit\n", name, f->version);
}

// Writes the route map that gives the muxes' routes a link bandwidth in proportion to their number of paths. By
// default, FRR weights ECMP by that bandwidth, and passes its sum on to the next tier.
static void write_weights(const struct router *r, const struct frr_family *f, FILE *out)
{
	for (enum router_list list = ROUTER_NETWORKS; list <= ROUTER_VIPS; list++) {
		if (!router_has_family(r, list, f->version == 4))
			continue;
		fprintf(out, "route-map weights%d permit %u\n", f->version, entry_numbers[list]);
		fprintf(out, " match %s address prefix-list %s\n", f->keyword, router_list_names[list]);
		fputs(" set extcommunity bandwidth num-multipaths\nexit\n", out);
	}
	fprintf(out, "route-map weights%d permit 100\nexit\n", f->version);
}

static void write_filters(const struct router *r, const struct frr_family *f, FILE *out)
{
	if (router_has_group(r, ROUTER_NODES)) {
		fprintf(out, "%s prefix-list only_default seq 5 permit %s\n", f->keyword, f->default_route);
		write_route_map(r, "from_nodes", ROUTER_NETWORKS, ROUTER_VMS, f, out);
	}
	if (router_has_group(r, ROUTER_UPSTREAM) || router_has_group(r, ROUTER_DOWNSTREAM))
		fprintf(out, "%s prefix-list no_default seq 5 permit %s ge 1\n", f->keyword, f->default_route);
	if (router_has_family(r, ROUTER_SUBNETS, f->version == 4))
		write_route_map(r, "subnets", ROUTER_SUBNETS, ROUTER_SUBNETS, f, out);
	if (r->has_weights)
		write_weights(r, f, out);
}

static void write_peer_group(const struct router *r, enum router_group group, FILE *out)
{
	const char *name = router_group_names[group];
	fprintf(out, " neighbor %s peer-group\n", name);
	fprintf(out, " neighbor %s remote-as external\n", name);
	fprintf(out, " neighbor %s ttl-security hops 1\n", name);
	fprintf(out, " neighbor %s timers connect 1\n", name);
	if (r->password[0] != '\0')
		fprintf(out, " neighbor %s password %s\n", name, r->password);
	if (r->bfd_ms > 0)
		fprintf(out, " neighbor %s bfd\n neighbor %s bfd profile ananta\n", name, name);
}

static void write_address_family(const struct router *r, const struct frr_family *f, FILE *out)
{
	fprintf(out, " address-family ipv%d unicast\n", f->version);
	if (router_has_family(r, ROUTER_SUBNETS, f->version == 4))
		fprintf(out, "  redistribute connected route-map subnets%d\n", f->version);
	for (enum router_group group = 0; group < ROUTER_GROUPS; group++) {
		if (!router_has_group(r, group))
			continue;
		fprintf(out, "  neighbor %s activate\n", router_group_names[group]);
		// A drain lowers the preference of all routes. If FRR had to ask its peers for them again, a leaf could prefer
		// a spine's route to a node's for a moment, while that spine still sends to the leaf.
		fprintf(out, "  neighbor %s soft-reconfiguration inbound\n", router_group_names[group]);
		if (!router_has_group(r, ROUTER_UPSTREAM))
			fprintf(out, "  neighbor %s default-originate\n", router_group_names[group]);
	}
	if (router_has_group(r, ROUTER_NODES)) {
		fprintf(out, "  neighbor nodes route-map from_nodes%d in\n", f->version);
		fputs("  neighbor nodes prefix-list only_default out\n", out);
	}
	if (router_has_group(r, ROUTER_UPSTREAM))
		fputs("  neighbor upstream prefix-list no_default out\n", out);
	if (r->has_weights)
		fprintf(out, "  neighbor upstream route-map weights%d out\n", f->version);
	if (router_has_group(r, ROUTER_DOWNSTREAM))
		fputs("  neighbor downstream prefix-list no_default in\n", out);
	fputs(" exit-address-family\n", out);
}

static void write_peer(const struct router_peer *peer, const char *group, FILE *out)
{
	switch (peer->kind) {
	case ROUTER_PEER_ADDRESS: fprintf(out, " neighbor %s peer-group %s\n", peer->text, group); break;
	case ROUTER_PEER_RANGE: fprintf(out, " bgp listen range %s peer-group %s\n", peer->text, group); break;
	case ROUTER_PEER_INTERFACE: fprintf(out, " neighbor %s interface peer-group %s\n", peer->text, group); break;
	}
}

static void write_bgp(const struct router *r, FILE *out)
{
	fprintf(out,
	        "! By default, FRR uses all equal paths, honours GRACEFUL_SHUTDOWN and helps a peer's graceful restart.\n"
	        "router bgp %u\n"
	        " bgp router-id %s\n"
	        " bgp log-neighbor-changes\n"
	        " no bgp ebgp-requires-policy\n"
	        " bgp bestpath as-path multipath-relax\n"
	        " bgp listen limit 5000\n"
	        " timers bgp %u %u\n",
	        r->as, IP_ADDR_TEXT(&r->id), r->hold_s / 3, r->hold_s);
	for (enum router_group group = 0; group < ROUTER_GROUPS; group++)
		if (router_has_group(r, group))
			write_peer_group(r, group, out);
	write_address_family(r, &families[0], out);
	write_address_family(r, &families[1], out);
	for (enum router_group group = 0; group < ROUTER_GROUPS; group++)
		for (uint32_t i = 0; i < r->groups[group].n; i++)
			write_peer(&r->groups[group].items[i], router_group_names[group], out);
	fputs("exit\n", out);
}

void router_write_frr(const struct router *r, FILE *out)
{
	fputs("! Printed by `anantactl router config`. Set bgpd=yes and bfdd=yes in /etc/frr/daemons.\n"
	      "! On Linux, enable forwarding and set fib_multipath_hash_policy=1 for both families.\n",
	      out);
	router_write_advice(r, '!', out);
	fputs("! With the kernel's next-hop groups, FRR 8.4 leaves a link out of ECMP after its carrier has returned.\n"
	      "no zebra nexthop kernel enable\n",
	      out);
	if (r->bfd_ms > 0)
		fprintf(out,
		        "bfd\n"
		        " profile ananta\n"
		        "  detect-multiplier %u\n"
		        "  receive-interval %u\n"
		        "  transmit-interval %u\n"
		        " exit\n"
		        "exit\n",
		        r->bfd_multiplier, r->bfd_ms, r->bfd_ms);
	fputs("bgp route-map delay-timer 1\n", out); // by default, a new route map refuses all routes for 5 s
	if (r->mux_as != 0) {
		fprintf(out, "bgp as-path access-list hosts seq 5 deny ^%u_\n", r->mux_as);
		fputs("bgp as-path access-list hosts seq 10 permit .*\n", out);
	}
	write_filters(r, &families[0], out);
	write_filters(r, &families[1], out);
	write_bgp(r, out);
}
