// tests/lab/test_routers.py and test_leaf_spine.py run the texts in FRR and BIRD.
#include "common/base/text.h"
#include "manager/clients/cli/routers/bird_text.h"
#include "manager/clients/cli/routers/frr_text.h"
#include "tests/support/suite.h"

static struct router router;
static struct error err;

static void make_lone_router(void)
{
	router = (struct router){ .as = 65000, .bfd_ms = 100, .bfd_multiplier = 3, .hold_s = 9 };
	ck_assert_int_eq(ip_addr_parse("10.0.0.1", &router.id, &err), 0);
	ck_assert_int_eq(router_add_peers(&router, ROUTER_NODES, "10.0.0.0/24", &err), 0);
	ck_assert_int_eq(router_add_prefixes(&router, ROUTER_VIPS, "203.0.113.0/24", &err), 0);
}

static bool text_has(void (*write_text)(const struct router *, FILE *), const char *part)
{
	char *text;
	size_t length;
	FILE *out = open_memstream(&text, &length);
	ck_assert_msg(router_check(&router, &err) == 0, "%s", err.text);
	write_text(&router, out);
	ck_assert_int_eq(fclose(out), 0);
	const bool is_found = strstr(text, part) != NULL;
	free(text);
	return is_found;
}

static void assert_refused(int rc, const char *words)
{
	ck_assert_msg(rc == ERR_INVALID && strstr(err.text, words) != NULL, "%d, \"%s\" lacks %s", rc, err.text, words);
}

START_TEST(a_peer_is_a_range_an_address_or_an_interface)
{
	make_lone_router();
	ck_assert_int_eq(router_add_peers(&router, ROUTER_NODES, "10.0.0.0, FD00::1, swp1.100", &err), 0);
	ck_assert(text_has(router_write_frr, " bgp listen range 10.0.0.0/24 peer-group nodes\n"
	                                     " neighbor 10.0.0.0 peer-group nodes\n"
	                                     " neighbor fd00::1 peer-group nodes\n"
	                                     " neighbor swp1.100 interface peer-group nodes\n"));
	ck_assert(text_has(router_write_bird, "neighbor range 10.0.0.0/24 external;"));
	ck_assert(text_has(router_write_bird, "neighbor fd00::1 external;"));
	ck_assert(text_has(router_write_bird, "protocol radv { interface \"swp1.100\""));
}
END_TEST

START_TEST(only_a_router_without_upstream_routers_originates_a_default_route)
{
	make_lone_router();
	ck_assert(text_has(router_write_frr, "default-originate"));
	ck_assert(text_has(router_write_bird, "route ::/0"));
	ck_assert_int_eq(router_add_peers(&router, ROUTER_UPSTREAM, "10.9.1.0", &err), 0);
	ck_assert(!text_has(router_write_frr, "default-originate"));
	ck_assert(!text_has(router_write_bird, "route ::/0"));
}
END_TEST

START_TEST(frr_keeps_the_routes_of_all_peers_so_that_a_drain_lowers_them_at_once)
{
	make_lone_router();
	ck_assert_int_eq(router_add_peers(&router, ROUTER_UPSTREAM, "10.9.1.0", &err), 0);
	ck_assert(text_has(router_write_frr, "  neighbor nodes soft-reconfiguration inbound\n"));
	ck_assert(text_has(router_write_frr, "  neighbor upstream soft-reconfiguration inbound\n"));
}
END_TEST

START_TEST(a_family_without_prefixes_accepts_no_route)
{
	make_lone_router();
	ck_assert(text_has(router_write_frr, "route-map from_nodes6 deny"));
	ck_assert(!text_has(router_write_frr, "route-map from_nodes6 permit"));
	ck_assert(!text_has(router_write_bird, "NET_IP6"));
	ck_assert_int_eq(router_add_prefixes(&router, ROUTER_VMS, "2001:db8::1", &err), 0);
	ck_assert(text_has(router_write_frr, "ipv6 prefix-list vms seq 5 permit 2001:db8::1/128\n"));
}
END_TEST

