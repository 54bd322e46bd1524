// Packets that are longer than the VM's interface, or the uplink, takes: their senders are told, or they are cut.
#include <string.h>

#include "common/packet/icmp.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT "198.51.100.7"
#define VIP "203.0.113.10"
#define VM1 "10.1.1.11"
#define VM2 "10.1.1.12"

enum { VM_MTU = 1400, DATA = 1450 };

static struct agent_fixture f;
static bool is_ip6;

static const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void set_up(uint16_t vm_mtu, uint16_t uplink_mtu)
{
	uint16_t mtus[AGENT_PORTS_MAX] = { vm_mtu, VM_MTU };
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	agent_put_port_mtus(&f.agent, mtus);
	f.agent.uplink_mtu = uplink_mtu;
}

static struct test_frame with_df(struct test_frame frame, bool has_df)
{
	if (is_ip6)
		return frame;
	((struct ip4_header *)(test_data(&frame) + ETH_BYTES))->fragment = has_df ? be16_from(IP4_DONT_FRAGMENT) : 0;
	test_fix_checksums(&frame);
	return frame;
}

// From a client, as a mux brings it.
static struct agent_packet client_sends(struct test_frame *frame, uint8_t flags, uint32_t n, bool has_df)
{
	struct test_tuple t = { .src = addr(CLIENT), .dst = addr(VIP), .src_port = 40000, .dst_port = 80 };
	const struct test_frame inner = with_df(test_tcp(&t, flags, NULL, n), has_df);
	*frame = fixture_encapsulate(addr("10.0.0.31"), addr(VM1), &inner);
	return fixture_inbound(&f, frame);
}

static struct agent_packet vm_sends(struct test_frame *frame, const char *to, uint32_t n, bool has_df)
{
	struct test_tuple t = vm_tuple(VM1, 5000, "10.9.9.9", 53);
	t.src = addr(VM1);
	t.dst = addr(to);
	*frame = with_df(test_udp(&t, NULL, n), has_df);
	return fixture_outbound(&f, 0, frame);
}

// An error from `src` to `dst`, with this MTU, about a packet from there to `about`.
static void expect_error(const struct agent_packet *p, const char *src, const char *dst, const char *about,
                         uint16_t mtu)
{
	struct parsed ip;
	struct icmp_error error;
	const char *wrong = "";
	ck_assert_msg(test_checksums_ok(p->frame, p->len, &wrong), "wrong %s checksum", wrong);
	ck_assert_int_eq(test_parse(p->frame, p->len, &ip), DROP_NONE);
	ck_assert_int_eq(icmp_error_parse(p->frame, &ip, &error), DROP_NONE);
	const struct icmp_header *icmp = (const struct icmp_header *)(p->frame + ip.l4_off);
	ck_assert_uint_eq(be16_to(icmp->seq), mtu);
	if (is_ip6) {
		ck_assert_uint_eq(icmp->type, ICMP6_PACKET_TOO_BIG);
		ck_assert(ip6_addr_equal(parsed_src6(p->frame, &ip), test_ip6(addr(src))));
		ck_assert(ip6_addr_equal(parsed_dst6(p->frame, &ip), test_ip6(addr(dst))));
		ck_assert(ip6_addr_equal(icmp_error_dst6(p->frame, &error), test_ip6(addr(about))));
		return;
	}
	ck_assert(icmp->type == ICMP_UNREACHABLE && icmp->code == ICMP_FRAGMENTATION_NEEDED);
	ck_assert(addr_ref_equal(ip.src, test_ref4(src)) && addr_ref_equal(ip.dst, test_ref4(dst)));
	ck_assert(addr_ref_equal(error.src, test_ref4(dst)) && addr_ref_equal(error.dst, test_ref4(about)));
}

START_TEST(a_client_learns_what_the_vm_takes)
{
	for (int i = 0; i < 2; i++) {
		struct test_frame frame;
		is_ip6 = i == 1;
		set_up(VM_MTU, 1600);
		ck_assert_int_eq(client_sends(&frame, TCP_SYN, 0, true).verdict, AGENT_TO_VM);
		const uint64_t delivered = f.agent.counters.inbound_packets;
		struct agent_packet p = client_sends(&frame, TCP_ACK, DATA, true);
		ck_assert_int_eq(p.verdict, AGENT_TO_UPLINK);
		expect_error(&p, VIP, CLIENT, VIP, VM_MTU);
		ck_assert_uint_eq(f.agent.counters.drops[DROP_TOO_BIG_FOR_VM], 1);
		ck_assert_uint_eq(f.agent.counters.mtu_told, 1);
		ck_assert_uint_eq(f.agent.counters.inbound_packets, delivered);
		fixture_fini(&f);
	}
	is_ip6 = false;
}
END_TEST

