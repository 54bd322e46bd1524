// How a shared uplink serves clients whose routes use other links.
#include "common/bpf/loader/route_choice.h"

#include "tests/support/suite.h"

enum { UPLINK = 2, NIC = 3, TUNNEL = 4, MAIN = 254, POLICY = 100 };

static struct netlink_route routes[8];
static struct route_facts facts;

static struct ip_prefix prefix_of(const char *text)
{
	struct ip_prefix p;
	ck_assert_int_eq(ip_prefix_parse(text, &p, NULL), 0);
	return p;
}

static void begin(void)
{
	facts = (struct route_facts){ .uplink = UPLINK, .routes = routes, .n_links = 1, .links = { { NIC, { 2, 9 } } } };
}

static const struct netlink_route *add(const char *dst, uint32_t link, const char *gateway, uint32_t table)
{
	struct netlink_route *r = &routes[facts.n_routes++];
	*r = (struct netlink_route){ .dst = prefix_of(dst), .link_index = link, .table = table };
	r->has_gateway = gateway != NULL;
	ck_assert(gateway == NULL || ip_addr_parse(gateway, &r->gateway, NULL) == 0);
	return r;
}

static struct shared_route choose(const struct netlink_route *reply)
{
	return route_choice_make(&facts, &reply->dst, reply);
}

static bool leaves_by(struct shared_route choice, const struct netlink_route *route)
{
	return choice.exit == route->link_index && choice.has_gateway &&
	       memcmp(&choice.gateway, &route->gateway, sizeof choice.gateway) == 0;
}

START_TEST(packets_arrive_on_the_other_nic_only_for_a_strict_filter)
{
	begin();
	add("192.0.2.0/24", UPLINK, NULL, MAIN);
	const struct netlink_route *ip4 = add("0.0.0.0/0", NIC, "10.9.0.1", MAIN);
	const struct netlink_route *ip6 = add("::/0", NIC, "fd09::1", MAIN);
	ck_assert(route_choice_is_plain(&facts, &routes[0].dst) && !route_choice_is_plain(&facts, &ip4->dst));
	ck_assert(choose(ip4).arrival == 0 && !choose(ip4).is_dead_end && leaves_by(choose(ip4), ip4));
	facts.has_strict_rp_filter = true;
	ck_assert(choose(ip4).arrival == NIC && memcmp(choose(ip4).arrival_mac, facts.links[0].mac, 6) == 0);
	ck_assert(choose(ip6).arrival == 0 && leaves_by(choose(ip6), ip6));
	facts.has_strict_rp_filter = false;
	facts.has_strict_rp_filter6 = true;
	ck_assert(choose(ip4).arrival == 0 && choose(ip6).arrival == NIC);
}
END_TEST

START_TEST(any_route_of_the_uplink_is_preferred_for_sending)
{
	begin();
	const struct netlink_route *ip4 = add("10.0.0.0/8", NIC, "10.9.0.1", MAIN);
	const struct netlink_route *ip6 = add("::/0", NIC, "fd09::1", MAIN);
	add("10.1.0.0/16", UPLINK, "192.0.2.3", MAIN); // covers too little
	ck_assert(leaves_by(choose(ip4), ip4));
	add("0.0.0.0/0", NIC, "10.9.0.1", POLICY);
	ck_assert(route_choice_ignores_source(&facts));
	const struct netlink_route *by_rule = add("0.0.0.0/0", UPLINK, "192.0.2.2", POLICY);
	ck_assert(!route_choice_ignores_source(&facts));
	ck_assert(leaves_by(choose(ip4), by_rule) && leaves_by(choose(ip6), ip6));
	ck_assert(!route_choice_is_plain(&facts, &by_rule->dst));
	add("0.0.0.0/0", UPLINK, "192.0.2.1", MAIN);
	ck_assert_uint_eq(choose(ip4).exit, 0);
	const struct netlink_route *spare = add("::/0", UPLINK, "2001:db8::1", MAIN);
	ck_assert(leaves_by(choose(ip6), spare));
}
END_TEST

START_TEST(a_tunnel_and_a_missing_route_are_dead_ends)
{
	begin();
	const struct netlink_route none = { .dst = prefix_of("0.0.0.0/0") };
	ck_assert(!route_choice_is_plain(&facts, &none.dst) && choose(&none).is_dead_end);
	const struct shared_route tunnel = choose(add("0.0.0.0/1", TUNNEL, NULL, MAIN));
	ck_assert(tunnel.is_dead_end && tunnel.exit == 0 && tunnel.arrival == 0);
}
END_TEST

START_TEST(a_sample_lies_in_its_prefix_and_in_no_longer_route)
{
	struct ip_addr sample;
	begin();
	const struct ip_prefix all = add("0.0.0.0/0", UPLINK, "192.0.2.1", MAIN)->dst;
	const struct ip_prefix half = add("0.0.0.0/1", TUNNEL, NULL, MAIN)->dst;
	const struct ip_prefix odd = add("2001:db8:0:e0::/59", NIC, NULL, MAIN)->dst;
	uint32_t n = 0;
	for (uint32_t i = 0; i < ROUTE_SAMPLES; i++) {
		ck_assert(route_choice_sample(&facts, &odd, i, &sample) && ip_prefix_contains(&odd, &sample));
		if (!route_choice_sample(&facts, &all, i, &sample))
			continue;
		ck_assert(ip_addr_is_usable(&sample) && !ip_prefix_contains(&half, &sample));
		n++;
	}
	ck_assert_uint_gt(n, 0);
}
END_TEST

START_TEST(routes_to_single_containers_and_link_local_addresses_do_not_count)
{
	begin();
	ck_assert(!route_choice_is_relevant(add("10.244.0.7/32", NIC, NULL, MAIN), UPLINK));
	ck_assert(!route_choice_is_relevant(add("fe80::/64", NIC, NULL, MAIN), UPLINK));
	ck_assert(route_choice_is_relevant(add("198.51.100.7/32", NIC, "10.9.0.1", MAIN), UPLINK));
	ck_assert(route_choice_is_relevant(add("198.51.100.8/32", UPLINK, NULL, MAIN), UPLINK));
}
END_TEST

START_TEST(only_two_next_hops_on_the_uplink_are_a_multipath)
{
	begin();
	(void)add("0.0.0.0/0", UPLINK, "192.0.2.1", MAIN);
	(void)add("0.0.0.0/0", NIC, "10.9.0.1", MAIN);
	(void)add("10.0.0.0/8", UPLINK, "192.0.2.2", MAIN);
	ck_assert(!route_choice_has_multipath(&facts));
	(void)add("0.0.0.0/0", UPLINK, "192.0.2.2", MAIN);
	ck_assert(route_choice_has_multipath(&facts));
}
END_TEST

SUITE_MAIN("route_choice", only_two_next_hops_on_the_uplink_are_a_multipath,
           packets_arrive_on_the_other_nic_only_for_a_strict_filter, any_route_of_the_uplink_is_preferred_for_sending,
           a_tunnel_and_a_missing_route_are_dead_ends, a_sample_lies_in_its_prefix_and_in_no_longer_route,
           routes_to_single_containers_and_link_local_addresses_do_not_count)
