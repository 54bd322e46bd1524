// Simulated routers on one segment, each a gateway of both families and a peer over IPv4, on a clock of the test's.
#include "common/base/text.h"
#include "common/packet/gateway_set.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

enum { A = 1, B = 2, BOTH = 3, STEP_MS = 100, BFD_DOWN = 1, BFD_UP = 3 };

static struct {
	struct neighbor_table tables[2];
	struct gateway_list list;
	struct gateway_set set;
	struct mono_time now;
	struct gateway_routes routes;
	uint32_t sending; // these have a bit for each router
	uint32_t hearing;
	uint32_t with_bfd;
	uint32_t n_requests;
} w;

static struct mac mac_of(uint32_t router)
{
	return (struct mac){ { 2, 0, 0, 0, 9, (uint8_t)router } };
}

static const char *address_of(uint32_t router, bool is_ip6)
{
	static char text[32];
	(void)text_format(text, sizeof text, is_ip6 ? "fe80::%u" : "10.0.0.%u", router + 1);
	return text;
}

static struct test_frame bfd_from(uint32_t router, uint8_t state, uint8_t ttl)
{
	const struct mac mac = mac_of(router);
	uint8_t control[24] = { 1 << 5, (uint8_t)(state << 6), 3, sizeof control };
	store32(control + 12, be32_from(STEP_MS * 1000));
	return test_udp(&(struct test_tuple){ address_of(router, false), "10.0.0.31", 49152, 3784, &mac, .ttl = ttl },
	                control, sizeof control);
}

static void receive(struct test_frame f)
{
	gateway_set_on_received(&w.set, &w.list, test_data(&f), f.len, w.now);
}

static void run_router(uint32_t i)
{
	const struct mac mac = mac_of(i);
	const bool hears = (w.hearing >> i & 1) != 0;
	const struct arp_info arp = { .operation = ARP_REPLY, .sender_mac = mac, .sender_ip = w.list.of[0][i]->ip };
	struct nd_info nd = { .type = ICMP6_NEIGHBOR_ADVERTISEMENT, .has_mac = true, .is_solicited = true, .mac = mac };
	memcpy(nd.target, w.list.of[1][i]->ip6, sizeof nd.target);
	if (hears && w.list.of[0][i]->asked.us == w.now.us)
		neighbor_table_on_arp(&w.tables[0], &arp, w.now);
	if (hears && w.list.of[1][i]->asked.us == w.now.us)
		neighbor_table_on_nd(&w.tables[1], &nd, w.now);
	for (int family = 0; family < 2; family++)
		neighbor_table_on_frame(&w.tables[family], mac.bytes, w.now);
	if ((w.with_bfd >> i & 1) != 0)
		receive(bfd_from(i, hears ? BFD_UP : BFD_DOWN, 255));
}

static void pass_ms(uint32_t ms)
{
	uint8_t frame[NEIGHBOR_FRAME_BYTES];
	for (int family = 0; family < 2; family++)
		w.routes.had_default[family] =
			(w.routes.had_default[family] | w.routes.has_default[family]) & ~w.routes.not_peers;
	gateway_set_put_routes(&w.set, w.routes);
	for (uint32_t step = 0; step < ms / STEP_MS; step++) {
		w.now = mono_add_us(w.now, STEP_MS * 1000ull);
		for (int family = 0; family < 2; family++)
			while (neighbor_table_step(&w.tables[family], w.now, frame) > 0)
				w.n_requests++;
		for (uint32_t i = 0; i < w.list.n[0]; i++)
			if ((w.sending >> i & 1) != 0)
				run_router(i);
		gateway_set_evaluate(&w.set, &w.list, w.now);
	}
}

static void start_routers(uint32_t n, uint32_t with_bfd, uint32_t with_default)
{
	memset(&w, 0, sizeof w);
	neighbor_table_init(&w.tables[0], &TEST_MAC_A, test_ip4("10.0.0.31"));
	neighbor_table_init6(&w.tables[1], &TEST_MAC_A, test_ip6("fe80::31"));
	for (uint32_t i = 0; i < n; i++) {
		ck_assert(neighbor_table_insert(&w.tables[0], test_ip4(address_of(i, false))));
		ck_assert(neighbor_table_insert6(&w.tables[1], test_ip6(address_of(i, true))));
	}
	w.tables[0].is_watched = w.tables[1].is_watched = true;
	w.list = gateway_list_of_segment(&w.tables[0], &w.tables[1]);
	w.sending = w.hearing = UINT32_MAX;
	w.with_bfd = with_bfd;
	w.routes = (struct gateway_routes){ .has_default = { with_default }, .not_peers = UINT32_MAX << NEIGHBOR_MAX };
	pass_ms(1000);
}

