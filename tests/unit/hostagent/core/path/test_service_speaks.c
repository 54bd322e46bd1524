// A server without connections that speaks first: as whom its VM is seen, and whether the answer finds it.
#include "common/base/memory.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define CLIENT "198.51.100.7"
#define MUX "10.0.0.31"
#define VM "10.1.1.11"
#define VIP "203.0.113.10" // udp 53 -> 10.1.1.11:5353
#define LOWER_VIP "203.0.113.5"
#define SNAT_VIP "203.0.113.20"
#define ESP 50

static struct agent_fixture f;
static bool is_ip6;

static const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void begin(bool of_ip6)
{
	is_ip6 = of_ip6;
	fixture_init(&f, 64);
	if (is_ip6)
		fixture_add_ip6(&f);
}

static struct test_frame datagram(const char *src, uint16_t src_port, const char *dst, uint16_t dst_port)
{
	struct test_tuple t = { .src = addr(src), .dst = addr(dst), .src_port = src_port, .dst_port = dst_port };
	return test_udp(&t, "hello", 5);
}

static struct agent_packet vm_sends_frame(struct test_frame *frame)
{
	memcpy(test_data(frame), &FIXTURE_GATEWAY_MAC, MAC_BYTES);
	memcpy(test_data(frame) + MAC_BYTES, &FIXTURE_VM1_MAC, MAC_BYTES);
	return fixture_outbound(&f, 0, frame);
}

// The server's VM sends to the client's port, and is seen as `vip`.
static void expect_source(const char *vip, uint16_t vip_port, uint16_t client_port)
{
	const char *wrong = NULL;
	char text[400];
	struct parsed ip, want;
	struct test_frame frame = datagram(VM, 5353, CLIENT, client_port);
	struct test_frame wanted = datagram(vip, vip_port, CLIENT, client_port);
	struct agent_packet p = vm_sends_frame(&frame);
	ck_assert_msg(p.verdict == AGENT_TO_UPLINK, "%s", fixture_text(&p, text, sizeof text));
	ck_assert_msg(test_checksums_ok(p.frame, p.len, &wrong), "wrong %s checksum", wrong);
	ck_assert_int_eq(test_parse(p.frame, p.len, &ip), DROP_NONE);
	ck_assert_int_eq(test_parse(test_data(&wanted), wanted.len, &want), DROP_NONE);
	ck_assert_msg(memcmp(p.frame + ip.l3_off + (is_ip6 ? 8 : 12), test_data(&wanted) + ip.l3_off + (is_ip6 ? 8 : 12),
	                     is_ip6 ? 32 : 8) == 0 &&
	                  ip.src_port == want.src_port && ip.dst_port == want.dst_port,
	              "%s, not %s", fixture_text(&p, text, sizeof text), vip);
}

static void expect_answer(const char *dip, const char *vip, uint16_t client_port)
{
	struct test_frame inner = datagram(CLIENT, client_port, vip, 53);
	struct test_frame frame = fixture_encapsulate(addr(MUX), addr(dip), &inner);
	struct agent_packet p = fixture_inbound(&f, &frame);
	ck_assert_int_eq(p.verdict, AGENT_TO_VM);
	ck_assert_uint_eq(p.port, 0);
}

START_TEST(after_a_silence_it_speaks_from_its_vip)
{
	for (uint32_t i = 0; i < 4; i++) {
		begin((i & 1) != 0);
		if (i >= 2) {
			fixture_add_snat(&f, NULL);
			fixture_lease(&f, SNAT_VIP, VM, 2048, 8, 1);
		}
		if (i == 3)
			fixture_add_snat6(&f, NULL);
		expect_answer(VM, VIP, 40000);
		expect_source(VIP, 53, 40000);
		fixture_pass(&f, 310);
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
		expect_source(VIP, 53, 40000);
		expect_answer(VM, VIP, 40000);
		expect_source(VIP, 53, 40000);
		ck_assert_uint_eq(f.agent.flows.n_flows, 1);
		ck_assert_uint_eq(f.agent.counters.flows_begun_by_service, 1);
		fixture_fini(&f);
	}
}
END_TEST

// Generations of one DIP each: every bucket is the last one's.
static void own(const char *vip, const char *const *dips)
{
	fixture_change(&f, fixture_history(vip, IP_PROTO_UDP, 53, dips));
}

static const char *const always_here[] = { VM, NULL };
static const char *const was_here[] = { VM, "10.1.2.11", NULL };
static const char *const never_here[] = { "10.1.2.11", NULL };
static const char *const of_neighbor[] = { "10.1.1.12", NULL };

