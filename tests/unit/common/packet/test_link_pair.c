// Two routed links between two simulated routers and the inside, on a clock of the test's.
#include "common/packet/link_pair.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

enum { BFD_DOWN = 1, BFD_UP = 3, BOTH = 3 };

static const char *const OWN[2][2] = { { "10.2.1.1", "2001:db8:1::2" }, { "10.2.2.1", "2001:db8:2::2" } };
static const char *const ROUTER[2][2] = { { "10.2.1.0", "2001:db8:1::1" }, { "10.2.2.0", "2001:db8:2::1" } };
static const char *const NODE[2] = { "10.0.9.1", "2001:db8:9::1" };
static const char *const FAR[2] = { "10.1.1.11", "2001:db8:f::11" };
static const struct mac OWN_MAC[2] = { { { 2, 0, 0, 0, 1, 1 } }, { { 2, 0, 0, 0, 2, 1 } } };
static const struct mac ROUTER_MAC[2] = { { { 2, 0, 0, 0, 1, 9 } }, { { 2, 0, 0, 0, 2, 9 } } };

static struct link_pair pair;
static struct mono_time now;
static struct mac stand_ins[2];
static bool is_ip6;

static enum link_target receive(uint32_t link, struct test_frame *t)
{
	struct link_frame f = { test_data(t), t->len, link };
	return link_pair_sort_received(&pair, &f) == LINK_TRAFFIC ? LINK_TO_CORE : link_pair_on_received(&pair, &f, now);
}

static enum link_target send_out(struct test_frame *t)
{
	return link_pair_on_sending(&pair, &(struct link_frame){ .data = test_data(t), .len = t->len });
}

static void assert_macs(struct test_frame *t, const struct mac *dst, const struct mac *src)
{
	ck_assert(memcmp(test_data(t), dst, MAC_BYTES) == 0);
	ck_assert(memcmp(test_data(t) + MAC_BYTES, src, MAC_BYTES) == 0);
}

static struct test_frame request(const struct mac *mac, const char *sender, const char *target)
{
	struct test_frame t = { .len = is_ip6 ? ND_SOLICITATION_BYTES : ARP_FRAME_BYTES };
	if (is_ip6)
		nd_write_solicitation(t.buf, mac, test_ip6(sender), test_ip6(target), NULL);
	else
		arp_write_request(t.buf, mac, test_ip4(sender), test_ip4(target), NULL);
	return t;
}

static void answer(struct test_frame *t, uint32_t link)
{
	struct parsed ip;
	struct nd_info nd;
	if (test_is_ip6(t)) {
		ck_assert(test_parse(t->buf, t->len, &ip) == DROP_NONE && nd_parse(t->buf, &ip, &nd) == DROP_NONE);
		nd_write_advertisement(t->buf, &ROUTER_MAC[link], &nd, &OWN_MAC[link], ND_ROUTER, false);
	} else {
		arp_write_reply(t->buf, &ROUTER_MAC[link]);
	}
	ck_assert_int_eq(receive(link, t), LINK_TO_NOBODY);
}

// `answering` has a bit for each router that answers requests.
static void pass_ms(uint32_t ms, uint32_t answering)
{
	struct test_frame t = { 0 };
	struct link_frame f = { .data = t.buf };
	for (uint32_t i = 0; i < ms / 10; i++) {
		now = mono_add_us(now, 10000);
		while (link_pair_step(&pair, now, &f)) {
			t.len = f.len;
			if ((answering >> f.link & 1) != 0)
				answer(&t, f.link);
		}
	}
}

static void begin(int family)
{
	struct link_config links[2];
	is_ip6 = family != 0;
	for (int i = 0; i < 2; i++) {
		links[i] = (struct link_config){ .mac = OWN_MAC[i], .subnets = { { .bits = 31 }, { .bits = 64 } } };
		store32(links[i].subnets[0].address, test_ip4(OWN[i][0]));
		store32(links[i].subnets[0].gateway, test_ip4(ROUTER[i][0]));
		memcpy(links[i].subnets[1].address, test_ip6(OWN[i][1]), IP6_ADDR_BYTES);
		memcpy(links[i].subnets[1].gateway, test_ip6(ROUTER[i][1]), IP6_ADDR_BYTES);
	}
	link_pair_init(&pair, links);
	pass_ms(10, BOTH);
	for (int i = 0; i < 2; i++) {
		struct test_frame t = request(&OWN_MAC[0], NODE[is_ip6], ROUTER[i][is_ip6]);
		ck_assert_int_eq(send_out(&t), LINK_TO_CORE);
		memcpy(&stand_ins[i], t.buf + MAC_BYTES, MAC_BYTES);
	}
}

static struct test_frame bfd(const char *src, const char *dst, uint32_t link, uint8_t state, uint32_t interval_ms)
{
	uint8_t control[24] = { 1 << 5, (uint8_t)(state << 6), 3, sizeof control };
	store32(control + 12, be32_from(interval_ms * 1000));
	store32(control + 16, be32_from(interval_ms * 1000));
	return test_udp(&(struct test_tuple){ src, dst, 49152, 3784, &ROUTER_MAC[link], &OWN_MAC[link], .ttl = 255 },
	                control, sizeof control);
}

static void hear_bfd(uint32_t link, uint8_t state)
{
	struct test_frame t = bfd(ROUTER[link][is_ip6], OWN[link][is_ip6], link, state, 100);
	ck_assert_int_eq(receive(link, &t), LINK_TO_TAP);
	assert_macs(&t, &OWN_MAC[0], &stand_ins[link]);
}