// The routers that get packets.
static uint32_t used(bool is_ip6)
{
	uint32_t routers = 0;
	for (uint32_t hash = 0; hash < NEIGHBOR_MAX; hash++)
		routers |= 1u << neighbor_table_select(&w.tables[is_ip6], hash)->bytes[5];
	ck_assert_uint_eq(routers, gateway_set_view(&w.set, is_ip6).used);
	return routers;
}

// Holds for both families.
#define AFTER(ms, routers, state_of_a)                                                \
	do {                                                                              \
		pass_ms(ms);                                                                  \
		for (int family = 0; family < 2; family++) {                                  \
			ck_assert_uint_eq(used(family), routers);                                 \
			ck_assert_int_eq(gateway_set_view(&w.set, family).states[0], state_of_a); \
		}                                                                             \
	} while (0)

START_TEST(without_bgp_a_dead_router_is_left_and_returns_after_a_hold_down)
{
	start_routers(2, 0, 0);
	w.sending = B;
	AFTER(800, B, GATEWAY_SILENT);
	w.sending = BOTH;
	AFTER(29000, B, GATEWAY_RETURNING);
	AFTER(2000, BOTH, GATEWAY_GOOD);
}
END_TEST

START_TEST(a_returning_router_is_better_than_a_silent_one)
{
	start_routers(2, 0, 0);
	w.sending = 0;
	AFTER(800, BOTH, GATEWAY_SILENT);
	w.sending = A;
	AFTER(1000, A, GATEWAY_GOOD);
}
END_TEST

START_TEST(a_router_that_sends_but_does_not_hear_is_left)
{
	start_routers(2, 0, 0);
	w.hearing = B;
	AFTER(1600, B, GATEWAY_ONE_WAY);
	w.hearing = BOTH;
	AFTER(1000, BOTH, GATEWAY_GOOD);
	start_routers(2, BOTH, 0);
	w.hearing = B;
	AFTER(STEP_MS, B, GATEWAY_BFD_DOWN);
}
END_TEST

START_TEST(a_router_is_left_after_the_detection_time_of_bfd)
{
	start_routers(2, BOTH, BOTH);
	w.with_bfd = B;
	AFTER(200, BOTH, GATEWAY_GOOD);
	AFTER(100, B, GATEWAY_BFD_DOWN);
	w.routes.has_default[0] = A; // a dead bfdd is the milder fault
	AFTER(STEP_MS, A, GATEWAY_BFD_DOWN);
}
END_TEST

START_TEST(bfd_counts_only_if_it_is_whole_and_comes_straight_from_the_router)
{
	start_routers(2, BOTH, 0);
	w.with_bfd = B;
	receive(bfd_from(0, BFD_DOWN, 254));
	struct test_frame f = bfd_from(0, BFD_DOWN, 255);
	for (uint32_t len = 0; len < f.len; len++)
		gateway_set_on_received(&w.set, &w.list, test_data(&f), len, w.now);
	test_data(&f)[MAC_BYTES] ^= 4;
	receive(f);
	AFTER(STEP_MS, BOTH, GATEWAY_GOOD);
}
END_TEST

START_TEST(a_leaf_that_returns_is_used_only_with_its_default_route)
{
	start_routers(2, BOTH, BOTH);
	w.sending = w.routes.has_default[0] = B;
	AFTER(60000, B, GATEWAY_SILENT);
	w.sending = BOTH;
	AFTER(2000, B, GATEWAY_NO_ROUTE);
	w.routes.has_default[0] = BOTH;
	AFTER(STEP_MS, BOTH, GATEWAY_GOOD);
}
END_TEST

START_TEST(a_router_that_has_never_sent_a_default_route_is_used_beside_one_that_has)
{
	start_routers(2, BOTH, 0);
	AFTER(STEP_MS, BOTH, GATEWAY_GOOD);
	w.routes.has_default[0] = B;
	AFTER(STEP_MS, BOTH, GATEWAY_GOOD);
	w.routes.has_default[0] = 0;
	AFTER(STEP_MS, A, GATEWAY_GOOD);
}
END_TEST

START_TEST(without_any_default_route_the_last_router_is_kept_for_a_while_and_then_all_are_used)
{
	start_routers(2, BOTH, BOTH);
	w.routes.has_default[0] = B;
	AFTER(20000, B, GATEWAY_NO_ROUTE);
	w.with_bfd = w.routes.has_default[0] = 0; // BIRD restarts
	AFTER(2000, B, GATEWAY_NO_ROUTE);
	w.with_bfd = A;
	AFTER(1000, B, GATEWAY_NO_ROUTE);
	w.with_bfd = BOTH;
	AFTER(7000, BOTH, GATEWAY_NO_ROUTE);
}
END_TEST