START_TEST(it_speaks_from_the_vip_when_the_answer_finds_it)
{
	begin(false);
	fixture_change(&f, fixture_cluster());
	own(VIP, was_here);
	expect_source(VIP, 53, 40000);
	own(VIP, of_neighbor); // on the same host: one table of flows
	expect_source(VIP, 53, 40001);
	expect_answer("10.1.1.12", VIP, 40001);
	own(VIP, never_here); // it is a client here, and would not hear the answer
	expect_source(VM, 5353, 40002);
	fixture_add_snat(&f, NULL);
	fixture_lease(&f, SNAT_VIP, VM, 2048, 8, 1);
	struct test_frame frame = datagram(VM, 5353, CLIENT, 40003);
	struct agent_packet p = vm_sends_frame(&frame);
	struct parsed ip;
	ck_assert_int_eq(p.verdict, AGENT_TO_UPLINK);
	ck_assert_int_eq(test_parse(p.frame, p.len, &ip), DROP_NONE);
	ck_assert(addr_ref_equal(ip.src, test_ref4(SNAT_VIP)));
	ck_assert_uint_eq(be16_to(ip.src_port) / 8, 2048 / 8);
	ck_assert_uint_eq(f.agent.counters.flows_begun_by_service, 2);
	fixture_fini(&f);
}
END_TEST

static void add_service(const char *vip, bool has_snat)
{
	struct vip_config *v = fixture_service(addr(vip), addr(VM));
	if (has_snat) {
		v->snat_dips = memory_resize(v->snat_dips, 1, sizeof *v->snat_dips);
		v->snat_dips[0] = test_addr(addr(VM));
		v->n_snat_dips = 1;
		v->snat = snat_policy_default();
	}
	fixture_change(&f, test_put_vip(v));
}

START_TEST(of_several_vips_one_speaks)
{
	for (uint32_t i = 0; i < 2; i++) {
		begin(i == 1);
		add_service("203.0.113.40", false);
		expect_source(VIP, 53, 40000); // the lowest
		add_service("203.0.113.50", true);
		expect_source("203.0.113.50", 53, 40001); // that of its SNAT
		add_service(LOWER_VIP, false);
		expect_source("203.0.113.50", 53, 40002);
		fixture_change(&f, test_delete(OBJECT_VIP, addr("203.0.113.50")));
		expect_source(LOWER_VIP, 53, 40003);
		expect_source(VIP, 53, 40000); // what is known stays
		fixture_fini(&f);
	}
	begin(false);
	add_service(LOWER_VIP, true);
	add_service("203.0.113.40", false);
	fixture_change(&f, fixture_cluster());
	own(LOWER_VIP, was_here);
	own(VIP, never_here);
	own("203.0.113.40", always_here);
	expect_source("203.0.113.40", 53, 40000); // whose bucket is the VM's
	fixture_fini(&f);
}
END_TEST

// A client that has another VIP's connection, or is shown another port for it, is spoken to from a VIP that is free.
START_TEST(a_vip_that_the_client_has_a_flow_with_is_not_used_twice)
{
	begin(false);
	add_service(LOWER_VIP, false);
	expect_answer(VM, VIP, 40000);
	fixture_pass(&f, 100);
	expect_answer(VM, LOWER_VIP, 40000); // from another port, as the VM sees it
	ck_assert_uint_eq(f.agent.counters.client_ports_changed, 1);
	fixture_pass(&f, 210);
	ck_assert_uint_eq(f.agent.flows.n_flows, 1);
	expect_source(VIP, 53, 40000);
	fixture_fini(&f);
}
END_TEST

