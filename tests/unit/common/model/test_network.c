// The document of a private network, and the way between its private addresses and their DIPs.
#include "tests/support/suite.h"

#include <stdlib.h>

#include "common/model/networks/network_map.h"
#include "common/model/settings.h"
#include "common/model/walls/security_group.h"
#include "tests/support/seed.h"
#include "tests/support/vip_builder.h"

static struct ip_prefix prefix_of(const char *text)
{
	struct ip_prefix p;
	ck_assert_int_eq(ip_prefix_parse(text, &p, NULL), 0);
	return p;
}

static struct network prod(void)
{
	return (struct network){ .name = "prod",
		                     .tenant = "shop",
		                     .n_subnets = 2,
		                     .subnets = { prefix_of("10.0.0.0/24"), prefix_of("fd12::/64") },
		                     .n_blocks = 2,
		                     .blocks = { prefix_of("198.18.7.0/24"), prefix_of("fd00:a:0:7::/64") } };
}

// NULL: it must be valid.
static void expect(struct network *n, const char *sentence)
{
	struct error err = { 0 };
	const int code = network_validate(n, &err);
	ck_assert_str_eq(code == 0 ? "" : err.text, sentence != NULL ? sentence : "");
}

START_TEST(a_bad_subnet_is_named)
{
	static const char *const cases[][2] = {
		{ "10.1.0.0/16", NULL },
		{ "10.0.1.0/29", NULL },
		{ "10.2.0.0/15", "subnets[2]: an IPv4 subnet must be /16 to /29, got /15" },
		{ "10.0.1.0/30", "subnets[2]: an IPv4 subnet must be /16 to /29, got /30" },
		{ "fd13::/63", "subnets[2]: an IPv6 subnet must be /64, got /63" },
		{ "10.0.1.1/24", "subnets[2]: 10.0.1.1/24 has bits beyond its length; write 10.0.1.0/24" },
		{ "10.0.0.128/25", "subnets[2]: 10.0.0.128/25 overlaps the subnet 10.0.0.0/24" },
		{ "10.0.0.0/16", "subnets[2]: 10.0.0.0/16 overlaps the subnet 10.0.0.0/24" },
		{ "169.254.1.0/24", "subnets[2]: 169.254.1.0/24 cannot be used: it is link-local" },
		{ "224.0.1.0/24", "subnets[2]: 224.0.1.0/24 cannot be used: it is a multicast address" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct network n = prod();
		n.n_blocks = 0;
		n.subnets[n.n_subnets++] = prefix_of(cases[i][0]);
		expect(&n, cases[i][1]);
	}
}
END_TEST

START_TEST(a_bad_route_is_named)
{
	static const char *const cases[][3] = {
		{ "0.0.0.0/0", "10.0.0.9", NULL },
		{ "::/0", "fd12::9", NULL },
		{ "192.168.50.0/25", "10.0.0.254", NULL },
		{ "192.168.50.0/24", "10.0.0.8", "routes[1].prefix: 192.168.50.0/24 is listed twice" },
		{ "10.0.0.0/8", "10.0.0.9", NULL },
		{ "10.0.0.0/24", "10.0.0.9", "routes[1].prefix: 10.0.0.0/24 overlaps the subnet 10.0.0.0/24" },
		{ "10.9.0.0/16", "10.0.1.9",
		  "routes[1].via: 10.0.1.9 cannot be used: it lies in none of the network's subnets" },
		{ "10.9.0.0/16", "10.0.0.1", "routes[1].via: 10.0.0.1 cannot be used: it is the subnet's gateway" },
		{ "10.9.0.0/16", "10.0.0.255",
		  "routes[1].via: 10.0.0.255 cannot be used: it is the subnet's broadcast address" },
		{ "10.9.0.0/16", "fd12::9", "routes[1].via: fd12::9 cannot be used: it is not of the prefix's family" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct network_route routes[] = { { { prefix_of("192.168.50.0/24"), true }, test_addr("10.0.0.9") },
			                              { { prefix_of(cases[i][0]), true }, test_addr(cases[i][1]) } };
		struct network n = prod();
		n.n_routes = 2;
		n.routes = routes;
		expect(&n, cases[i][2]);
	}
}
END_TEST

START_TEST(the_limits_hold_exactly)
{
	static struct network_route routes[LIMIT_NETWORK_ROUTES + 1];
	struct ip_addr dns[] = { test_addr("192.0.2.1"), test_addr("192.0.2.2"), test_addr("192.0.2.3") };
	struct network n = { .name = "prod", .tenant = "shop", .routes = routes, .dns = dns, .n_dns = 2 };
	for (; n.n_subnets < LIMIT_SUBNETS; n.n_subnets++)
		n.subnets[n.n_subnets] = (struct ip_prefix){ ip_addr_from_v4(be32_from(0x0a000000 + 256 * n.n_subnets)), 24 };
	for (uint32_t i = 0; i <= LIMIT_NETWORK_ROUTES; i++)
		routes[i] = (struct network_route){ { { ip_addr_from_v4(be32_from(0xac100000 + 256 * i)), 24 }, true },
			                                test_addr("10.0.0.9") };
	n.n_routes = LIMIT_NETWORK_ROUTES;
	expect(&n, NULL);
	n.n_dns++;
	expect(&n, "dns[2]: a network has at most two resolvers of each family");
	n.n_dns--;
	n.n_routes++;
	ck_assert_int_eq(network_validate(&n, NULL), ERR_LIMIT);
}
END_TEST

START_TEST(a_block_must_fit_its_subnet)
{
	struct network n = prod();
	expect(&n, NULL);
	n.blocks[0].bits = 25;
	expect(&n, "blocks: each subnet must have one block of its own size");
}
END_TEST

// Snapshots and backups are keyed by the id.
START_TEST(the_id_is_the_same_in_every_version)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct ip_addr id = network_id("shop", "prod");
	const struct ip_addr group = security_group_id("shop", "prod");
	ck_assert_str_eq(ip_addr_format(&id, text), "fe80:701c:2ee6:bf2a:1805:138c:68f:259");
	ck_assert(network_is_id(&id) && !network_is_id(&group));
}
END_TEST

START_TEST(an_address_and_its_dip_lead_to_each_other)
{
	char text[MEMBER_TEXT_BYTES];
	const struct network n = prod();
	const struct ip_addr address = test_addr("fd12::1:5");
	const struct ip_addr stranger = test_addr("198.18.8.5");
	struct ip_addr dip;
	ck_assert(network_to_dip(&n, &address, &dip));
	ck_assert_str_eq(ip_addr_format(&dip, text), "fd00:a:0:7::1:5");
	ck_assert_str_eq(network_format_dip(&n, &dip, false, text), "fd12::1:5%prod");
	dip = test_addr("198.18.7.5");
	ck_assert_str_eq(network_format_dip(&n, &dip, true, text), "10.0.0.5%prod@shop");
	ck_assert_str_eq(network_format_dip(&n, &stranger, true, text), "198.18.8.5");
	ck_assert(!network_to_dip(&n, &stranger, &dip));
}
END_TEST

START_TEST(the_prefixes_of_the_settings_must_lie_apart)
{
	struct error err = { 0 };
	struct cluster_settings s = cluster_settings_default();
	s.network_prefixes[s.n_network_prefixes++] = prefix_of("198.18.0.0/15");
	ck_assert_int_eq(cluster_settings_validate(&s, &err), 0);
	s.network_prefixes[s.n_network_prefixes++] = prefix_of("198.19.0.0/16");
	ck_assert_int_eq(cluster_settings_validate(&s, &err), ERR_INVALID);
	ck_assert_str_eq(err.text, "networks.prefixes[1]: 198.19.0.0/16 overlaps 198.18.0.0/15");
	s.network_prefixes[1] = prefix_of("0.0.0.0/0");
	ck_assert_int_eq(cluster_settings_validate(&s, &err), ERR_INVALID);
	ck_assert_str_eq(err.text, "networks.prefixes[1]: must be /8 to /29, got /0");
}
END_TEST

enum { N_NETWORKS = 40 };

static void check_map(const struct network_map *map, const struct network *const *present)
{
	for (uint32_t i = 0; i < N_NETWORKS * 4 * 128; i += 127) {
		const struct ip_addr dip = ip_addr_from_v4(be32_from(0xc6120000 + i));
		const struct network *wanted = NULL;
		for (uint32_t k = 0; k < N_NETWORKS; k++)
			if (present[k] != NULL && network_find_block(present[k], &dip) >= 0)
				wanted = present[k];
		ck_assert_ptr_eq(network_map_lookup(map, &dip), wanted);
	}
}

// Each network has two versions, and one replaces the other before that is removed.
START_TEST(the_map_agrees_with_a_search_of_all_networks)
{
	static struct network versions[N_NETWORKS][2];
	const struct network *present[N_NETWORKS] = { 0 };
	struct network_map map = { 0 };
	struct paged_array all = { 0 };
	unsigned seed = test_seed();
	for (uint32_t i = 0; i < 2 * N_NETWORKS; i++) {
		struct network *n = &versions[i % N_NETWORKS][0];
		n->blocks[n->n_blocks++] = (struct ip_prefix){ ip_addr_from_v4(be32_from(0xc6120000 + 256 * i)), 24 + i % 3 };
		n[1] = n[0];
	}
	for (int step = 0; step < 200; step++) {
		const int k = rand_r(&seed) % N_NETWORKS;
		const struct network *old = present[k];
		present[k] = rand_r(&seed) % 3 == 0 ? NULL : &versions[k][old == &versions[k][0]];
		if (present[k] != NULL)
			ck_assert_int_eq(network_map_add(&map, present[k]), 0);
		if (old != NULL)
			network_map_remove(&map, old);
		if (step % 10 == 0)
			check_map(&map, present);
	}
	for (uint32_t k = 0; k < N_NETWORKS; k++) {
		present[k] = &versions[k][0];
		ck_assert_int_eq(paged_array_insert(&all, 0, &versions[k][0]), 0);
	}
	ck_assert_int_eq(network_map_fill(&map, &all), 0);
	check_map(&map, present);
	paged_array_fini(&all);
	network_map_fini(&map);
}
END_TEST

SUITE_MAIN("network", a_bad_subnet_is_named, a_bad_route_is_named, the_limits_hold_exactly, a_block_must_fit_its_subnet,
           the_id_is_the_same_in_every_version, an_address_and_its_dip_lead_to_each_other,
           the_prefixes_of_the_settings_must_lie_apart, the_map_agrees_with_a_search_of_all_networks)