START_TEST(a_family_with_default_routes_of_its_own_follows_those)
{
	start_routers(2, BOTH, B);
	w.routes.had_default[0] = w.routes.had_default[1] = BOTH;
	w.routes.has_default[1] = A;
	pass_ms(STEP_MS);
	ck_assert(used(false) == B && used(true) == A);
}
END_TEST

START_TEST(a_drained_leaf_is_left_unless_no_other_can_deliver)
{
	start_routers(2, BOTH, BOTH);
	w.routes.drained[0] = A;
	AFTER(STEP_MS, B, GATEWAY_DRAINED);
	w.routes.has_default[0] = A;
	AFTER(STEP_MS, A, GATEWAY_DRAINED);
	w.routes.has_default[0] = 0; // BIRD restarts
	AFTER(STEP_MS, B, GATEWAY_NO_ROUTE);
	w.routes.has_default[0] = w.routes.drained[0] = BOTH;
	AFTER(STEP_MS, BOTH, GATEWAY_DRAINED);
	w.routes.drained[0] = w.sending = A;
	AFTER(1000, A, GATEWAY_DRAINED);
	w.routes.drained[0] = 0;
	w.sending = BOTH;
	AFTER(1000, BOTH, GATEWAY_GOOD);
}
END_TEST

START_TEST(a_family_with_default_routes_of_its_own_is_drained_by_those)
{
	start_routers(2, BOTH, BOTH);
	w.routes.has_default[1] = BOTH;
	w.routes.drained[1] = A;
	pass_ms(STEP_MS);
	ck_assert(used(false) == BOTH && used(true) == B);
}
END_TEST

START_TEST(a_gateway_that_is_no_peer_any_more_only_has_to_answer)
{
	start_routers(2, BOTH, BOTH);
	w.with_bfd = w.routes.has_default[0] = B;
	AFTER(1000, B, GATEWAY_NO_ROUTE);
	w.routes.not_peers |= A;
	AFTER(STEP_MS, BOTH, GATEWAY_GOOD);
}
END_TEST

START_TEST(each_of_the_most_gateways_can_be_the_last_one)
{
	start_routers(NEIGHBOR_MAX, 0, UINT16_MAX);
	AFTER(STEP_MS, UINT16_MAX, GATEWAY_GOOD);
	for (uint32_t i = 1; i < NEIGHBOR_MAX; i++) {
		w.routes.has_default[0] = 1u << i;
		AFTER(STEP_MS, 1u << i, GATEWAY_NO_ROUTE);
	}
}
END_TEST

START_TEST(a_router_that_is_heard_is_asked_once_a_second_in_each_family)
{
	start_routers(2, 0, 0);
	w.n_requests = 0;
	pass_ms(10000);
	ck_assert_uint_eq(w.n_requests, 40);
}
END_TEST

START_TEST(a_drained_leaf_that_stops_is_in_maintenance_while_another_is_used)
{
	start_routers(2, BOTH, BOTH);
	w.routes.has_default[0] = B;
	AFTER(STEP_MS, B, GATEWAY_NO_ROUTE);
	struct gateway_view view = gateway_set_view(&w.set, true);
	ck_assert(!gateway_view_is_in_maintenance(&view, 0));
	w.routes.drained[0] = A;
	AFTER(STEP_MS, B, GATEWAY_NO_ROUTE);
	view = gateway_set_view(&w.set, true);
	ck_assert(gateway_view_is_in_maintenance(&view, 0) && !gateway_view_is_in_maintenance(&view, 1));
	w.sending = A;
	pass_ms(5000);
	view = gateway_set_view(&w.set, true);
	ck_assert(!gateway_view_is_in_maintenance(&view, 0));
}
END_TEST

SUITE_MAIN("gateway-set", a_router_that_is_heard_is_asked_once_a_second_in_each_family,
           without_bgp_a_dead_router_is_left_and_returns_after_a_hold_down,
           a_returning_router_is_better_than_a_silent_one, a_router_that_sends_but_does_not_hear_is_left,
           a_router_is_left_after_the_detection_time_of_bfd,
           bfd_counts_only_if_it_is_whole_and_comes_straight_from_the_router,
           a_leaf_that_returns_is_used_only_with_its_default_route,
           a_router_that_has_never_sent_a_default_route_is_used_beside_one_that_has,
           without_any_default_route_the_last_router_is_kept_for_a_while_and_then_all_are_used,
           a_family_with_default_routes_of_its_own_follows_those, a_gateway_that_is_no_peer_any_more_only_has_to_answer,
           a_drained_leaf_is_left_unless_no_other_can_deliver,
           a_family_with_default_routes_of_its_own_is_drained_by_those, each_of_the_most_gateways_can_be_the_last_one,
           a_drained_leaf_that_stops_is_in_maintenance_while_another_is_used)
