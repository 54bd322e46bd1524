// What ends at a VM's first hop: pings of the gateway, and source routes.
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define VM "10.1.1.11"
#define VM6 "2001:db8::10:1:1:11"
#define SERVER "198.51.100.80"
#define WHOLE "203.0.113.51"

enum way { PLAIN, SNAT, WHOLE_VIP, ON_INTERFACE, N_WAYS };

static struct agent_fixture f;

// Returns the VM's source address.
static const char *begin(enum way way)
{
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	if (way == SNAT) {
		fixture_add_snat(&f, NULL);
		fixture_lease(&f, "203.0.113.20", VM, 1024, 64, 1);
	}
	for (int is_ip6 = 0; way >= WHOLE_VIP && is_ip6 < 2; is_ip6++) {
		struct vip_config *vip = test_empty_vip(is_ip6 ? fixture_ip6(WHOLE) : WHOLE);
		vip->vm = (struct vip_vm){ .dip = test_addr(is_ip6 ? VM6 : VM), .as_is = way == ON_INTERFACE };
		fixture_change(&f, test_put_valid_vip(vip));
	}
	return way == ON_INTERFACE ? WHOLE : VM;
}

static struct test_tuple from_vm(const char *src, const char *dst)
{
	return (struct test_tuple){ .src = src,
		                        .dst = dst,
		                        .src_port = 4000,
		                        .dst_port = 80,
		                        .src_mac = &FIXTURE_VM1_MAC,
		                        .dst_mac = &FIXTURE_GATEWAY_MAC };
}

// ---- The gateway ----

enum piece { ALL, FIRST, LATER };

static bool is_answered(const char *src, const char *dst, enum piece piece)
{
	const bool is_ip6 = strchr(src, ':') != NULL;
	const struct test_tuple there = from_vm(src, dst);
	const struct test_tuple back = { .src = dst, .dst = src, .src_mac = there.dst_mac, .dst_mac = there.src_mac };
	const uint8_t echo = is_ip6 ? ICMP6_ECHO : ICMP_ECHO;
	const uint8_t reply = is_ip6 ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY;
	struct test_frame frame = test_icmp(&there, echo, 0, 7, 1, NULL, 32);
	struct test_frame want = test_icmp(&back, piece == LATER ? echo : reply, 0, 7, 1, NULL, 32);
	if (piece != ALL) {
		test_set_fragment(&frame, piece == LATER ? 5 : 0, piece == FIRST);
		test_set_fragment(&want, piece == LATER ? 5 : 0, piece == FIRST);
	}
	const struct agent_packet p = fixture_outbound(&f, 0, &frame);
	return p.verdict == AGENT_TO_VM && p.port == 0 && p.len == want.len &&
	       memcmp(p.frame, test_data(&want), p.len) == 0;
}

START_TEST(the_gateway_answers_behind_closed_walls_on_every_way_out)
{
	for (enum way way = 0; way < N_WAYS; way++) {
		const char *src = begin(way);
		fixture_close_walls(&f);
		fixture_change(&f, test_put_group("shop", "none", ""));
		fixture_change(&f, test_put_policy(VM, "shop", "none"));
		for (enum piece piece = ALL; piece <= LATER; piece++) {
			ck_assert(is_answered(src, "169.254.0.1", piece));
			ck_assert(is_answered(src, "10.1.1.1", piece));
			ck_assert(is_answered(fixture_ip6(src), "fe80::1", piece));
			ck_assert(is_answered(fixture_ip6(src), "2001:db8::1", piece));
			ck_assert(is_answered("fe80::77", "fe80::1", piece));
		}
		ck_assert_uint_eq(f.agent.counters.gateway_echoes, 10);
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(no_other_address_answers_and_no_other_source_is_answered)
{
	(void)begin(PLAIN);
	fixture_close_walls(&f);
	ck_assert(!is_answered(VM, "10.1.1.2", ALL) && !is_answered(VM, "10.1.2.1", ALL) &&
	          !is_answered(VM6, "fe80::2", ALL));
	ck_assert(!is_answered(VM, "10.0.0.21", ALL));
	ck_assert_uint_eq(f.agent.counters.drops[DROP_INFRASTRUCTURE], 1);
	ck_assert(!is_answered("10.1.1.12", "169.254.0.1", ALL) && !is_answered("2001:db8::bad", "fe80::1", ALL));
	ck_assert_uint_eq(f.agent.counters.drops[DROP_SPOOFED_SOURCE], 2);
	fixture_change(&f, test_put_valid_vip(fixture_service("203.0.113.60", "10.1.1.1")));
	ck_assert(!is_answered(VM, "10.1.1.1", ALL)); // it is a DIP
	fixture_fini(&f);
}
END_TEST

START_TEST(the_gateway_of_the_attachment_replaces_the_customary_one)
{
	const struct ip_addr vm = test_addr(VM);
	(void)begin(PLAIN);
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &vm), .dip = *store_lookup_dip(&f.store, &vm) };
	c.dip.gateway = test_addr("10.1.1.254");
	c.dip.subnet_bits = 24;
	fixture_change(&f, c);
	ck_assert(is_answered(VM, "10.1.1.254", ALL) && !is_answered(VM, "10.1.1.1", ALL));
	fixture_fini(&f);
}
END_TEST

