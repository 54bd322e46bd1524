// SNAT for DIPs that send from the VIP. Both VMs are in the lists of A and B, and in the fixture's ordinary ones.
#include "common/base/text.h"
#include "common/packet/sctp.h"
#include "hostagent/core/path/moves/flow_copy.h"
#include "hostagent/core/snat/snat_state.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define A "203.0.113.80"
#define B "203.0.113.81"
#define ORDINARY "203.0.113.20"
#define REMOTE "198.51.100.7"
#define IN_BOTH_FAMILIES for (family = 4; family <= 6 && begin(); fixture_fini(&f), family += 2)

enum { N_FLOWS = 256, PORT = 40000, LEASED = 2048 };

static const char *const dips[] = { "10.1.1.11", "10.1.1.12" };
static const uint8_t protocols[] = { IP_PROTO_TCP, IP_PROTO_UDP, IP_PROTO_ICMP };
static struct agent_fixture f;
static struct test_frame frame;
static int family;

struct connection {
	const char *from;
	uint16_t vm;
	uint8_t protocol;
	uint16_t port;
	uint16_t leased;
};

static const char *of(const char *ip4)
{
	return family == 6 ? fixture_ip6(ip4) : ip4;
}

static void put(const char *vip, uint32_t n_dips, bool as_is)
{
	struct vip_config *v = fixture_snat_as_is(fixture_as_is(of(vip)));
	v->n_snat_dips = n_dips;
	v->snat.as_is = as_is;
	v->snat.prealloc_ports = 8;
	fixture_change(&f, test_put_valid_vip(v));
}

static void lease_all(void)
{
	for (uint16_t i = 0; i < 4; i++)
		fixture_lease(&f, of(i < 2 ? A : B), of(dips[i % 2]), (uint16_t)(LEASED + 8 * i), 8, 1u + i);
}

static bool begin(void)
{
	fixture_init(&f, N_FLOWS);
	fixture_add_ip6(&f);
	fixture_add_snat(&f, NULL);
	fixture_add_snat6(&f, NULL);
	put(A, 2, true);
	put(B, 2, true);
	lease_all();
	return true;
}

static struct test_tuple tuple_of(const struct connection *c, uint16_t port, bool is_out)
{
	struct test_tuple t =
		is_out ? vm_tuple(of(c->from), port, of(REMOTE), 443) : vm_tuple(of(REMOTE), 443, of(c->from), port);
	t.src_mac = c->vm == 0 ? &FIXTURE_VM1_MAC : &FIXTURE_VM2_MAC;
	return t;
}

static struct test_frame packet(const struct connection *c, uint16_t port, bool is_out, uint8_t flags)
{
	static const uint8_t echoes[2][2] = { { ICMP_ECHO_REPLY, ICMP_ECHO }, { ICMP6_ECHO_REPLY, ICMP6_ECHO } };
	const struct test_tuple t = tuple_of(c, port, is_out);
	switch (c->protocol) {
	case IP_PROTO_TCP: return test_tcp(&t, flags, NULL, 20);
	case IP_PROTO_UDP: return test_udp(&t, NULL, 24);
	case IP_PROTO_ICMP: return test_icmp(&t, echoes[family == 6][is_out], 0, port, 1, NULL, 24);
	default: return test_ip_proto(&t, c->protocol, NULL, 24);
	}
}

static struct test_frame error(const struct connection *c, uint16_t port, bool is_out, uint8_t flags)
{
	const struct test_frame quoted = packet(c, port, !is_out, flags);
	const struct test_tuple t = tuple_of(c, port, is_out);
	return test_icmp_error(&t, family == 6 ? 3 : 11, 0, &quoted, UINT32_MAX);
}

static struct agent_packet send_out(struct connection c, uint8_t flags)
{
	frame = packet(&c, c.port, true, flags);
	return fixture_outbound(&f, c.vm, &frame);
}

// Only the port may change. Returns the path that the packet took.
static enum agent_wait pass(const struct connection *c, typeof(packet) make, bool is_out, uint8_t flags)
{
	struct test_frame at_vm = make(c, c->port, is_out, flags);
	struct test_frame outside = make(c, c->leased, is_out, flags);
	frame = is_out ? at_vm : fixture_encapsulate(of("10.0.0.31"), of(dips[c->vm]), &outside);
	const struct agent_packet p = is_out ? fixture_outbound(&f, c->vm, &frame) : fixture_inbound(&f, &frame);
	ck_assert_msg(p.verdict == (is_out ? AGENT_TO_UPLINK : AGENT_TO_VM) && p.port == c->vm, "%s",
	              drop_reason_name(p.reason));
	ck_assert_mem_eq(p.frame + ETH_BYTES, test_data(is_out ? &outside : &at_vm) + ETH_BYTES, at_vm.len - ETH_BYTES);
	return p.wait;
}