START_TEST(a_network_prefix_is_accepted_as_it_is_and_also_from_muxes)
{
	make_lone_router();
	router.mux_as = 65001;
	ck_assert_int_eq(router_add_prefixes(&router, ROUTER_NETWORKS, "198.18.0.0/15,fd00:a::/40", &err), 0);
	ck_assert(text_has(router_write_frr, "ipv6 prefix-list networks seq 10 permit fd00:a::/40\n"));
	ck_assert(
		text_has(router_write_frr, "route-map from_nodes4 permit 5\n match ip address prefix-list networks\nexit"));
	ck_assert(text_has(router_write_bird, "net ~ [198.18.0.0/15] then accept;"));
}
END_TEST

START_TEST(only_a_leaf_with_frr_weights_the_routes_of_muxes)
{
	make_lone_router();
	ck_assert_int_eq(router_add_prefixes(&router, ROUTER_NETWORKS, "198.18.0.0/15", &err), 0);
	ck_assert_int_eq(router_add_prefixes(&router, ROUTER_VMS, "10.1.0.0/16", &err), 0);
	ck_assert(!text_has(router_write_frr, "bandwidth"));
	router.has_weights = true;
	assert_refused(router_check(&router, &err), "only a leaf");
	ck_assert_int_eq(router_add_peers(&router, ROUTER_UPSTREAM, "10.9.1.0", &err), 0);
	ck_assert(text_has(router_write_frr, "prefix-list vips\n set extcommunity bandwidth num-multipaths\n"));
	ck_assert(text_has(router_write_frr, "prefix-list networks\n set extcommunity bandwidth num-multipaths\n"));
	ck_assert(!text_has(router_write_frr, "prefix-list vms\n set"));
	ck_assert(text_has(router_write_frr, "route-map weights6 permit 100\nexit\n"));
	router.software = ROUTER_BIRD;
	assert_refused(router_check(&router, &err), "--weights: BIRD");
}
END_TEST

START_TEST(the_text_says_what_private_networks_still_need)
{
	make_lone_router();
	ck_assert(text_has(router_write_frr, "\n! If the site has private networks, add --network-prefixes"));
	ck_assert(text_has(router_write_bird, "\n# If the site has private networks, add --network-prefixes"));
	ck_assert_int_eq(router_add_prefixes(&router, ROUTER_NETWORKS, "198.18.0.0/15", &err), 0);
	ck_assert(!text_has(router_write_frr, "add --network-prefixes"));
	ck_assert(text_has(router_write_frr, "add --vm-prefixes"));
	ck_assert_int_eq(router_add_prefixes(&router, ROUTER_VMS, "10.1.0.0/16", &err), 0);
	ck_assert(!text_has(router_write_frr, "add --"));
	ck_assert(text_has(router_write_frr, "strict uRPF"));
}
END_TEST

START_TEST(bfd_can_be_left_out)
{
	make_lone_router();
	router.bfd_ms = 0;
	ck_assert(!text_has(router_write_frr, "bfd\n"));
	ck_assert(text_has(router_write_bird, "bfd off;"));
}
END_TEST