// ---- Source routes ----

enum kind { SYN, LARGE, UDP, FRAGMENT, ECHO, GRE, N_KINDS };

static struct agent_packet send_kind(const char *src, const char *dst, enum kind kind, const uint8_t options[12])
{
	struct test_tuple t = from_vm(src, dst);
	t.ip_options_bytes = 12;
	struct test_frame frame =
		kind <= LARGE ? test_tcp(&t, kind == SYN ? TCP_SYN : TCP_ACK, NULL, 200) : test_udp(&t, NULL, 8);
	if (kind >= ECHO)
		frame = kind == ECHO ? test_icmp(&t, ICMP_ECHO, 0, 7, 1, NULL, 8) : test_ip_proto(&t, 47, options, 8);
	memcpy(test_data(&frame) + ETH_BYTES + IP4_BYTES, options, 12);
	test_fix_checksums(&frame);
	if (kind == FRAGMENT)
		test_set_fragment(&frame, 0, true);
	struct agent_packet p = { .frame = test_data(&frame),
		                      .len = frame.len | (kind == LARGE ? AGENT_LARGE : 0),
		                      .segment_bytes = kind == LARGE ? 100 : 0 };
	agent_outbound(&f.agent, &p, 1);
	return p;
}

static enum drop_reason send_options(const char *src, const char *dst, enum kind kind, const uint8_t options[12])
{
	const struct agent_packet p = send_kind(src, dst, kind, options);
	ck_assert(p.reason != DROP_SOURCE_ROUTE || p.verdict == AGENT_DROP);
	return p.reason;
}

