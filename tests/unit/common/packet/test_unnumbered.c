// Two unnumbered links find their routers, and translate between the routers' addresses and their aliases.
#include "common/packet/link_pair.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

#define OWN "fe80::ff:fe00:101"

static const char *const ALIAS[2] = { "fe80::ffff:1", "fe80::ffff:2" };
static const struct mac OWN_MAC[2] = { { { 2, 0, 0, 0, 1, 1 } }, { { 2, 0, 0, 0, 2, 1 } } };
static const struct mac ROUTER_MAC[2] = { { { 2, 0, 0, 0, 1, 9 } }, { { 2, 0, 0, 0, 2, 9 } } };

static struct link_pair pair;
static struct mono_time now;
static uint32_t n_sent[UINT8_MAX]; // by ICMPv6 type

// The configuration names the first link's router, unless that is "::".
static void start_links(const char *first_router)
{
	struct link_config links[2];
	for (uint32_t i = 0; i < 2; i++) {
		links[i] = (struct link_config){ .mac = OWN_MAC[i], .subnets[1].bits = 64, .is_unnumbered = true, .mtu = 1600 };
		memcpy(links[i].subnets[1].address, test_ip6(OWN), IP6_ADDR_BYTES);
		memcpy(links[i].subnets[1].gateway, test_ip6(ALIAS[i]), IP6_ADDR_BYTES);
	}
	memcpy(links[0].router, test_ip6(first_router), IP6_ADDR_BYTES);
	link_pair_init(&pair, links);
	memset(n_sent, 0, sizeof n_sent);
	now = mono_from_us(1000000);
}

static enum link_target arrive(uint32_t link, struct test_frame *t)
{
	struct link_frame f = { test_data(t), t->len, link };
	ck_assert_int_eq(link_pair_sort_received(&pair, &f), LINK_ADJACENT);
	return link_pair_on_received(&pair, &f, now);
}

// On both links, only the router with this address answers.
static void run_ms(uint32_t ms, const char *router)
{
	struct test_frame t = { .len = ND_ADVERTISEMENT_BYTES };
	struct link_frame f = { .data = t.buf };
	struct parsed ip;
	struct nd_info nd;
	for (; ms > 0; ms -= 10) {
		now = mono_add_us(now, 10000);
		while (link_pair_step(&pair, now, &f)) {
			ck_assert(test_parse(t.buf, f.len, &ip) == DROP_NONE && nd_parse(t.buf, &ip, &nd) == DROP_NONE);
			n_sent[nd.type]++;
			if (nd.type != ICMP6_NEIGHBOR_SOLICITATION || memcmp(nd.target, test_ip6(router), IP6_ADDR_BYTES) != 0)
				continue;
			nd_write_advertisement(t.buf, &ROUTER_MAC[f.link], &nd, &OWN_MAC[f.link], ND_ROUTER, false);
			(void)arrive(f.link, &t);
		}
	}
}

static void advertise(uint32_t link, const char *router)
{
	struct test_frame t = { .len = ND_ROUTER_ADVERTISEMENT_BYTES };
	struct nd_router r = { .mac = ROUTER_MAC[link], .mtu = 1600 };
	memcpy(r.addr, test_ip6(router), sizeof r.addr);
	nd_write_router_advertisement(t.buf, &r, NULL, NULL);
	ck_assert_int_eq(arrive(link, &t), LINK_TO_NOBODY);
}

static struct test_frame packet(uint8_t protocol, const char *src, const char *dst, uint32_t link, uint16_t port)
{
	const struct test_tuple tuple = { src, dst, 49152, port, &ROUTER_MAC[link], &OWN_MAC[link], .ttl = 255 };
	const uint8_t bfd[24] = { 1 << 5, 1 << 6, 3, sizeof bfd };
	if (protocol == IP_PROTO_TCP)
		return test_tcp(&tuple, TCP_ACK, "x", 1);
	if (protocol == IP_PROTO_UDP)
		return test_udp(&tuple, bfd, sizeof bfd);
	return test_icmp(&tuple, ICMP6_ECHO_REPLY, 0, 1, port, "x", 1);
}