START_TEST(a_wrong_peer_is_refused_with_the_reason)
{
	static const char *const cases[][2] = {
		{ "10.0.0.0/24", "twice" },          { "swp1,swp1", "twice" },      { "10.0.0.0/8", "overlaps" },
		{ "fe80::1", "name the interface" }, { "224.0.0.1", "multicast" },  { "::/0", "all addresses" },
		{ "10.5.0.1/24", "10.5.0.1/24" },    { "a;b", "interface's name" }, { "a234567890123456", "up to 15" },
		{ "upstream", "peer group" },        { "swp1,,swp2", "empty" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		make_lone_router();
		assert_refused(router_add_peers(&router, ROUTER_DOWNSTREAM, cases[i][0], &err), cases[i][1]);
	}
}
END_TEST

START_TEST(options_that_cannot_work_together_are_refused)
{
	make_lone_router();
	router.mux_as = router.as;
	assert_refused(router_check(&router, &err), "--mux-as");
	router.lists[ROUTER_VIPS].n = 0;
	assert_refused(router_check(&router, &err), "needs --vip-prefixes");
	router.groups[ROUTER_NODES].n = 0;
	assert_refused(router_check(&router, &err), "no peers");
	ck_assert_int_eq(router_add_peers(&router, ROUTER_UPSTREAM, "swp1,10.9.0.0/16", &err), 0);
	assert_refused(router_check(&router, &err), "need --nodes");
	router.mux_as = 0;
	assert_refused(router_check(&router, &err), "is a prefix");
	router.software = ROUTER_BIRD;
	assert_refused(router_check(&router, &err), "BIRD cannot");
}
END_TEST

START_TEST(a_password_is_one_line_of_up_to_80_characters)
{
	char text[82] = "";
	ck_assert(!bgp_password_is_valid(memset(text, 'x', 81)));
	ck_assert(bgp_password_is_valid(text + 1));
	ck_assert(!bgp_password_is_valid(""));
	ck_assert(!bgp_password_is_valid("a\nb"));
	ck_assert(!bgp_password_is_valid("a\"b"));
}
END_TEST

START_TEST(lists_fill_to_their_limits)
{
	char text[IP_PREFIX_TEXT_BYTES];
	make_lone_router();
	for (unsigned n = 1; n <= ROUTER_PEERS_MAX + 1; n++) {
		ck_assert(text_format(text, sizeof text, "fd00:%u::/64", n));
		ck_assert_int_eq(router_add_peers(&router, ROUTER_DOWNSTREAM, text, &err) == 0, n <= ROUTER_PEERS_MAX);
		ck_assert_int_eq(router_add_prefixes(&router, ROUTER_VMS, text, &err) == 0, n <= ROUTER_PREFIXES_MAX);
	}
	ck_assert(text_has(router_write_frr, "range fd00:512::/64"));
	ck_assert(text_has(router_write_bird, "fd00:256::/64+]"));
}
END_TEST

START_TEST(the_border_drops_forged_sources_and_private_networks)
{
	make_lone_router();
	ck_assert(text_has(router_write_frr, "in --outside"));
	ck_assert_int_eq(router_add_outside(&router, "eth1,eth2", &err), 0);
	ck_assert_int_eq(router_add_prefixes(&router, ROUTER_NETWORKS, "fd00:a::/40", &err), 0);
	ck_assert(text_has(router_write_frr, "\n! nft define outside = { \"eth1\", \"eth2\" }\n"));
	ck_assert(text_has(router_write_frr, "iifname $outside ip saddr 10.0.0.0/24 counter drop\n"));
	ck_assert(text_has(router_write_bird, "iifname $outside ip6 saddr fd00:a::/40 counter drop\n"));
	ck_assert(text_has(router_write_bird, "iifname $outside ip6 daddr fd00:a::/40 counter drop\n"));
	router.groups[ROUTER_NODES].n = router.lists[ROUTER_VIPS].n = 0; // a spine
	ck_assert_int_eq(router_add_peers(&router, ROUTER_DOWNSTREAM, "swp1", &err), 0);
	assert_refused(router_check(&router, &err), "--node-prefixes");
	ck_assert_int_eq(router_add_prefixes(&router, ROUTER_NODE_ADDRESSES, "10.0.1.0/24", &err), 0);
	ck_assert(text_has(router_write_frr, "ip saddr 10.0.1.0/24 counter drop\n"));
	assert_refused(router_add_outside(&router, "swp1", &err), "twice");
	assert_refused(router_add_outside(&router, "10.0.0.1", &err), "interfaces");
}
END_TEST

START_TEST(a_pools_range_stands_for_its_prefix)
{
	make_lone_router();
	ck_assert_int_eq(
		router_add_prefixes(&router, ROUTER_VIPS, "192.0.2.64-192.0.2.127,198.51.100.1 - 198.51.100.254", &err), 0);
	ck_assert(text_has(router_write_bird, "192.0.2.64/26+, 198.51.100.0/24+]"));
	assert_refused(router_add_prefixes(&router, ROUTER_VIPS, "192.0.2.10-192.0.2.19", &err), "192.0.2.0/27");
}
END_TEST

SUITE_MAIN("router-config", the_border_drops_forged_sources_and_private_networks, a_pools_range_stands_for_its_prefix,
           a_peer_is_a_range_an_address_or_an_interface,
           only_a_router_without_upstream_routers_originates_a_default_route,
           frr_keeps_the_routes_of_all_peers_so_that_a_drain_lowers_them_at_once,
           a_family_without_prefixes_accepts_no_route, bfd_can_be_left_out, a_wrong_peer_is_refused_with_the_reason,
           options_that_cannot_work_together_are_refused, a_password_is_one_line_of_up_to_80_characters,
           lists_fill_to_their_limits, a_network_prefix_is_accepted_as_it_is_and_also_from_muxes,
           only_a_leaf_with_frr_weights_the_routes_of_muxes, the_text_says_what_private_networks_still_need)
