// One client port, several VIPs, one port of the VM: each connection is one of its own, at both ends.
#include <stdlib.h>

#include "hostagent/core/path/conntrack/opening.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define CLIENT "198.51.100.7"
#define VM "10.1.1.12"
#define ROUTER "192.0.2.1"

static const char *const vips[] = { "203.0.113.31", "203.0.113.32", "203.0.113.33" };

static struct agent_fixture f;
static bool is_ip6;
static uint8_t protocol;

// The next address of the family that is tested.
static const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void begin(uint32_t n_flows, bool of_ip6, uint8_t of)
{
	is_ip6 = of_ip6;
	protocol = of;
	fixture_init(&f, n_flows);
	if (is_ip6)
		fixture_add_ip6(&f);
	for (uint32_t i = 0; i < 3; i++)
		fixture_change(&f, test_put_vip(fixture_service(addr(vips[i]), addr(VM))));
}

static struct test_frame packet(const char *src, uint16_t src_port, const char *dst, uint16_t dst_port, uint8_t flags,
                                uint32_t n)
{
	struct test_tuple t = { .src = addr(src), .dst = addr(dst), .src_port = src_port, .dst_port = dst_port };
	return protocol == IP_PROTO_UDP ? test_udp(&t, NULL, n) : test_tcp(&t, flags, NULL, n);
}

static uint16_t vip_port(void)
{
	return protocol == IP_PROTO_UDP ? 53 : 80;
}

static uint16_t dip_port(void)
{
	return protocol == IP_PROTO_UDP ? 5353 : 8080;
}

static struct parsed expect_good(const struct agent_packet *p, enum agent_verdict verdict)
{
	char text[400];
	const char *wrong = NULL;
	struct parsed ip;
	ck_assert_msg(p->verdict == verdict, "%s", fixture_text(p, text, sizeof text));
	ck_assert_msg(test_checksums_ok(p->frame, p->len, &wrong), "wrong %s checksum: %s", wrong,
	              fixture_text(p, text, sizeof text));
	ck_assert_int_eq(test_parse(p->frame, p->len, &ip), DROP_NONE);
	return ip;
}

static struct agent_packet to_vip(const char *vip, uint16_t port, uint8_t flags, struct test_frame *frame)
{
	struct test_frame inner = packet(CLIENT, port, vip, vip_port(), flags, (flags & TCP_SYN) ? 0 : 40);
	*frame = fixture_encapsulate(addr("10.0.0.31"), addr(VM), &inner);
	return fixture_inbound(&f, frame);
}

// Returns the client port that the VM sees.
static uint16_t client_sends(const char *vip, uint16_t port, uint8_t flags)
{
	struct test_frame frame;
	struct agent_packet p = to_vip(vip, port, flags, &frame);
	struct parsed ip = expect_good(&p, AGENT_TO_VM);
	ck_assert_uint_eq(be16_to(ip.dst_port), dip_port());
	return be16_to(ip.src_port);
}

// To the client port that the VM sees: it must come from that VIP, to the client's own.
static void vm_sends(uint16_t shown, uint8_t flags, const char *vip, uint16_t port)
{
	struct test_frame frame = packet(VM, dip_port(), CLIENT, shown, flags, (flags & TCP_SYN) ? 0 : 40);
	memcpy(test_data(&frame), &FIXTURE_GATEWAY_MAC, MAC_BYTES);
	memcpy(test_data(&frame) + MAC_BYTES, &FIXTURE_VM2_MAC, MAC_BYTES);
	struct agent_packet p = fixture_outbound(&f, 1, &frame);
	struct parsed ip = expect_good(&p, AGENT_TO_UPLINK);
	struct test_frame want = packet(vip, vip_port(), CLIENT, port, flags, 0);
	struct parsed wanted;
	ck_assert_int_eq(test_parse(test_data(&want), want.len, &wanted), DROP_NONE);
	ck_assert_uint_eq(be16_to(ip.src_port), vip_port());
	ck_assert_uint_eq(be16_to(ip.dst_port), port);
	uint32_t n = is_ip6 ? 32 : 8; // both addresses, which are the last of the header
	ck_assert_mem_eq(p.frame + ip.l4_off - n, test_data(&want) + wanted.l4_off - n, n);
}

static void connect(const char *vip, uint16_t port, uint16_t *ret_shown)
{
	*ret_shown = client_sends(vip, port, TCP_SYN);
	vm_sends(*ret_shown, TCP_SYN | TCP_ACK, vip, port);
	ck_assert_uint_eq(client_sends(vip, port, TCP_ACK), *ret_shown);
	vm_sends(*ret_shown, TCP_ACK, vip, port);
}