START_TEST(whom_an_endpoint_does_not_answer_it_does_not_speak_to)
{
	for (uint32_t i = 0; i < 2; i++) {
		begin(i == 1);
		struct vip_config *v = vip_config_clone(store_vip(&f.store, i));
		struct endpoint *e = v->endpoints;
		while (e->protocol != IP_PROTO_UDP)
			e++;
		e->access = memory_resize(e->access, 1, sizeof *e->access);
		e->access[0] = (struct access_rule){ .allows = true };
		ck_assert_int_eq(
			ip_prefix_parse(i == 0 ? "198.51.100.0/25" : "2001:db8:0:0:198::/80", &e->access[0].prefix, NULL), 0);
		e->n_access = 1;
		fixture_change(&f, test_put_vip(v));
		expect_source(VIP, 53, 40000);
		struct test_frame frame = datagram(VM, 5353, "192.0.2.123", 123); // a time server that it asks, say
		struct agent_packet p = vm_sends_frame(&frame);
		ck_assert_int_eq(p.verdict, AGENT_TO_UPLINK);
		ck_assert_uint_eq(f.agent.counters.outbound_plain_packets, 1);
		add_service("203.0.113.50", false); // it has no list, and speaks though it is not the lowest
		frame = datagram(VM, 5353, "192.0.2.124", 123);
		ck_assert_int_eq(vm_sends_frame(&frame).verdict, AGENT_TO_UPLINK);
		ck_assert_uint_eq(f.agent.counters.flows_begun_by_service, 2);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(whom_the_vm_answers_as_its_dip_stays_so)
{
	static const char *const peers[] = { "10.1.2.11", "10.0.0.22",
		                                 "10.9.9.9" }; // a DIP, a host, and an address that nobody knows
	for (uint32_t i = 0; i < 6; i++) {
		begin(i >= 3);
		struct test_frame frame = datagram(peers[i % 3], 40000, VM, 5353);
		ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_VM);
		ck_assert_uint_eq(f.agent.flows.n_flows, i % 3 == 2);
		frame = datagram(VM, 5353, peers[i % 3], 40000);
		ck_assert_int_eq(vm_sends_frame(&frame).verdict, AGENT_TO_UPLINK);
		ck_assert_uint_eq(f.agent.counters.outbound_plain_packets, 1);
		ck_assert_uint_eq(f.agent.counters.flows_begun_by_service, 0);
		fixture_fini(&f);
	}
}
END_TEST

// The client asks the DIP from a port from which it asks the VIP, too: what it hears is the VIP's, as long as that flow lives.
START_TEST(a_plain_question_does_not_end_the_flow_of_a_vip)
{
	begin(false);
	expect_answer(VM, VIP, 40000);
	struct test_frame frame = datagram(CLIENT, 40000, VM, 5353);
	ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_VM);
	expect_source(VIP, 53, 40000);
	ck_assert_uint_eq(f.agent.flows.n_flows, 1);
	fixture_fini(&f);
}
END_TEST

START_TEST(to_a_multicast_group_it_makes_no_flow)
{
	begin(false);
	struct test_frame frame = datagram(VM, 5353, "224.0.0.251", 5353);
	ck_assert_int_eq(vm_sends_frame(&frame).reason, DROP_BAD_DESTINATION);
	ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(fragments_and_other_protocols_do_likewise)
{
	for (uint32_t i = 0; i < 2; i++) {
		begin(i == 1);
		struct vip_config *v = vip_config_clone(store_vip(&f.store, i));
		v->endpoints = memory_resize(v->endpoints, v->n_endpoints + 1, sizeof *v->endpoints);
		struct endpoint *e = &v->endpoints[v->n_endpoints++];
		*e = (struct endpoint){ .name = "rest", .protocol = IP_PROTO_ANY, .n_dips = 1 };
		e->dips = memory_array(1, sizeof *e->dips);
		e->dips[0] = (struct endpoint_dip){ .dip = test_addr(addr(VM)), .weight = 1 };
		fixture_change(&f, test_put_vip(v));
		struct test_tuple t = { .src = addr(VM), .dst = addr(CLIENT) };
		struct test_frame frame = test_ip_proto(&t, ESP, "abcdefgh", 8);
		ck_assert_int_eq(vm_sends_frame(&frame).verdict, AGENT_TO_UPLINK);
		ck_assert_uint_eq(f.agent.counters.flows_begun_by_service, 1);
		struct test_tuple whole = { .src = addr(VM), .dst = addr(CLIENT), .src_port = 5353, .dst_port = 40000 };
		struct test_frame first = test_udp(&whole, NULL, 64);
		struct test_frame last = first;
		test_set_fragment(&first, 0, true);
		test_set_fragment(&last, 9, false);
		ck_assert_int_eq(vm_sends_frame(&first).verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(vm_sends_frame(&last).verdict, AGENT_TO_UPLINK);
		ck_assert_uint_eq(f.agent.counters.flows_begun_by_service, 2);
		ck_assert_uint_eq(f.agent.counters.fragments, 1);
		ck_assert_uint_eq(f.agent.counters.outbound_plain_packets, 0);
		fixture_fini(&f);
	}
}
END_TEST

SUITE_MAIN("agent service speaks", after_a_silence_it_speaks_from_its_vip,
           it_speaks_from_the_vip_when_the_answer_finds_it, of_several_vips_one_speaks,
           a_vip_that_the_client_has_a_flow_with_is_not_used_twice,
           whom_an_endpoint_does_not_answer_it_does_not_speak_to, whom_the_vm_answers_as_its_dip_stays_so,
           a_plain_question_does_not_end_the_flow_of_a_vip, to_a_multicast_group_it_makes_no_flow,
           fragments_and_other_protocols_do_likewise)