START_TEST(no_source_route_of_ipv4_leaves_not_even_in_a_known_flow)
{
	static const uint8_t harmless[12] = { 1, 7, 7, 4, 131, 137, 0, 1, 0, 131 }; // Record Route, and bytes after the end
	static const uint8_t refused[][12] = {
		{ 131, 7, 4, 10, 0, 0, 21 },
		{ 148, 4, 0, 0, 1, 137, 7, 4, 10, 0, 0, 21 },
		{ 68, 0, 131, 7, 4, 10, 0, 0, 21 },
		{ 68, 13 },
		{ 68, 11, [11] = 68 },
	};
	const uint32_t n_refused = sizeof refused / sizeof *refused;
	for (enum way way = 0; way < N_WAYS; way++) {
		const char *src = begin(way);
		for (enum kind kind = 0; kind < N_KINDS; kind++) {
			ck_assert_int_ne(send_options(src, SERVER, kind, harmless), DROP_SOURCE_ROUTE);
			for (uint32_t i = 0; i < n_refused; i++) {
				ck_assert_int_eq(send_options(src, SERVER, kind, refused[i]), DROP_SOURCE_ROUTE);
				ck_assert_int_eq(send_options(src, "10.1.1.12", kind, refused[i]), DROP_SOURCE_ROUTE);
			}
		}
		ck_assert_uint_eq(f.agent.counters.drops[DROP_SOURCE_ROUTE], 2 * n_refused * (N_KINDS + 1));
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(no_header_of_ipv6_hides_a_source_route)
{
	static const struct {
		uint8_t first;
		uint8_t headers[48];
		uint32_t segments_left_at;
	} rows[] = {
		{ IP_PROTO_ROUTING, { 47, 2, 4 }, 3 },
		{ IP_PROTO_FRAGMENT, { IP_PROTO_ROUTING, 0, 0, 1, [8] = 47, 2, 4 }, 11 },
		{ 51, { IP_PROTO_ROUTING, 2, [16] = 47, 2, 4 }, 19 }, // behind an Authentication header
	};
	for (enum way way = 0; way < N_WAYS; way++) {
		const char *src = begin(way);
		for (size_t i = 0; i < 2 * sizeof rows / sizeof *rows; i++) {
			const struct test_tuple t = from_vm(fixture_ip6(src), fixture_ip6(SERVER));
			struct test_frame frame = test_ip_proto(&t, rows[i / 2].first, rows[i / 2].headers, sizeof rows->headers);
			test_data(&frame)[ETH_BYTES + IP6_BYTES + rows[i / 2].segments_left_at] = i % 2;
			ck_assert_int_eq(fixture_outbound(&f, 0, &frame).reason, i % 2 != 0 ? DROP_IP6_EXTENSION : DROP_NONE);
		}
		fixture_fini(&f);
	}
}
END_TEST

// ---- Link-local destinations ----

#define LINK_LOCAL "169.254.77.7"

static void set_link_local(enum wall_setting setting)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
	c.settings.link_local = (uint8_t)setting;
	c.settings.n_no_snat = 0;
	fixture_change(&f, c);
}

static struct agent_packet send_datagram(const char *src, const char *dst, uint16_t port)
{
	struct test_tuple t = from_vm(src, dst);
	t.dst_port = port;
	struct test_frame frame = test_udp(&t, NULL, 8);
	return fixture_outbound(&f, 0, &frame);
}

START_TEST(a_setting_closes_link_local_addresses_and_nothing_else)
{
	static const uint8_t no_options[12];
	for (enum way way = 0; way < N_WAYS; way++) {
		const char *src = begin(way);
		set_link_local(WALL_CLOSED);
		for (enum kind kind = 0; kind < N_KINDS; kind++)
			ck_assert_int_ne(send_kind(src, LINK_LOCAL, kind, no_options).verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(send_datagram(src, "169.254.0.0", 80).reason, DROP_INFRASTRUCTURE);
		ck_assert_int_eq(send_datagram(src, "169.254.255.255", 80).reason, DROP_INFRASTRUCTURE);
		ck_assert_int_eq(send_datagram(src, "169.253.255.255", 80).verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(send_datagram(src, "169.255.0.0", 80).verdict, AGENT_TO_UPLINK);
		ck_assert_int_ne(send_datagram(src, "10.0.0.31", 80).reason, DROP_INFRASTRUCTURE);
		ck_assert_int_ne(send_datagram(VM, "169.254.0.1", 67).reason, DROP_INFRASTRUCTURE); // DHCP
		ck_assert(is_answered(src, "169.254.0.1", ALL));
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_new_site_closes_link_local_addresses_except_for_listed_services)
{
	(void)begin(PLAIN);
	ck_assert_int_eq(send_datagram(VM, LINK_LOCAL, 80).verdict, AGENT_TO_UPLINK);
	fixture_close_walls(&f);
	ck_assert_int_eq(send_datagram(VM, LINK_LOCAL, 80).reason, DROP_INFRASTRUCTURE);
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
	c.settings.open[c.settings.n_open++].traffic =
		(struct traffic){ .peers = { { test_addr(LINK_LOCAL), 32 }, true }, .protocol = TRAFFIC_ANY };
	fixture_change(&f, c);
	ck_assert_int_eq(send_datagram(VM, LINK_LOCAL, 80).verdict, AGENT_TO_UPLINK);
	ck_assert_int_eq(send_datagram(VM, "169.254.77.8", 80).reason, DROP_INFRASTRUCTURE);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_new_site_closes_the_other_addresses_of_its_nodes)
{
	for (int is_mux = 0; is_mux < 2; is_mux++) {
		struct change node = test_put_node(is_mux ? OBJECT_MUX : OBJECT_HOST, "other", "10.0.0.77");
		node.node.other_addresses[node.node.n_other_addresses++] = (struct ip_prefix){ test_addr(SERVER), 32 };
		node.node.other_addresses[node.node.n_other_addresses++] =
			(struct ip_prefix){ test_addr(fixture_ip6(SERVER)), 128 };
		(void)begin(PLAIN);
		fixture_change(&f, node);
		fixture_close_walls(&f);
		ck_assert_int_eq(send_datagram(VM, SERVER, 22).reason, DROP_INFRASTRUCTURE);
		ck_assert_int_eq(send_datagram(VM6, fixture_ip6(SERVER), 22).reason, DROP_INFRASTRUCTURE);
		struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
		c.settings.other_addresses = WALL_OPEN;
		fixture_change(&f, c);
		ck_assert_int_eq(send_datagram(VM, SERVER, 22).verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(send_datagram(VM, "10.0.0.77", 22).reason, DROP_INFRASTRUCTURE);
		fixture_fini(&f);
	}
}
END_TEST

// ---- The operator's rules ----

static struct agent_packet send_segment(const char *src, const char *dst, uint8_t flags)
{
	const struct test_tuple t = from_vm(src, dst);
	struct test_frame frame = test_tcp(&t, flags, nullptr, 0);
	return fixture_outbound(&f, 0, &frame);
}

START_TEST(a_blocked_port_is_closed_on_every_way_out)
{
	static const uint8_t no_options[12];
	for (enum way way = 0; way < N_WAYS; way++) {
		const char *src = begin(way);
		fixture_change(&f, test_put_blocked(&f.store.settings, "out tcp 80 to anywhere"));
		fixture_change(&f, test_put_blocked(&f.store.settings, "out udp 80 to anywhere"));
		for (enum kind kind = 0; kind < ECHO; kind++)
			ck_assert_int_ne(send_kind(src, SERVER, kind, no_options).verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(send_segment(src, SERVER, TCP_SYN).reason, DROP_BLOCKED);
		ck_assert_int_eq(send_segment(fixture_ip6(src), fixture_ip6(SERVER), TCP_SYN).reason, DROP_BLOCKED);
		ck_assert_int_eq(send_datagram(src, SERVER, 80).reason, DROP_BLOCKED);
		ck_assert_int_eq(send_datagram(src, SERVER, 81).verdict, AGENT_TO_UPLINK);
		fixture_change(&f, test_put_exempt(&f.store.settings, "out any to " SERVER "/32"));
		ck_assert_int_eq(send_segment(src, SERVER, TCP_SYN).verdict, AGENT_TO_UPLINK);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_new_rule_ends_open_connections_on_every_way_out)
{
	for (int i = 0; i < 2 * N_WAYS; i++) {
		const char *src = begin((enum way)(i / 2));
		if (i % 2 != 0) // its connections have flows then
			fixture_change(&f, test_put_closed(VM, "shop"));
		ck_assert_int_eq(send_segment(src, SERVER, TCP_SYN).verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(send_segment(src, SERVER, TCP_ACK).verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(send_datagram(src, SERVER, 80).verdict, AGENT_TO_UPLINK);
		fixture_change(&f, test_put_blocked(&f.store.settings, "out any to " SERVER "/32"));
		fixture_pass(&f, 1);
		ck_assert_int_ne(send_segment(src, SERVER, TCP_ACK).verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(send_datagram(src, SERVER, 80).reason, DROP_BLOCKED);
		fixture_fini(&f);
	}
}
END_TEST

SUITE_MAIN("a VM's first hop", a_setting_closes_link_local_addresses_and_nothing_else,
           a_new_site_closes_link_local_addresses_except_for_listed_services,
           a_new_site_closes_the_other_addresses_of_its_nodes, a_blocked_port_is_closed_on_every_way_out,
           a_new_rule_ends_open_connections_on_every_way_out, the_gateway_answers_behind_closed_walls_on_every_way_out,
           no_other_address_answers_and_no_other_source_is_answered,
           the_gateway_of_the_attachment_replaces_the_customary_one,
           no_source_route_of_ipv4_leaves_not_even_in_a_known_flow, no_header_of_ipv6_hides_a_source_route)