static struct connection connect_from(uint16_t vm, const char *from, uint8_t protocol, uint16_t port)
{
	struct connection c = { from, vm, protocol, port, 0 };
	struct parsed ip;
	const struct agent_packet p = send_out(c, TCP_SYN);
	ck_assert(p.verdict == AGENT_TO_UPLINK && test_parse(p.frame, p.len, &ip) == DROP_NONE);
	c.leased = be16_to(protocol == IP_PROTO_ICMP ? load16(p.frame + ip.l4_off + 4) : ip.src_port);
	pass(&c, packet, false, TCP_SYN | TCP_ACK);
	pass(&c, packet, true, TCP_ACK);
	return c;
}

static void expect_carried(const struct connection *c)
{
	for (int is_out = 0; is_out < 2; is_out++)
		ck_assert((pass(c, packet, is_out, TCP_ACK) == WAIT_SCALAR) == (c->protocol == IP_PROTO_ICMP));
}

static struct agent_packet syn(uint16_t vm, const char *from, uint16_t port)
{
	return send_out((struct connection){ from, vm, IP_PROTO_TCP, port, 0 }, TCP_SYN);
}

static struct addr_ref ref(const char *ip4)
{
	const struct ip_addr addr = test_addr(of(ip4));
	return addr_handles_give(f.handles, addr.bytes);
}

// All 0: there is none.
static struct snat_report next_report(enum snat_report_kind kind)
{
	for (struct snat_report r; agent_snat_next_report(&f.agent, &r);)
		if (r.kind == kind)
			return r;
	return (struct snat_report){ 0 };
}

static void restart(struct snat_limits limits)
{
	struct flow_table next;
	ck_assert_int_eq(
		flow_table_attach(&next, f.block, flow_table_bytes(N_FLOWS), N_FLOWS, TEST_OWNER, f.handles, f.agent.now, NULL),
		0);
	agent_use_flows(&f.agent, &next);
	snat_destroy(f.agent.snat);
	ck_assert_int_eq(snat_create(&limits, 5, 500, f.agent.now, &f.agent.snat, NULL), 0);
	lease_all();
	agent_snat_order(&f.agent, &(struct snat_order){ .kind = SNAT_ORDER_REBUILD });
	fixture_link(&f, true);
}

START_TEST(two_vms_and_two_vips_use_one_port_towards_one_remote_across_a_restart)
{
	struct connection all[12];
	IN_BOTH_FAMILIES
	{
		for (uint16_t i = 0; i < 12; i++) {
			all[i] = connect_from(i % 2, i % 4 < 2 ? A : B, protocols[i / 4], PORT);
			ck_assert_int_eq((all[i].leased - LEASED) / 8, i % 4);
		}
		restart(f.agent.snat->limits);
		for (int i = 0; i < 12; i++) {
			expect_carried(&all[i]);
			pass(&all[i], error, false, TCP_ACK);
			if (all[i].protocol != IP_PROTO_ICMP)
				pass(&all[i], error, true, TCP_ACK);
		}
		ck_assert_uint_eq(f.agent.flows.n_flows, 12);
		ck_assert_uint_eq(f.agent.snat->dips[snat_source_lookup(f.agent.snat, ref(dips[1]), ref(B))].n_flows, 3);
		fixture_check_meters(&f.agent);
	}
}
END_TEST

// The last connection gets the port that it was sent from.
START_TEST(the_ports_of_a_vm_may_be_among_the_leased_ones)
{
	struct connection all[8];
	IN_BOTH_FAMILIES
	{
		int left = 8 * LEASED + 28;
		for (uint16_t i = 0; i < 8; i++) {
			all[i] = connect_from(0, A, IP_PROTO_TCP, (uint16_t)(i == 0 ? PORT : i < 7 ? all[i - 1].leased : left));
			left -= all[i].leased;
			restart(f.agent.snat->limits); // it forgets which port is next
		}
		ck_assert_int_eq(left, 0);
		const struct connection other = connect_from(1, A, IP_PROTO_TCP, all[7].port);
		pass(&other, packet, true, TCP_ACK);
		for (int i = 0; i < 8; i++)
			expect_carried(&all[i]);
	}
}
END_TEST

