// Large frames as VMs send them: 64 KB, of which the core has the headers only. What they come to beside ordinary frames is in tests/property.
#include <string.h>

#include "hostagent/core/path/fastpath/fastpath.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/two_hosts.h"

enum { LARGEST = 65226, SEGMENT = 1400 }; // what Linux asks a card to cut

static struct two_hosts w;
static be16 client_port; // as the server sees it

static struct test_frame tcp(const char *src, const char *dst, uint16_t src_port, uint16_t dst_port, uint8_t flags,
                             uint32_t seq, uint32_t ack)
{
	struct test_tuple t = {
		.src = two_hosts_addr(&w, src), .dst = two_hosts_addr(&w, dst), .src_port = src_port, .dst_port = dst_port
	};
	struct test_frame f = test_tcp(&t, flags, NULL, 0);
	struct tcp_header *header = (struct tcp_header *)(test_data(&f) + f.len - sizeof *header);
	header->seq = be32_from(seq);
	header->ack = be32_from(ack);
	test_fix_checksums(&f);
	return f;
}

static struct test_frame take(void)
{
	two_hosts_pass(&w, 1000);
	struct got *got = two_hosts_take(&w);
	ck_assert_ptr_nonnull(got);
	return got->frame;
}

// 10.1.1.11 connects to a port of 203.0.113.30, by Fastpath: 80 is served by the other host, 81 by 10.1.1.12 on its own.
static void connect_to(uint16_t vip_port, bool is_ip6)
{
	const bool is_here = vip_port == 81;
	struct parsed ip;
	two_hosts_init(&w, is_ip6, 256);
	two_hosts_allow(&w, true);
	two_hosts_send(&w, 0, 0, tcp("10.1.1.11", "203.0.113.30", 40000, vip_port, TCP_SYN, 100, 0));
	struct test_frame syn = take();
	ck_assert_int_eq(test_parse(test_data(&syn), syn.len, &ip), DROP_NONE);
	client_port = ip.src_port;
	two_hosts_send(&w, !is_here, is_here,
	               tcp(is_here ? "10.1.1.12" : "10.1.2.11", "203.0.113.20", 8080, be16_to(client_port),
	                   TCP_SYN | TCP_ACK, 500, 101));
	(void)take();
	two_hosts_send(&w, 0, 0, tcp("10.1.1.11", "203.0.113.30", 40000, vip_port, TCP_ACK, 101, 501));
	(void)take();
}

// The first buffer of a frame of n_bytes, of which there are the headers.
static struct agent_packet large(struct test_frame *first, uint16_t vip_port, uint32_t n_bytes)
{
	*first = tcp("10.1.1.11", "203.0.113.30", 40000, vip_port, TCP_ACK | TCP_PSH, 101, 501);
	struct eth_header *eth = (struct eth_header *)test_data(first);
	eth->src = w.hosts[0].agent.config->ports[0].mac;
	eth->dst = FIXTURE_GATEWAY_MAC;
	store16(test_data(first) + ETH_BYTES + (w.is_ip6 ? 4 : 2),
	        be16_from((uint16_t)(n_bytes - ETH_BYTES - (w.is_ip6 ? IP6_BYTES : 0))));
	return (struct agent_packet){ .frame = test_data(first), .len = n_bytes | AGENT_LARGE, .segment_bytes = SEGMENT };
}

static uint64_t packets_of(uint32_t n_bytes)
{
	uint32_t headers = ETH_BYTES + (w.is_ip6 ? IP6_TCP_BYTES : IP4_TCP_BYTES);
	return (n_bytes - headers + SEGMENT - 1) / SEGMENT;
}

START_TEST(between_vms_of_a_host_it_stays_whole)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct test_frame first;
		connect_to(81, is_ip6);
		struct agent *a = &w.hosts[0].agent;
		const struct agent_counters before = a->counters;
		struct agent_packet p = large(&first, 81, LARGEST);
		agent_outbound(a, &p, 1);
		ck_assert_int_eq(p.verdict, AGENT_TO_VM);
		ck_assert_uint_eq(p.port, 1);
		ck_assert_uint_eq(p.len, LARGEST);
		ck_assert_uint_eq(p.segment_bytes, SEGMENT);
		ck_assert_uint_eq(a->counters.fastpath_packets - before.fastpath_packets, packets_of(LARGEST));
		ck_assert_uint_eq(a->counters.inbound_packets - before.inbound_packets, packets_of(LARGEST));
		two_hosts_fini(&w);
	}
}
END_TEST