START_TEST(what_may_be_cut_is_delivered_in_parts)
{
	struct test_frame frame;
	set_up(VM_MTU, 1600);
	(void)client_sends(&frame, TCP_SYN, 0, false);
	struct agent_packet p = client_sends(&frame, TCP_ACK, DATA, false);
	ck_assert_int_eq(p.verdict, AGENT_TO_VM);
	ck_assert_uint_eq(p.part_bytes, VM_MTU);
	ck_assert_uint_eq(f.agent.counters.packets_cut, 1);
	p = client_sends(&frame, TCP_ACK, VM_MTU - IP4_TCP_BYTES, false); // fits to the byte
	ck_assert_int_eq(p.verdict, AGENT_TO_VM);
	ck_assert_uint_eq(p.part_bytes, 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_learns_what_the_uplink_takes)
{
	for (int i = 0; i < 2; i++) {
		struct test_frame frame;
		is_ip6 = i == 1;
		set_up(9000, VM_MTU);
		struct agent_packet p = vm_sends(&frame, "10.9.9.9", DATA, true);
		ck_assert_int_eq(p.verdict, AGENT_TO_VM);
		ck_assert_uint_eq(p.port, 0);
		expect_error(&p, "10.9.9.9", VM1, "10.9.9.9", VM_MTU);
		ck_assert_uint_eq(f.agent.counters.drops[DROP_TOO_BIG], 1);
		ck_assert_uint_eq(f.agent.counters.outbound_plain_packets, 0);
		fixture_fini(&f);
	}
	is_ip6 = false;
	struct test_frame frame;
	set_up(9000, VM_MTU);
	struct agent_packet p = vm_sends(&frame, "10.9.9.9", DATA, false);
	ck_assert_int_eq(p.verdict, AGENT_TO_UPLINK);
	ck_assert_uint_eq(p.part_bytes, VM_MTU);
	fixture_fini(&f);
}
END_TEST

// Two VMs of one host, of which the second takes less: the uplink has no part in it.
START_TEST(a_vm_learns_what_its_neighbour_takes)
{
	for (int i = 0; i < 2; i++) {
		struct test_frame frame;
		is_ip6 = i == 1;
		set_up(9000, 1300);
		ck_assert_int_eq(vm_sends(&frame, VM2, VM_MTU - 48, true).verdict, AGENT_TO_VM);
		struct agent_packet p = vm_sends(&frame, VM2, DATA, true);
		ck_assert_int_eq(p.verdict, AGENT_TO_VM);
		ck_assert_uint_eq(p.port, 0);
		expect_error(&p, VM2, VM1, VM2, VM_MTU);
		fixture_fini(&f);
	}
	is_ip6 = false;
}
END_TEST

START_TEST(so_many_errors_a_second_and_none_about_errors)
{
	struct test_frame frame;
	uint32_t n_told = 0;
	set_up(9000, VM_MTU);
	for (uint32_t i = 0; i < 2 * AGENT_ERROR_PPS; i++)
		n_told += vm_sends(&frame, "10.9.9.9", DATA, true).verdict == AGENT_TO_VM;
	ck_assert_uint_eq(n_told, AGENT_ERROR_PPS);
	ck_assert_uint_eq(f.agent.counters.drops[DROP_TOO_BIG], 2 * AGENT_ERROR_PPS);
	agent_set_now(&f.agent, mono_add_us(f.agent.now, 1000000));
	struct test_tuple t = vm_tuple(VM1, 0, "10.9.9.9", 0);
	frame = with_df(test_icmp(&t, ICMP_UNREACHABLE, 3, 0, 0, NULL, DATA), true);
	ck_assert_int_eq(fixture_outbound(&f, 0, &frame).verdict, AGENT_DROP);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent oversized", a_client_learns_what_the_vm_takes, what_may_be_cut_is_delivered_in_parts,
           a_vm_learns_what_the_uplink_takes, a_vm_learns_what_its_neighbour_takes,
           so_many_errors_a_second_and_none_about_errors)