START_TEST(nothing_spills_over_and_requests_take_turns)
{
	IN_BOTH_FAMILIES
	{
		ck_assert_int_eq(syn(0, dips[0], PORT).verdict, AGENT_HOLD);
		const struct snat_report first = next_report(SNAT_REPORT_WANTED);
		ck_assert(first.n_wanted > 0 && addr_ref_is_none(first.vip));
		fixture_lease(&f, of(ORDINARY), of(dips[0]), 4096, 64, 9);
		for (uint16_t i = 0; i <= 8; i++)
			ck_assert_int_eq(syn(0, A, PORT + i).verdict, i < 8 ? AGENT_TO_UPLINK : AGENT_HOLD);
		ck_assert_uint_eq(next_report(SNAT_REPORT_WANTED).seq, 0);
		fixture_answer(&f, of(dips[0]), first.seq, 0);
		const struct snat_report second = next_report(SNAT_REPORT_WANTED);
		ck_assert(second.seq > first.seq && addr_ref_equal(second.vip, ref(A)));
		fixture_answer(&f, of(dips[0]), second.seq, ERR_LIMIT);
		ck_assert_int_eq(syn(0, A, PORT + 8).reason, DROP_SNAT_EXHAUSTED);
		connect_from(0, B, IP_PROTO_TCP, PORT + 8);
	}
}
END_TEST

START_TEST(only_listed_dips_send_from_the_vip_and_their_other_traffic_is_plain)
{
	IN_BOTH_FAMILIES
	{
		const struct connection c = connect_from(1, A, IP_PROTO_TCP, PORT);
		put(A, 1, true);
		fixture_change(&f, test_delete(OBJECT_VIP, of(ORDINARY)));
		while (agent_review_flows(&f.agent))
			;
		ck_assert_int_eq(send_out(c, TCP_ACK).reason, DROP_SPOOFED_SOURCE);
		ck_assert_int_eq(syn(1, A, PORT).reason, DROP_SPOOFED_SOURCE);
		ck_assert_int_eq(syn(0, "203.0.113.21", PORT).reason, DROP_SPOOFED_SOURCE);
		pass(&(struct connection){ dips[1], 1, IP_PROTO_TCP, PORT, PORT }, packet, true, TCP_SYN);
	}
}
END_TEST

START_TEST(unknown_connections_are_refused_unless_they_may_be_an_endpoints)
{
	IN_BOTH_FAMILIES
	{
		const struct agent_packet p = send_out((struct connection){ A, 1, IP_PROTO_TCP, PORT, 0 }, TCP_ACK);
		ck_assert(p.verdict == AGENT_TO_VM && p.reason == DROP_SNAT_NO_FLOW);
		ck_assert_int_eq(send_out((struct connection){ A, 1, IP_PROTO_SCTP, 0, 0 }, 0).reason, DROP_SNAT_UNSUPPORTED);
		pass(&(struct connection){ A, 0, IP_PROTO_TCP, 80, 80 }, packet, true, TCP_ACK);
		ck_assert_int_eq(send_out((struct connection){ A, 1, IP_PROTO_TCP, 80, 0 }, TCP_ACK).verdict, AGENT_DROP);
		ck_assert_uint_ge(connect_from(1, A, IP_PROTO_TCP, 80).leased, LEASED);
	}
}
END_TEST

START_TEST(groups_judge_the_connections_of_a_vm)
{
	IN_BOTH_FAMILIES
	{
		fixture_change(&f, test_put_group("shop", "web", "out udp to anywhere"));
		fixture_change(&f, test_put_policy(of(dips[0]), "shop", "web"));
		ck_assert_int_eq(syn(0, A, PORT).reason, DROP_GROUP_OUT);
		connect_from(0, A, IP_PROTO_UDP, PORT);
	}
}
END_TEST

START_TEST(leases_follow_a_change_of_as_is_and_connections_stay)
{
	IN_BOTH_FAMILIES
	{
		const struct connection c = connect_from(0, A, IP_PROTO_TCP, PORT);
		put(A, 2, false);
		fixture_pass(&f, 2);
		for (uint16_t i = 0; i < 8; i++)
			ck_assert_int_eq(syn(0, dips[0], PORT + i).verdict, i < 7 ? AGENT_TO_UPLINK : AGENT_HOLD);
		expect_carried(&c);
		put(A, 2, true);
		fixture_pass(&f, 2);
		ck_assert_int_eq(syn(1, dips[1], PORT).verdict, AGENT_HOLD);
		connect_from(1, A, IP_PROTO_TCP, PORT);
	}
}
END_TEST