static void expect_own_connections(uint16_t port)
{
	uint16_t shown[3];
	for (uint32_t i = 0; i < 3; i++)
		connect(vips[i], port, &shown[i]);
	ck_assert_uint_eq(shown[0], port);
	ck_assert(shown[1] != shown[0] && shown[2] != shown[0] && shown[2] != shown[1]);
	for (uint32_t i = 0; i < 3; i++) {
		ck_assert_uint_eq(shown[i] < 1024, port < 1024);
		ck_assert_uint_eq(client_sends(vips[i], port, TCP_ACK), shown[i]);
		vm_sends(shown[i], TCP_ACK, vips[i], port);
	}
	ck_assert_uint_eq(f.agent.counters.client_ports_changed, 2);
	ck_assert_uint_eq(f.agent.flows.n_flows, 3);
}

static const uint8_t protocols[] = { IP_PROTO_TCP, IP_PROTO_UDP };
static const uint16_t ports[] = { 40000, 1024, 65535, 1023, 53, 1, 0 };

START_TEST(each_answer_comes_from_the_vip_that_was_asked)
{
	for (uint32_t i = 0; i < 4 * 7; i++) {
		begin(64, (i & 1) != 0, protocols[i / 2 % 2]);
		expect_own_connections(ports[i / 4]);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_shown_port_that_another_connection_has_is_not_taken)
{
	uint16_t first, second, third;
	begin(64, false, IP_PROTO_TCP);
	connect(vips[0], 40000, &first);
	connect(vips[1], 40000, &second);
	fixture_fini(&f);
	begin(64, false, IP_PROTO_TCP);
	connect(vips[0], second, &first); // the client's own port by now
	ck_assert_uint_eq(first, second);
	connect(vips[0], 40000, &first);
	connect(vips[1], 40000, &third);
	ck_assert_uint_ne(third, second);
	vm_sends(second, TCP_ACK, vips[0], second);
	connect(vips[2], third, &first); // and the other way round: what the VM sees is taken
	ck_assert_uint_ne(first, third);
	fixture_fini(&f);
}
END_TEST

// A VM of this client that sends a FIN, and the client, too.
START_TEST(a_closed_connection_leaves_its_port_to_itself)
{
	uint16_t first, second;
	begin(64, false, IP_PROTO_TCP);
	connect(vips[0], 40000, &first);
	vm_sends(first, TCP_FIN | TCP_ACK, vips[0], 40000);
	ck_assert_uint_eq(client_sends(vips[0], 40000, TCP_FIN | TCP_ACK), first);
	connect(vips[1], 40000, &second); // the VM has it in TIME_WAIT, and would refuse a lower sequence number
	ck_assert_uint_ne(second, first);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_refused_connection_gives_its_port_back)
{
	uint16_t second;
	begin(64, false, IP_PROTO_TCP);
	ck_assert_uint_eq(client_sends(vips[0], 40000, TCP_SYN), 40000);
	vm_sends(40000, TCP_RST | TCP_ACK, vips[0], 40000);
	connect(vips[1], 40000, &second);
	ck_assert_uint_eq(second, 40000);
	ck_assert_uint_eq(f.agent.flows.n_flows, 1);
	fixture_fini(&f);
}
END_TEST

// About what the VM sent to the shown port, from a router; and about what the client sent, from the VM.
static void expect_errors(uint16_t shown)
{
	uint8_t type = is_ip6 ? ICMP6_UNREACHABLE : ICMP_UNREACHABLE;
	struct test_frame sent = packet(vips[1], vip_port(), CLIENT, 40000, TCP_ACK, 40);
	struct test_tuple to = { .src = addr(ROUTER), .dst = addr(vips[1]) };
	struct test_frame error = test_icmp_error(&to, type, 1, &sent, UINT32_MAX);
	struct test_frame frame = fixture_encapsulate(addr("10.0.0.31"), addr(VM), &error);
	struct agent_packet p = fixture_inbound(&f, &frame);
	(void)expect_good(&p, AGENT_TO_VM);
	struct test_frame seen = packet(VM, dip_port(), CLIENT, shown, TCP_ACK, 40);
	uint32_t n = seen.len - ETH_BYTES;
	ck_assert_mem_eq(p.frame + p.len - n, test_data(&seen) + ETH_BYTES, n); // to the last bit of its checksums

	struct test_frame got = packet(CLIENT, shown, VM, dip_port(), TCP_ACK, 40);
	struct test_tuple from = { .src = addr(VM), .dst = addr(CLIENT), .src_mac = &FIXTURE_VM2_MAC };
	from.dst_mac = &FIXTURE_GATEWAY_MAC;
	error = test_icmp_error(&from, type, 4, &got, UINT32_MAX);
	p = fixture_outbound(&f, 1, &error);
	(void)expect_good(&p, AGENT_TO_UPLINK);
	struct test_frame of_client = packet(CLIENT, 40000, vips[1], vip_port(), TCP_ACK, 40);
	ck_assert_mem_eq(p.frame + p.len - n, test_data(&of_client) + ETH_BYTES, n);
}

START_TEST(icmp_errors_are_about_the_ports_that_their_receiver_knows)
{
	for (uint32_t i = 0; i < 4; i++) {
		uint16_t first, second;
		begin(64, (i & 1) != 0, protocols[i / 2]);
		connect(vips[0], 40000, &first);
		connect(vips[1], 40000, &second);
		expect_errors(second);
		fixture_fini(&f);
	}
}
END_TEST

// Both halves of a datagram; only the first one has ports.
static void expect_halves(uint16_t shown)
{
	struct test_tuple in = { .src = addr(CLIENT), .dst = addr(vips[1]), .src_port = 40000, .dst_port = 53 };
	struct test_tuple out = { .src = addr(VM), .dst = addr(CLIENT), .src_port = 5353, .dst_port = shown };
	out.src_mac = &FIXTURE_VM2_MAC;
	out.dst_mac = &FIXTURE_GATEWAY_MAC;
	for (uint32_t half = 0; half < 2; half++) {
		struct test_frame inner = test_udp(&in, NULL, 64);
		struct test_frame reply = test_udp(&out, NULL, 64);
		test_set_fragment(&inner, half == 0 ? 0 : 9, half == 0);
		test_set_fragment(&reply, half == 0 ? 0 : 9, half == 0);
		struct test_frame frame = fixture_encapsulate(addr("10.0.0.31"), addr(VM), &inner);
		struct agent_packet p = fixture_inbound(&f, &frame);
		struct agent_packet q = fixture_outbound(&f, 1, &reply);
		const uint32_t l4_off = ETH_BYTES + (is_ip6 ? IP6_BYTES + IP6_FRAGMENT_BYTES : IP4_BYTES);
		ck_assert(p.verdict == AGENT_TO_VM && q.verdict == AGENT_TO_UPLINK);
		if (half == 0) {
			ck_assert_uint_eq(be16_to(load16(p.frame + l4_off)), shown);
			ck_assert_uint_eq(be16_to(load16(q.frame + l4_off + 2)), 40000);
		}
	}
	ck_assert_uint_eq(f.agent.counters.fragments, 2);
}

START_TEST(fragments_are_shown_the_same_port)
{
	for (uint32_t i = 0; i < 2; i++) {
		uint16_t first, second;
		begin(64, i == 1, IP_PROTO_UDP);
		connect(vips[0], 40000, &first);
		connect(vips[1], 40000, &second);
		expect_halves(second);
		fixture_fini(&f);
	}
}
END_TEST

// The next one of the agent itself, with the ports that its receiver knows.
static void expect_idle_frame(enum agent_verdict verdict, uint16_t src_port, uint16_t dst_port)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	struct agent_packet p;
	ck_assert(agent_next_idle_frame(&f.agent, frame, &p));
	struct parsed ip = expect_good(&p, verdict);
	ck_assert_uint_eq(be16_to(ip.src_port), src_port);
	ck_assert_uint_eq(be16_to(ip.dst_port), dst_port);
}

