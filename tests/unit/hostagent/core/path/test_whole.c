// VIPs that a VM has as a whole: every protocol, no flow, and a burst path that never disagrees with the scalar one.
#include "common/base/memory.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT "198.51.100.7"
#define VIP "203.0.113.50"
#define AS_IS "203.0.113.51"
#define DIP "10.1.1.11"
#define MUX "10.0.0.31"

static struct agent_fixture f;
static bool is_ip6;

static const char *of(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static struct vip_config *whole(const char *vip, const char *dip, bool as_is)
{
	struct vip_config *v = test_empty_vip(of(vip));
	v->vm = (struct vip_vm){ .dip = test_addr(of(dip)), .as_is = as_is };
	return v;
}

static void set_up(struct agent_fixture *host, bool wants_ip6)
{
	is_ip6 = wants_ip6;
	fixture_init(host, 64);
	fixture_add_ip6(host);
	fixture_change(host, test_put_valid_vip(whole(VIP, DIP, false)));
	fixture_change(host, test_put_valid_vip(whole(AS_IS, DIP, true)));
}

static struct test_frame packet(const struct test_tuple *t, uint32_t protocol)
{
	static const uint8_t payload[24] = { 1, 2, 3, 4, 5, 6, 7, 8, 9 };
	if (protocol == IP_PROTO_TCP)
		return test_tcp(t, TCP_ACK, NULL, 30);
	if (protocol == IP_PROTO_UDP)
		return test_udp(t, NULL, 30);
	if (protocol == (is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP))
		return test_icmp(t, is_ip6 ? ICMP6_ECHO : ICMP_ECHO, 0, 7, 1, NULL, 30);
	struct test_frame frame = test_ip_proto(t, (uint8_t)protocol, payload, sizeof payload);
	if (is_ip6 && protocol == 112) { // VRRP has a pseudo-header there
		uint8_t *ip = test_data(&frame) + ETH_BYTES;
		const uint32_t pseudo = checksum_pseudo_ip6(ip + 8, sizeof payload, 112);
		store16(ip + IP6_BYTES + 6, 0);
		store16(ip + IP6_BYTES + 6, (be16)~checksum_fold(checksum_add(ip + IP6_BYTES, sizeof payload, pseudo)));
	}
	return frame;
}

static struct test_frame from_client(const char *to, uint32_t protocol)
{
	return packet(&(struct test_tuple){ .src = of(CLIENT), .dst = of(to), .src_port = 4000, .dst_port = 22 }, protocol);
}

static struct test_frame from_vm(const char *from, uint32_t protocol)
{
	const struct test_tuple t = vm_tuple(of(from), 22, of(CLIENT), 4000);
	return packet(&t, protocol);
}

static struct agent_packet deliver(struct test_frame inner)
{
	static struct test_frame frame;
	frame = fixture_encapsulate(of(MUX), of(DIP), &inner);
	return fixture_inbound(&f, &frame);
}

static void assert_is(struct agent_packet p, enum agent_verdict verdict, struct test_frame wanted, uint32_t protocol)
{
	ck_assert_msg(p.verdict == verdict, "protocol %u: %s", protocol, drop_reason_name(p.reason));
	ck_assert_uint_eq(p.len, wanted.len);
	ck_assert_msg(memcmp(p.frame + ETH_BYTES, test_data(&wanted) + ETH_BYTES, p.len - ETH_BYTES) == 0, "protocol %u",
	              protocol);
}

// What the builder gives right checksums, or has none that covers addresses.
START_TEST(a_packet_arrives_and_leaves_as_if_it_had_been_made_with_the_other_address)
{
	static const uint32_t protocols[] = { IP_PROTO_TCP, IP_PROTO_UDP, 0,   IP_PROTO_IPIP, IP_PROTO_IP6,
		                                  47,           50,           112, 132,           253 };
	for (int family = 0; family < 2; family++) {
		set_up(&f, family == 1);
		for (size_t i = 0; i < sizeof protocols / sizeof *protocols; i++) {
			const uint32_t icmp = is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP;
			const uint32_t protocol = protocols[i] != 0 ? protocols[i] : icmp;
			struct test_frame translated = from_vm(DIP, protocol);
			struct test_frame as_is = from_vm(AS_IS, protocol);
			assert_is(deliver(from_client(VIP, protocol)), AGENT_TO_VM, from_client(DIP, protocol), protocol);
			assert_is(deliver(from_client(AS_IS, protocol)), AGENT_TO_VM, from_client(AS_IS, protocol), protocol);
			assert_is(fixture_outbound(&f, 0, &translated), AGENT_TO_UPLINK, from_vm(VIP, protocol), protocol);
			assert_is(fixture_outbound(&f, 0, &as_is), AGENT_TO_UPLINK, from_vm(AS_IS, protocol), protocol);
		}
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
		fixture_fini(&f);
	}
}
END_TEST

static struct test_frame error_to(const char *addr)
{
	const struct test_frame inside = from_vm(addr, IP_PROTO_UDP);
	const struct test_tuple t = { .src = of("192.0.2.1"), .dst = of(addr) };
	return test_icmp_error(&t, is_ip6 ? ICMP6_UNREACHABLE : ICMP_UNREACHABLE, 1, &inside, UINT32_MAX);
}

START_TEST(an_error_is_rewritten_outside_and_inside)
{
	for (int family = 0; family < 2; family++) {
		set_up(&f, family == 1);
		assert_is(deliver(error_to(VIP)), AGENT_TO_VM, error_to(DIP), IP_PROTO_ICMP);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(only_its_vm_sends_from_a_vip_and_a_list_keeps_clients_out)
{
	set_up(&f, false);
	struct test_tuple t = vm_tuple(AS_IS, 22, CLIENT, 4000);
	t.src_mac = &FIXTURE_VM2_MAC;
	struct test_frame frame = test_udp(&t, NULL, 30);
	ck_assert_int_eq(fixture_outbound(&f, 1, &frame).reason, DROP_SPOOFED_SOURCE);
	// A burst that begins with a packet of the VIP's own VM takes another path.
	struct test_frame own = from_vm(AS_IS, IP_PROTO_UDP);
	struct agent_packet burst[] = { { .frame = test_data(&own), .len = own.len },
		                            { .frame = test_data(&frame), .len = frame.len, .port = 1 } };
	agent_outbound(&f.agent, burst, 2);
	ck_assert(burst[0].verdict == AGENT_TO_UPLINK && burst[1].reason == DROP_SPOOFED_SOURCE);
	frame = from_vm(VIP, IP_PROTO_UDP);
	ck_assert_int_eq(fixture_outbound(&f, 0, &frame).reason, DROP_SPOOFED_SOURCE);
	struct vip_config *v = whole(VIP, DIP, false);
	v->vm.n_access = 1;
	v->vm.access = memory_array(1, sizeof *v->vm.access);
	v->vm.access[0].prefix = (struct ip_prefix){ test_addr(CLIENT), 32 };
	struct vip_config *copy = vip_config_clone(v);
	vip_config_destroy(v);
	fixture_change(&f, test_put_valid_vip(copy));
	ck_assert_int_eq(deliver(from_client(VIP, IP_PROTO_TCP)).reason, DROP_ACCESS_DENIED);
	ck_assert_int_eq(deliver(from_client(AS_IS, IP_PROTO_TCP)).verdict, AGENT_TO_VM);
	fixture_fini(&f);
}
END_TEST

#define BALANCED "203.0.113.10" // tcp 80 -> DIP:8080, udp 53 -> DIP:5353

static struct test_frame with_flags(const struct test_tuple *t, uint8_t flags)
{
	return flags == 0 ? test_udp(t, NULL, 30) : test_tcp(t, flags, NULL, 0);
}

// Without flags: UDP.
static void client_sends(const char *vip, uint16_t port, uint8_t flags)
{
	const struct test_tuple t = { .src = of(CLIENT), .dst = of(vip), .src_port = 4000, .dst_port = port };
	ck_assert_int_eq(deliver(with_flags(&t, flags)).verdict, AGENT_TO_VM);
}

static void vm_answers_as(uint16_t port, uint8_t flags, const char *vip)
{
	const struct test_tuple t = vm_tuple(of(DIP), port, of(CLIENT), 4000);
	struct test_frame frame = with_flags(&t, flags);
	const struct agent_packet p = fixture_outbound(&f, 0, &frame);
	const struct ip_addr wanted = test_addr(of(vip));
	ck_assert_int_eq(p.verdict, AGENT_TO_UPLINK);
	ck_assert_mem_eq(p.frame + ETH_BYTES + (is_ip6 ? 8 : 12), wanted.bytes + (is_ip6 ? 0 : 12), is_ip6 ? 16 : 4);
}

START_TEST(a_closed_connection_to_another_vip_does_not_take_the_answers_and_an_open_one_keeps_its_own)
{
	for (int family = 0; family < 2; family++) {
		set_up(&f, family == 1);
		client_sends(BALANCED, 80, TCP_SYN);
		vm_answers_as(8080, TCP_SYN | TCP_ACK, BALANCED);
		client_sends(BALANCED, 80, TCP_ACK);
		client_sends(VIP, 8080, TCP_SYN);
		vm_answers_as(8080, TCP_ACK, BALANCED);
		client_sends(BALANCED, 80, TCP_FIN | TCP_ACK);
		vm_answers_as(8080, TCP_FIN | TCP_ACK, BALANCED);
		client_sends(BALANCED, 80, TCP_ACK);
		client_sends(VIP, 8080, TCP_SYN);
		vm_answers_as(8080, TCP_SYN | TCP_ACK, VIP);
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(udp_is_answered_by_the_vip_that_was_asked_last)
{
	for (int family = 0; family < 2; family++) {
		set_up(&f, family == 1);
		for (int turn = 0; turn < 2; turn++) {
			client_sends(BALANCED, 53, 0);
			vm_answers_as(5353, 0, BALANCED);
			client_sends(VIP, 5353, 0);
			vm_answers_as(5353, 0, VIP);
		}
		fixture_fini(&f);
	}
}
END_TEST

// ---- Clients of the inside ----

#define INSIDER "10.1.2.11" // a VM of another host

static struct test_frame exchange(const char *from, const char *to, uint32_t protocol, bool is_reply)
{
	struct test_tuple t = { .src = of(from), .dst = of(to), .src_port = 4000, .dst_port = 22 };
	if (is_reply)
		t = vm_tuple(of(from), 22, of(to), 4000);
	if (protocol != 0)
		return packet(&t, protocol);
	const uint8_t types[2][2] = { { ICMP_ECHO, ICMP_ECHO_REPLY }, { ICMP6_ECHO, ICMP6_ECHO_REPLY } };
	return test_icmp(&t, types[is_ip6][is_reply], 0, 7, 1, NULL, 30);
}

static void assert_reply_leaves_with(const char *addr, const char *client, uint32_t protocol)
{
	struct test_frame reply = exchange(DIP, client, protocol, true);
	assert_is(fixture_outbound(&f, 0, &reply), AGENT_TO_UPLINK, exchange(addr, client, protocol, true), protocol);
}

START_TEST(a_client_of_the_inside_is_answered_from_the_address_that_it_asked)
{
	static const uint32_t protocols[] = { IP_PROTO_TCP, IP_PROTO_UDP, 0, 47, 50, 132 }; // 0: ICMP echo
	static const char *const clients[] = { INSIDER, INSIDER, "192.168.77.5" };
	for (int k = 0; k < 3; k++) {
		set_up(&f, k == 0);
		for (size_t i = 0; i < sizeof protocols / sizeof *protocols; i++) {
			const uint32_t protocol = protocols[i];
			assert_reply_leaves_with(DIP, clients[k], protocol);
			for (int n = 0; n < 3; n++) {
				assert_is(deliver(exchange(clients[k], VIP, protocol, false)), AGENT_TO_VM,
				          exchange(clients[k], DIP, protocol, false), protocol);
				assert_reply_leaves_with(VIP, clients[k], protocol);
			}
			ck_assert_uint_eq(f.agent.flows.n_flows, i + 1);
		}
		fixture_fini(&f);
	}
}
END_TEST

// The table uses these protocol numbers to mark other flows.
START_TEST(a_fragment_of_a_tunnel_from_the_inside_gets_no_flow)
{
	static const uint32_t tunnels[] = { IP_PROTO_IPIP, IP_PROTO_IP6 };
	set_up(&f, false);
	for (size_t i = 0; i < sizeof tunnels / sizeof *tunnels; i++) {
		struct test_frame first = exchange(INSIDER, VIP, tunnels[i], false);
		test_set_fragment(&first, 0, true);
		ck_assert_int_eq(deliver(first).verdict, AGENT_TO_VM);
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	}
	fixture_fini(&f);
}
END_TEST

START_TEST(a_client_that_asks_both_addresses_from_one_port_is_answered_from_the_latest)
{
	for (int family = 0; family < 2; family++) {
		set_up(&f, family == 1);
		for (int n = 0; n < 2; n++) {
			struct test_frame direct = exchange(INSIDER, DIP, IP_PROTO_UDP, false);
			ck_assert_int_eq(deliver(exchange(INSIDER, VIP, IP_PROTO_UDP, false)).verdict, AGENT_TO_VM);
			assert_reply_leaves_with(VIP, INSIDER, IP_PROTO_UDP);
			ck_assert_int_eq(fixture_inbound(&f, &direct).verdict, AGENT_TO_VM);
			assert_reply_leaves_with(DIP, INSIDER, IP_PROTO_UDP);
		}
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_vm_calls_its_own_private_vip_from_that_vip)
{
	const char *const vip = "10.0.0.240";
	is_ip6 = false;
	fixture_init(&f, 64);
	fixture_change(&f, test_put_valid_vip(whole(vip, DIP, false)));
	struct test_frame call = exchange(DIP, vip, IP_PROTO_UDP, true);
	assert_is(fixture_outbound(&f, 0, &call), AGENT_TO_VM, exchange(vip, DIP, IP_PROTO_UDP, true), IP_PROTO_UDP);
	ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	fixture_fini(&f);
}
END_TEST

static struct test_frame random_frame(unsigned *seed, bool is_inbound)
{
	static const char *const own[] = { VIP, AS_IS, DIP, "203.0.113.10", "10.1.1.12", "203.0.113.52" };
	static const char *const remotes[] = { CLIENT,      CLIENT, CLIENT, "127.0.0.1",          "10.1.2.11",
		                                   "10.1.1.12", VIP,    MUX,    FIXTURE_PROBE_ADDRESS };
	static const uint16_t ports[] = { 22, 22, 22, 80, 0, 67, 8080 };
	const char *ours = own[rand_r(seed) % 6];
	const char *remote = remotes[rand_r(seed) % 9];
	struct test_tuple t = vm_tuple(ours, ports[rand_r(seed) % 7], remote, ports[rand_r(seed) % 7]);
	if (is_inbound)
		t = (struct test_tuple){ .src = remote, .dst = ours, .src_port = t.src_port, .dst_port = t.dst_port };
	const uint8_t flags = rand_r(seed) % 20 == 0 ? TCP_SYN : TCP_ACK;
	struct test_frame frame = rand_r(seed) % 2 == 0 ? test_tcp(&t, flags, NULL, 30) : test_udp(&t, NULL, 30);
	if (is_inbound)
		frame = fixture_encapsulate(MUX, rand_r(seed) % 8 == 0 ? "10.1.1.12" : DIP, &frame);
	if (rand_r(seed) % 8 == 0)
		test_data(&frame)[(uint32_t)rand_r(seed) % 60] ^= (uint8_t)(1u << rand_r(seed) % 8);
	return frame;
}

// Anew every few packets, since a VM with flows leaves the burst path.
START_TEST(the_burst_path_does_what_the_scalar_one_does)
{
	static struct agent_fixture twin;
	unsigned seed = test_seed();
	uint64_t n_whole = 0;
	for (int round = 0; round < 500; round++) {
		set_up(&f, false);
		set_up(&twin, false);
		for (int i = 0; i < 30; i++) {
			const bool is_inbound = rand_r(&seed) % 2 == 0;
			struct test_frame a = random_frame(&seed, is_inbound);
			struct test_frame b = a;
			struct agent_packet p = { .frame = test_data(&a), .len = a.len };
			struct agent_packet q = { .frame = test_data(&b), .len = b.len };
			(is_inbound ? agent_inbound : agent_outbound)(&f.agent, &p, 1);
			(is_inbound ? agent_inbound_scalar : agent_outbound_scalar)(&twin.agent, &q, 1);
			ck_assert_msg(p.verdict == q.verdict && p.reason == q.reason, "%s against %s", drop_reason_name(p.reason),
			              drop_reason_name(q.reason));
			ck_assert(p.verdict == AGENT_DROP ||
			          (p.len == q.len && p.port == q.port && memcmp(p.frame, q.frame, p.len) == 0));
		}
		ck_assert_mem_eq(&f.agent.counters, &twin.agent.counters, sizeof f.agent.counters);
		n_whole += f.agent.counters.whole_inbound_packets + f.agent.counters.whole_outbound_packets;
		fixture_fini(&f);
		fixture_fini(&twin);
	}
	ck_assert_uint_gt(n_whole, 1000);
}
END_TEST

SUITE_MAIN("agent whole", a_client_of_the_inside_is_answered_from_the_address_that_it_asked,
           a_client_that_asks_both_addresses_from_one_port_is_answered_from_the_latest,
           a_fragment_of_a_tunnel_from_the_inside_gets_no_flow, a_vm_calls_its_own_private_vip_from_that_vip,
           a_packet_arrives_and_leaves_as_if_it_had_been_made_with_the_other_address,
           an_error_is_rewritten_outside_and_inside, only_its_vm_sends_from_a_vip_and_a_list_keeps_clients_out,
           a_closed_connection_to_another_vip_does_not_take_the_answers_and_an_open_one_keeps_its_own,
           udp_is_answered_by_the_vip_that_was_asked_last, the_burst_path_does_what_the_scalar_one_does)