START_TEST(idle_leases_return_and_slots_end_with_their_list)
{
	IN_BOTH_FAMILIES
	{
		fixture_lease(&f, of(A), of(dips[1]), 4096, 8, 9);
		fixture_pass(&f, 130);
		ck_assert_uint_eq(next_report(SNAT_REPORT_RETURNED).epoch, 9);
		ck_assert_uint_eq(next_report(SNAT_REPORT_RETURNED).epoch, 0);
		put(A, 1, true);
		restart(f.agent.snat->limits); // with a lease that has outlasted its list
		ck_assert_int_eq(syn(1, dips[1], PORT).verdict, AGENT_HOLD);
		fixture_end(&f, of(A), of(dips[1]), LEASED + 8, 2);
		fixture_pass(&f, 2);
		ck_assert_uint_eq(f.agent.snat->n_sources, 3);
	}
}
END_TEST

START_TEST(connections_move_with_their_vm)
{
	static struct move_message m;
	static uint8_t bytes[MOVE_MESSAGE_BYTES_MAX];
	IN_BOTH_FAMILIES
	{
		const struct connection c = connect_from(0, A, IP_PROTO_TCP, PORT);
		m = (struct move_message){ .kind = MOVE_FLOWS, .dip = test_addr(of(dips[0])) };
		ck_assert(
			flow_copy_read(&f.agent, &(struct flow_copy){ .dip = ref(dips[0]), .sent = (uint32_t[N_FLOWS]){ 0 } }, &m));
		ck_assert_int_eq(move_wire_read(bytes, move_wire_write(&m, bytes), &m), 0);
		fixture_fini(&f);
		begin();
		const struct connection resident = connect_from(1, A, IP_PROTO_TCP, PORT);
		m.records[0].vip_ref = ref(A);
		ck_assert_uint_eq(flow_copy_admit(&f.agent, &f.store, ref(dips[0]), &m), 0);
		ck_assert_uint_eq(flow_copy_take(&f.agent, ref(dips[0]), &m, true), 0);
		ck_assert(flow_copy_end_unleased(&f.agent, &f.store, &(struct lease_check){ .dip = ref(dips[0]) }));
		expect_carried(&c);
		expect_carried(&resident);
		ck_assert_uint_eq(flow_copy_admit(&f.agent, &f.store, ref(dips[1]), &m), 1);
	}
}
END_TEST

START_TEST(a_dip_and_a_host_have_a_limited_number_of_sources)
{
	char vip[IP_ADDR_TEXT_BYTES];
	struct snat_limits limits = snat_limits_default(N_FLOWS);
	family = 4;
	begin();
	limits.n_sources = SNAT_SOURCES_PER_DIP + 3;
	restart(limits);
	for (uint32_t n = 3; n <= SNAT_SOURCES_PER_DIP + 1; n++) {
		(void)text_format(vip, sizeof vip, "198.18.%u.%u", n / 100, n % 100 + 1);
		fixture_change(&f, test_put_valid_vip(fixture_snat_as_is(test_empty_vip(vip))));
		fixture_lease(&f, vip, dips[0], LEASED, 8, 10 + n);
		ck_assert_int_eq(syn(0, vip, PORT).reason, n <= SNAT_SOURCES_PER_DIP ? DROP_NONE : DROP_SNAT_EXHAUSTED);
		agent_snat_order(&f.agent, &(struct snat_order){ .kind = SNAT_ORDER_VM_GONE, .dip = ref(dips[0]) });
	}
	ck_assert(addr_ref_equal(next_report(SNAT_REPORT_RETURNED).vip, ref(vip)));
	ck_assert_int_eq(syn(1, vip, PORT).verdict, AGENT_HOLD);
	ck_assert_int_eq(syn(1, "198.18.1.1", PORT).reason, DROP_SNAT_EXHAUSTED);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("SNAT as_is", two_vms_and_two_vips_use_one_port_towards_one_remote_across_a_restart,
           the_ports_of_a_vm_may_be_among_the_leased_ones, nothing_spills_over_and_requests_take_turns,
           only_listed_dips_send_from_the_vip_and_their_other_traffic_is_plain,
           unknown_connections_are_refused_unless_they_may_be_an_endpoints, groups_judge_the_connections_of_a_vm,
           leases_follow_a_change_of_as_is_and_connections_stay, idle_leases_return_and_slots_end_with_their_list,
           connections_move_with_their_vm, a_dip_and_a_host_have_a_limited_number_of_sources)