static bool is_router(uint32_t link, const char *addr)
{
	struct test_frame t = packet(IP_PROTO_TCP, addr, OWN, link, 179);
	return arrive(link, &t) == LINK_TO_TAP;
}

static void assert_same_packet(struct test_frame *got, struct test_frame wanted)
{
	ck_assert_mem_eq(test_data(got) + ETH_BYTES, test_data(&wanted) + ETH_BYTES, wanted.len - ETH_BYTES);
}

START_TEST(a_link_advertises_each_second_and_solicits_only_until_it_knows_its_router)
{
	start_links("fe80::1");
	run_ms(3000, "fe80::1");
	const uint32_t n_solicited = n_sent[ICMP6_ROUTER_SOLICITATION];
	ck_assert_uint_gt(n_solicited, 0);
	advertise(1, "fe80::1");
	run_ms(3000, "fe80::1");
	ck_assert_uint_eq(n_sent[ICMP6_ROUTER_SOLICITATION], n_solicited);
	ck_assert_uint_eq(n_sent[ICMP6_ROUTER_ADVERTISEMENT], 12);
	const struct link_ways ways = link_pair_ways(&pair);
	ck_assert_mem_eq(&ways.of[1][false].router, &ROUTER_MAC[1], MAC_BYTES); // IPv4 needs no ARP
}
END_TEST

START_TEST(another_router_takes_over_only_from_a_silent_one_that_was_not_named)
{
	start_links("fe80::1");
	advertise(1, "fe80::1");
	run_ms(2000, "fe80::1");
	advertise(1, "fe80::2");
	ck_assert(is_router(1, "fe80::1") && !is_router(1, "fe80::2"));
	run_ms(2000, "fe80::2");
	advertise(0, "fe80::2");
	advertise(1, "fe80::2");
	ck_assert(is_router(1, "fe80::2") && !is_router(1, "fe80::1"));
	ck_assert(!is_router(0, "fe80::2"));
}
END_TEST

START_TEST(a_bfd_packet_reveals_the_router)
{
	start_links("::");
	struct test_frame t = packet(IP_PROTO_UDP, "fe80::1", OWN, 0, 3784);
	ck_assert(!is_router(0, "fe80::1"));
	ck_assert_int_eq(arrive(0, &t), LINK_TO_TAP);
	ck_assert(is_router(0, "fe80::1"));
}
END_TEST

// The ports take the checksums through their whole range.
START_TEST(a_translated_packet_equals_one_that_was_written_with_the_other_address)
{
	static const uint8_t protocols[] = { IP_PROTO_TCP, IP_PROTO_UDP, IP_PROTO_ICMP6 };
	start_links("::");
	advertise(0, "fe80::77");
	advertise(1, "fe80::77");
	run_ms(100, "fe80::77");
	for (uint32_t port = 1; port <= UINT16_MAX; port += 61) {
		const uint32_t link = port % 2;
		const uint8_t protocol = protocols[port % 3];
		struct test_frame t = packet(protocol, "fe80::77", OWN, link, (uint16_t)port);
		ck_assert_int_eq(arrive(link, &t), LINK_TO_TAP);
		assert_same_packet(&t, packet(protocol, ALIAS[link], OWN, link, (uint16_t)port));
		t = packet(protocol, OWN, ALIAS[link], 0, (uint16_t)port);
		struct link_frame f = { .data = test_data(&t), .len = t.len };
		ck_assert(link_pair_on_sending(&pair, &f) == LINK_TO_WIRE && f.link == link);
		assert_same_packet(&t, packet(protocol, OWN, "fe80::77", 0, (uint16_t)port));
	}
}
END_TEST

SUITE_MAIN("unnumbered", a_link_advertises_each_second_and_solicits_only_until_it_knows_its_router,
           another_router_takes_over_only_from_a_silent_one_that_was_not_named, a_bfd_packet_reveals_the_router,
           a_translated_packet_equals_one_that_was_written_with_the_other_address)