START_TEST(its_outer_header_has_the_length_of_the_whole)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct test_frame first;
		struct parsed outer;
		connect_to(80, is_ip6);
		struct agent_packet p = large(&first, 80, LARGEST);
		agent_outbound(&w.hosts[0].agent, &p, 1);
		ck_assert_int_eq(p.verdict, AGENT_TO_UPLINK);
		ck_assert_int_eq(test_parse(p.frame, p.len, &outer), DROP_NONE);
		ck_assert(ip_protocol_is_tunnel(outer.protocol));
		ck_assert_uint_eq(ETH_BYTES + outer.l3_bytes, p.len);
		ck_assert_uint_eq(p.len, LARGEST + (is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES));
		ck_assert(is_ip6 || checksum_compute(p.frame + ETH_BYTES, IP4_BYTES) == 0);
		two_hosts_fini(&w);
	}
}
END_TEST

START_TEST(one_that_is_too_long_for_an_outer_header_is_cut)
{
	struct test_frame first;
	connect_to(80, false);
	struct agent_packet p = large(&first, 80, ETH_BYTES + UINT16_MAX);
	agent_outbound(&w.hosts[0].agent, &p, 1);
	ck_assert_int_eq(p.verdict, AGENT_CUT);
	ck_assert_uint_eq(p.port, 0); // as the VM's
	two_hosts_fini(&w);
}
END_TEST

// 64 KB take the room of some buffers, not of one packet.
START_TEST(of_a_stream_that_waits_it_waits_whole)
{
	struct test_frame first;
	connect_to(80, false);
	struct agent *a = &w.hosts[0].agent;
	(void)fastpath_unpack(a, &a->flows.entries[0]);
	struct fastpath_flow *d = &a->fastpath->flows[0];
	d->state = FASTPATH_AGREED;
	d->n_in_a_row = FASTPATH_STREAM_PACKETS;
	d->most_bytes = 0;
	d->sent_ms = a->fastpath->now_ms;
	a->fastpath->stream.is_possible = true;
	struct agent_packet p = large(&first, 80, LARGEST);
	agent_outbound(a, &p, 1);
	ck_assert_int_eq(p.verdict, AGENT_HOLD_STREAM);
	ck_assert_ptr_eq(p.frame, test_data(&first));
	ck_assert_uint_eq(a->fastpath->stream.n_held, 1 + LARGEST / FASTPATH_HELD_BYTES);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(a_plain_one_whose_segments_exceed_the_vms_mtu_is_cut)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		two_hosts_init(&w, is_ip6, 256);
		struct agent *a = &w.hosts[0].agent;
		a->port_mtu[0] = a->least_vm_mtu = SEGMENT + (is_ip6 ? IP6_TCP_BYTES : IP4_TCP_BYTES);
		const struct test_tuple t = { .src = two_hosts_addr(&w, "10.1.2.11"),
			                          .dst = two_hosts_addr(&w, "10.1.1.11"),
			                          .src_port = 40000,
			                          .dst_port = 22 };
		for (int segment = SEGMENT; segment <= SEGMENT + 1; segment++) {
			struct test_frame frame = test_tcp(&t, TCP_ACK, NULL, SEGMENT + 100);
			struct agent_packet p = { .frame = test_data(&frame),
				                      .len = frame.len | AGENT_LARGE,
				                      .segment_bytes = segment };
			agent_inbound(a, &p, 1);
			ck_assert_int_eq(p.verdict, segment == SEGMENT ? AGENT_TO_VM : AGENT_CUT);
			ck_assert_uint_eq(p.port, segment == SEGMENT ? 0 : AGENT_NO_PORT);
		}
		two_hosts_fini(&w);
	}
}
END_TEST

SUITE_MAIN("agent large frames", between_vms_of_a_host_it_stays_whole, its_outer_header_has_the_length_of_the_whole,
           one_that_is_too_long_for_an_outer_header_is_cut, of_a_stream_that_waits_it_waits_whole,
           a_plain_one_whose_segments_exceed_the_vms_mtu_is_cut)