START_TEST(a_silent_connection_is_reset_at_both_ends)
{
	for (uint32_t i = 0; i < 2; i++) {
		uint16_t first, second;
		begin(64, i == 1, IP_PROTO_TCP);
		struct vip_config *v = fixture_service(addr(vips[1]), addr(VM));
		v->idle_tcp_s = 600;
		v->idle_resets = true;
		fixture_change(&f, test_put_vip(v));
		connect(vips[0], 40000, &first);
		connect(vips[1], 40000, &second);
		fixture_pass(&f, 600);
		expect_idle_frame(AGENT_TO_VM, second, 8080); // its answer has the numbers
		struct test_frame answer = packet(VM, 8080, CLIENT, second, TCP_ACK, 0);
		memcpy(test_data(&answer), &FIXTURE_GATEWAY_MAC, MAC_BYTES);
		memcpy(test_data(&answer) + MAC_BYTES, &FIXTURE_VM2_MAC, MAC_BYTES);
		struct agent_packet p = fixture_outbound(&f, 1, &answer);
		ck_assert_uint_eq(be16_to(expect_good(&p, AGENT_TO_VM).src_port), second);
		expect_idle_frame(AGENT_TO_UPLINK, 80, 40000);
		fixture_fini(&f);
	}
}
END_TEST

