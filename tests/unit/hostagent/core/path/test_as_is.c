// The life of as_is flows: restarts, moves and changes of their endpoint. tests/golden has their packets.
#include "hostagent/core/path/moves/flow_copy.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define CLIENT "198.51.100.7"
#define VIP "203.0.113.80"
#define DIP "10.1.1.11"
#define IN_BOTH_FAMILIES for (family = 4; family <= 6 && begin(); fixture_fini(&f), family += 2)

enum { N_FLOWS = 64, GRE = 47 };

static const uint8_t protocols[] = { IP_PROTO_TCP, IP_PROTO_UDP, GRE };
static struct agent_fixture f;
static int family;

static const char *of(const char *ip4)
{
	return family == 6 ? fixture_ip6(ip4) : ip4;
}

static struct test_frame packet(uint8_t protocol, enum flow_direction direction, uint8_t flags)
{
	const uint16_t port = protocol == IP_PROTO_TCP ? 80 : 53;
	struct test_tuple t = { .src = of(CLIENT), .dst = of(VIP), .src_port = 4000, .dst_port = port };
	if (direction == FLOW_REPLY)
		t = vm_tuple(of(VIP), port, of(CLIENT), 4000);
	if (protocol == IP_PROTO_TCP)
		return test_tcp(&t, flags, NULL, 20);
	return protocol == IP_PROTO_UDP ? test_udp(&t, NULL, 24) : test_ip_proto(&t, protocol, NULL, 24);
}

// The packet must pass unchanged. Returns the path that it took.
static enum agent_wait pass(uint8_t protocol, enum flow_direction direction, uint8_t flags)
{
	struct test_frame wanted = packet(protocol, direction, flags);
	struct test_frame frame = direction == FLOW_REPLY ? wanted : fixture_encapsulate(of("10.0.0.31"), of(DIP), &wanted);
	const struct agent_packet p =
		direction == FLOW_REPLY ? fixture_outbound(&f, 0, &frame) : fixture_inbound(&f, &frame);
	ck_assert_int_eq(p.verdict, direction == FLOW_REPLY ? AGENT_TO_UPLINK : AGENT_TO_VM);
	ck_assert_mem_eq(p.frame + ETH_BYTES, test_data(&wanted) + ETH_BYTES, wanted.len - ETH_BYTES);
	return p.wait;
}

static void make_host(void)
{
	fixture_init(&f, N_FLOWS);
	fixture_add_ip6(&f);
	fixture_change(&f, test_put_valid_vip(fixture_as_is(of(VIP))));
}

static bool begin(void)
{
	make_host();
	for (size_t i = 0; i < sizeof protocols; i++) {
		pass(protocols[i], FLOW_INBOUND, TCP_SYN);
		pass(protocols[i], FLOW_REPLY, TCP_SYN | TCP_ACK);
		pass(protocols[i], FLOW_INBOUND, TCP_ACK);
	}
	return true;
}

// None is picked up anew, and those with ports take the burst path.
static void expect_flows_go_on(void)
{
	const uint64_t n_opened = f.agent.counters.flows_as_is;
	for (size_t i = 0; i < sizeof protocols; i++)
		for (enum flow_direction direction = FLOW_INBOUND; direction <= FLOW_REPLY; direction++)
			ck_assert((pass(protocols[i], direction, TCP_ACK) == WAIT_SCALAR) == (protocols[i] == GRE));
	ck_assert_uint_eq(f.agent.counters.flows_as_is, n_opened);
	ck_assert_uint_eq(f.agent.flows.n_as_is, sizeof protocols);
}

START_TEST(flows_survive_a_restart)
{
	IN_BOTH_FAMILIES
	{
		struct flow_table next;
		ck_assert_int_eq(flow_table_attach(&next, f.block, flow_table_bytes(N_FLOWS), N_FLOWS, TEST_OWNER, f.handles,
		                                   f.agent.now, NULL),
		                 0);
		agent_use_flows(&f.agent, &next);
		expect_flows_go_on();
	}
}
END_TEST

START_TEST(flows_move_with_their_vm)
{
	static struct move_message m;
	static uint8_t bytes[MOVE_MESSAGE_BYTES_MAX];
	IN_BOTH_FAMILIES
	{
		const struct flow_entry first = f.agent.flows.entries[0];
		m = (struct move_message){ .kind = MOVE_FLOWS, .dip = test_addr(of(DIP)) };
		ck_assert(
			flow_copy_read(&f.agent, &(struct flow_copy){ .dip = first.dip, .sent = (uint32_t[N_FLOWS]){ 0 } }, &m));
		ck_assert_int_eq(move_wire_read(bytes, move_wire_write(&m, bytes), &m), 0);
		fixture_fini(&f);
		make_host();
		for (uint32_t i = 0; i < m.n_records; i++)
			m.records[i].vip_ref = first.vip;
		ck_assert_uint_eq(flow_copy_admit(&f.agent, &f.store, first.dip, &m), 0);
		ck_assert_uint_eq(flow_copy_take(&f.agent, first.dip, &m, true), 0);
		expect_flows_go_on();
		m.records[0].shown_port = 1;
		ck_assert_int_eq(move_wire_read(bytes, move_wire_write(&m, bytes), &m), ERR_MALFORMED);
	}
}
END_TEST