static int link_taken(uint32_t preferred, uint32_t refusing)
{
	const struct link_ways ways = link_pair_ways(&pair);
	struct test_frame t =
		test_udp(&(struct test_tuple){ NODE[is_ip6], FAR[is_ip6], .dst_mac = &stand_ins[preferred] }, "", 0);
	ck_assert_int_eq(send_out(&t), LINK_TO_EITHER);
	const int link = link_ways_choose(&ways, &pair, test_data(&t), refusing);
	if (link >= 0)
		assert_macs(&t, &ROUTER_MAC[link], &OWN_MAC[link]);
	return link;
}

START_TEST(traffic_takes_the_link_of_its_gateway_unless_that_is_full)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		ck_assert(link_taken(0, 0) == 0 && link_taken(1, 0) == 1);
		ck_assert(link_taken(0, 1) == 1 && link_taken(1, 2) == 0 && link_taken(0, BOTH) == -1);
		hear_bfd(0, BFD_UP);
		ck_assert_int_eq(link_taken(0, 1), -1); // it waits rather than take a worse link
	}
}
END_TEST

START_TEST(traffic_leaves_a_link_when_bfd_ends_and_returns_only_with_bfd)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		hear_bfd(0, BFD_UP);
		pass_ms(290, BOTH);
		hear_bfd(1, BFD_UP);
		ck_assert_int_eq(link_taken(0, 0), 0);
		pass_ms(10, BOTH);
		ck_assert_int_eq(link_taken(0, 0), 1);
		hear_bfd(0, BFD_UP);
		ck_assert_int_eq(link_taken(0, 0), 0);
		hear_bfd(1, BFD_DOWN);
		ck_assert_int_eq(link_taken(1, 0), 0);
	}
}
END_TEST

START_TEST(traffic_leaves_a_link_whose_router_has_withdrawn_its_default_route)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		gateway_set_put_routes(&pair.gateways, (struct gateway_routes){ .has_default = { BOTH } });
		pass_ms(10, BOTH);
		ck_assert_int_eq(link_taken(0, 0), 0);
		gateway_set_put_routes(&pair.gateways, (struct gateway_routes){ .has_default = { gateway_bit(false, 1) },
		                                                                .had_default = { BOTH } });
		hear_bfd(0, BFD_UP);
		ck_assert(link_taken(0, 0) == 1 && link_taken(1, 2) == -1);
	}
}
END_TEST

START_TEST(a_session_stays_on_its_link_and_sets_the_detection_time)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		hear_bfd(0, BFD_UP);
		struct test_frame t = bfd(OWN[1][is_ip6], ROUTER[1][is_ip6], 0, BFD_DOWN, 1000);
		ck_assert_int_eq(send_out(&t), LINK_TO_WIRE);
		assert_macs(&t, &ROUTER_MAC[1], &OWN_MAC[1]);
		hear_bfd(1, BFD_UP);
		pass_ms(2990, BOTH);
		ck_assert_int_eq(link_taken(0, 0), 1);
	}
}
END_TEST

START_TEST(a_router_that_asks_but_never_answers_is_left)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		for (int i = 0; i < 8; i++) {
			pass_ms(100, 1);
			struct test_frame t = request(&ROUTER_MAC[1], ROUTER[1][is_ip6], OWN[1][is_ip6]);
			ck_assert_int_eq(receive(1, &t), LINK_TO_WIRE);
			assert_macs(&t, &ROUTER_MAC[1], &OWN_MAC[1]);
		}
		ck_assert_int_eq(link_taken(1, 0), 0);
	}
}
END_TEST

START_TEST(the_inside_misses_a_gateway_only_when_both_links_are_lost)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		pass_ms(60000, 2);
		struct test_frame t = request(&OWN_MAC[0], OWN[0][is_ip6], ROUTER[0][is_ip6]);
		struct test_frame later = t;
		ck_assert_int_eq(send_out(&t), LINK_TO_TAP);
		t = request(&OWN_MAC[0], NODE[is_ip6], FAR[is_ip6]);
		ck_assert_int_eq(send_out(&t), LINK_TO_NOBODY);
		pass_ms(800, 0);
		ck_assert_int_eq(send_out(&later), LINK_TO_NOBODY);
	}
}
END_TEST

START_TEST(only_the_router_reaches_the_kernel_by_the_address_of_a_link)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		struct test_frame t = bfd(FAR[is_ip6], OWN[1][is_ip6], 1, BFD_UP, 100);
		ck_assert_int_eq(receive(1, &t), LINK_TO_CORE);
		assert_macs(&t, &OWN_MAC[0], &stand_ins[1]);
		t = request(&ROUTER_MAC[1], ROUTER[1][is_ip6], OWN[0][is_ip6]);
		ck_assert_int_eq(receive(1, &t), LINK_TO_NOBODY);
	}
}
END_TEST

START_TEST(the_link_local_next_hop_answers_on_the_second_link)
{
	begin(1);
	struct test_frame t = request(&ROUTER_MAC[1], "fe80::1", "fe80::ff:fe00:101");
	ck_assert_int_eq(receive(1, &t), LINK_TO_WIRE);
	assert_macs(&t, &ROUTER_MAC[1], &OWN_MAC[1]);
}
END_TEST

SUITE_MAIN("link-pair", traffic_takes_the_link_of_its_gateway_unless_that_is_full,
           traffic_leaves_a_link_when_bfd_ends_and_returns_only_with_bfd,
           traffic_leaves_a_link_whose_router_has_withdrawn_its_default_route,
           a_session_stays_on_its_link_and_sets_the_detection_time, a_router_that_asks_but_never_answers_is_left,
           the_inside_misses_a_gateway_only_when_both_links_are_lost,
           only_the_router_reaches_the_kernel_by_the_address_of_a_link,
           the_link_local_next_hop_answers_on_the_second_link)