// The flow table is a file: the next process goes on with it, and so does a larger table.
static void expect_restart(uint32_t capacity)
{
	uint16_t shown[2];
	connect(vips[0], 40000, &shown[0]);
	connect(vips[1], 40000, &shown[1]);
	struct flow_table next;
	struct error err = { 0 };
	ck_assert_msg(
		flow_table_attach(&next, f.block, flow_table_bytes(64), 64, TEST_OWNER, f.handles, at_s(1000), &err) == 0, "%s",
		err.text);
	void *larger = flow_block_create(capacity);
	struct flow_table copy;
	flow_table_init(&copy, larger, capacity, TEST_SEED + 1, TEST_OWNER, f.handles, at_s(1000));
	ck_assert_uint_eq(flow_table_copy(&copy, &next), 0);
	const struct flow_table *tables[] = { &next, &copy };
	for (uint32_t i = 0; i < 2; i++) {
		ck_assert_uint_eq(tables[i]->n_escaped, 1);
		agent_use_flows(&f.agent, tables[i]);
		for (uint32_t k = 0; k < 2; k++) {
			ck_assert_uint_eq(client_sends(vips[k], 40000, TCP_ACK), shown[k]);
			vm_sends(shown[k], TCP_ACK, vips[k], 40000);
		}
		ck_assert_uint_eq(f.agent.flows.n_flows, 2); // and none was made anew
	}
	free(larger);
}

START_TEST(a_restart_keeps_them)
{
	for (uint32_t i = 0; i < 4; i++) {
		begin(64, (i & 1) != 0, protocols[i / 2]);
		expect_restart(128);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_table_in_which_a_shown_port_is_damaged_is_refused)
{
	uint32_t n_refused = 0;
	begin(64, false, IP_PROTO_TCP);
	uint16_t first, second;
	connect(vips[0], 40000, &first);
	connect(vips[1], 40000, &second);
	struct flow_entry *e = &f.agent.flows.entries[1];
	ck_assert(flow_entry_has_shown_port(e));
	for (uint32_t bit = 0; bit < 16; bit++) {
		struct flow_table next;
		e->shown_port ^= (be16)(1u << bit);
		n_refused += flow_table_attach(&next, f.block, flow_table_bytes(64), 64, TEST_OWNER, f.handles, at_s(1000),
		                               NULL) == ERR_MALFORMED;
		e->shown_port ^= (be16)(1u << bit);
	}
	ck_assert_uint_eq(n_refused, 16);
	fixture_fini(&f);
}
END_TEST

// Every privileged port of the client is in use: the VM is asked, as it is when a client comes again to the same VIP.
START_TEST(without_a_free_port_the_vm_is_asked)
{
	begin(4096, false, IP_PROTO_TCP);
	uint16_t shown;
	for (uint16_t port = 1; port < 1024; port++)
		connect(vips[0], port, &shown);
	ck_assert_uint_eq(client_sends(vips[1], 700, TCP_SYN), 700);
	ck_assert_uint_eq(f.agent.flows.n_flows, 1023);
	vm_sends(700, TCP_ACK, vips[0], 700); // what the VM says to a SYN inside its connection (RFC 5961 section 4)
	ck_assert_uint_eq(client_sends(vips[0], 700, TCP_RST), 700); // which the client has lost
	connect(vips[1], 700, &shown);
	ck_assert_uint_eq(shown, 700);
	struct test_frame frame;
	struct agent_packet p = to_vip(vips[2], 701, TCP_ACK, &frame); // in the middle of a connection nobody is asked
	ck_assert_int_eq(p.reason, DROP_FLOW_CONFLICT);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent shown port", each_answer_comes_from_the_vip_that_was_asked,
           a_shown_port_that_another_connection_has_is_not_taken, a_closed_connection_leaves_its_port_to_itself,
           a_refused_connection_gives_its_port_back, icmp_errors_are_about_the_ports_that_their_receiver_knows,
           fragments_are_shown_the_same_port, a_silent_connection_is_reset_at_both_ends, a_restart_keeps_them,
           a_table_in_which_a_shown_port_is_damaged_is_refused, without_a_free_port_the_vm_is_asked)