START_TEST(flows_outlast_the_field_and_end_with_their_vip)
{
	IN_BOTH_FAMILIES
	{
		struct vip_config *vip = fixture_as_is(of(VIP));
		for (uint32_t i = 0; i < vip->n_endpoints; i++)
			vip->endpoints[i].as_is = false;
		fixture_change(&f, test_put_valid_vip(vip));
		fixture_pass(&f, 2);
		expect_flows_go_on();
		fixture_change(&f, test_delete(OBJECT_VIP, of(VIP)));
		struct test_frame late = packet(IP_PROTO_TCP, FLOW_REPLY, TCP_ACK);
		ck_assert_int_eq(fixture_outbound(&f, 0, &late).reason, DROP_SPOOFED_SOURCE);
		fixture_pass(&f, 2);
		ck_assert_uint_eq(f.agent.flows.n_flows + f.agent.flows.n_as_is + f.agent.flows.n_escaped, 0);
	}
}
END_TEST

START_TEST(another_vm_of_the_vip_cannot_continue_a_datagram)
{
	IN_BOTH_FAMILIES
	{
		struct test_frame first = packet(IP_PROTO_UDP, FLOW_REPLY, 0);
		struct test_frame last = first;
		test_set_fragment(&first, 0, true);
		test_set_fragment(&last, 32, false);
		struct test_frame foreign = last;
		memcpy(test_data(&foreign) + MAC_BYTES, &FIXTURE_VM2_MAC, MAC_BYTES);
		ck_assert_int_eq(fixture_outbound(&f, 0, &first).verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(fixture_outbound(&f, 1, &foreign).verdict, AGENT_HOLD_FRAGMENT);
		ck_assert_int_eq(fixture_outbound(&f, 0, &last).verdict, AGENT_TO_UPLINK);
	}
}
END_TEST

START_TEST(the_question_about_an_idle_flow_goes_to_the_vip)
{
	IN_BOTH_FAMILIES
	{
		uint8_t room[AGENT_FRAME_BYTES_MAX];
		char text[256];
		struct agent_packet p;
		struct vip_config *vip = fixture_as_is(of(VIP));
		vip->idle_tcp_s = 60;
		vip->idle_resets = true;
		fixture_change(&f, test_put_valid_vip(vip));
		for (int second = 0; !agent_next_idle_frame(&f.agent, room, &p); second++) {
			ck_assert_int_lt(second, 100);
			fixture_pass(&f, 1);
		}
		ck_assert_ptr_nonnull(strstr(fixture_text(&p, text, sizeof text), of(VIP)));
	}
}
END_TEST

START_TEST(replies_count_against_the_egress_limit_of_the_dip)
{
	IN_BOTH_FAMILIES
	{
		uint32_t n_passed = 0;
		struct change limit = test_put_policy(of(DIP), "shop", "");
		limit.policy->egress_pps = 1000;
		fixture_change(&f, limit);
		for (int i = 0; i < 2000; i++) {
			struct test_frame frame = packet(IP_PROTO_UDP, FLOW_REPLY, 0);
			const struct agent_packet p = fixture_outbound(&f, 0, &frame);
			n_passed += p.verdict == AGENT_TO_UPLINK && p.hold_slot == 0;
		}
		ck_assert(n_passed > 0 && n_passed <= 1000);
	}
}
END_TEST

START_TEST(a_client_learns_the_mtu_of_the_vm)
{
	IN_BOTH_FAMILIES
	{
		const struct test_tuple t = { .src = of(CLIENT), .dst = of(VIP), .src_port = 4000, .dst_port = 80 };
		struct test_frame inner = test_tcp(&t, TCP_ACK, NULL, 1300);
		if (family == 4)
			((struct ip4_header *)(test_data(&inner) + ETH_BYTES))->fragment = be16_from(IP4_DONT_FRAGMENT);
		struct test_frame frame = fixture_encapsulate(of("10.0.0.31"), of(DIP), &inner);
		agent_put_port_mtus(&f.agent, (const uint16_t[AGENT_PORTS_MAX]){ 1280 });
		const struct agent_packet p = fixture_inbound(&f, &frame);
		ck_assert(p.verdict == AGENT_TO_UPLINK && p.reason == DROP_TOO_BIG_FOR_VM);
	}
}
END_TEST

SUITE_MAIN("as_is endpoints", flows_survive_a_restart, flows_move_with_their_vm,
           flows_outlast_the_field_and_end_with_their_vip, another_vm_of_the_vip_cannot_continue_a_datagram,
           the_question_about_an_idle_flow_goes_to_the_vip, replies_count_against_the_egress_limit_of_the_dip,
           a_client_learns_the_mtu_of_the_vm)
