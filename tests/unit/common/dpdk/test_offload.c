// What a NIC is asked to do, on a port of rings that prepares frames as Intel's drivers do. tests/cards/check has real drivers.
#include "common/dpdk/offload.h"

#include <rte_net.h>

#include "common/dpdk/frame_checksum.h"
#include "common/dpdk/large_frames.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/vlan_port.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/ring_port.h"

enum { N_BUFFERS = 511, MTU = 1000, PAYLOAD = 1800, MSS = 500, FRAME_BUFFERS = 12, PACKET_BUFFERS = 5, HEADERS4 = 54 };

static const struct test_tuple V4 = { .src = "198.51.100.7", .dst = "10.0.0.2", .src_port = 40000, .dst_port = 80 };
static const struct test_tuple V6 = { .src = "2001:db8:1::7", .dst = "2001:db8::2", .src_port = 40000, .dst_port = 80 };

static struct rte_mempool *pool;
static struct rte_ring *received, *sent;
static uint16_t port;
static struct offload *offload;
static bool driver_refuses;

static uint16_t prepare_in_driver(void *queue, struct rte_mbuf **frames, uint16_t n)
{
	(void)queue;
	ck_assert_int_eq(rte_validate_tx_offload(frames[0]), 0);
	ck_assert_int_eq(rte_net_intel_cksum_prepare(frames[0]), 0);
	return driver_refuses ? 0 : n;
}

static struct offload_plan plan_of(const char *driver, uint64_t rx_lacking, uint64_t tx_lacking)
{
	const struct rte_eth_dev_info info = { .driver_name = driver,
		                                   .rx_offload_capa = ~rx_lacking,
		                                   .tx_offload_capa = ~tx_lacking,
		                                   .tx_desc_lim = { .nb_seg_max = FRAME_BUFFERS,
		                                                    .nb_mtu_seg_max = PACKET_BUFFERS } };
	return offload_choose(&info, MTU);
}

static void reset(void)
{
	driver_refuses = false;
	offload->plan = plan_of("net_i40e", 0, 0);
	offload->queues[0].counters = (struct offload_counters){ 0 };
}

static struct rte_mbuf *buffer_of(const uint8_t *bytes, uint32_t n)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
	ck_assert_ptr_nonnull(m);
	memcpy(rte_pktmbuf_append(m, (uint16_t)n), bytes, n);
	return m;
}

// In buffers of `step` bytes.
static struct rte_mbuf *large_of(struct test_frame f, uint16_t mss, uint32_t step)
{
	struct rte_mbuf *head = buffer_of(test_data(&f), step);
	for (uint32_t off = step; off < f.len; off += step)
		(void)rte_pktmbuf_chain(head, buffer_of(test_data(&f) + off, RTE_MIN(f.len - off, step)));
	head->ol_flags = RTE_MBUF_F_TX_TCP_SEG;
	head->tso_segsz = mss;
	return head;
}

static struct test_frame tcp(const struct test_tuple *t, uint8_t flags)
{
	return test_tcp(t, TCP_ACK | flags, NULL, PAYLOAD);
}

static bool takes(struct test_frame f, uint16_t mss, uint32_t step)
{
	struct rte_mbuf *m = large_of(f, mss, step);
	const bool is_taken = port_io_prepare_large(port, 0, m);
	rte_pktmbuf_free(m);
	return is_taken;
}

// NULL: it was dropped.
static struct rte_mbuf *receive(struct test_frame f, uint64_t flags, uint32_t type, uint16_t mss)
{
	struct rte_mbuf *m = large_of(f, mss, f.len);
	m->ol_flags = flags;
	m->packet_type = type;
	ck_assert_int_eq(rte_ring_enqueue(received, m), 0);
	return port_io_receive(port, 0, &m, 1) == 1 ? m : NULL;
}

START_TEST(only_safe_offloads_are_chosen)
{
	const struct offload_plan other = plan_of("net_mlx5", 0, 0);
	ck_assert_uint_eq(other.rx, RTE_ETH_RX_OFFLOAD_TCP_CKSUM);
	ck_assert(plan_of("net_virtio", 0, 0).rx & RTE_ETH_RX_OFFLOAD_TCP_LRO);
	ck_assert_uint_eq(plan_of("net_virtio", RTE_ETH_RX_OFFLOAD_SCATTER, 0).rx, RTE_ETH_RX_OFFLOAD_TCP_CKSUM);
	ck_assert_uint_eq(plan_of("net_i40e", 0, RTE_ETH_TX_OFFLOAD_MULTI_SEGS).tx, 0);
	ck_assert_uint_eq(plan_of("net_bonding", 0, 0).tx, 0);
	ck_assert(offload_cuts_alike(&other, &other));
	ck_assert(!offload_cuts_alike(&other, &offload->plan));
}
END_TEST

START_TEST(the_nic_gets_frames_up_to_its_limits)
{
	const struct test_frame f = tcp(&V4, TCP_PSH | TCP_FIN);
	ck_assert(takes(f, MSS, 1000));
	ck_assert_uint_eq(port_io_read_offloads(port).cut, 4);
	ck_assert(takes(f, OFFLOAD_SEGMENT_BYTES_MIN, 1000));
	ck_assert(!takes(f, OFFLOAD_SEGMENT_BYTES_MIN - 1, 1000));
	ck_assert(takes(f, MTU - 40, 1000));
	ck_assert(!takes(f, MTU - 39, 1000));
	ck_assert(takes(f, 256, f.len / FRAME_BUFFERS + 1));
	ck_assert(!takes(f, 256, f.len / FRAME_BUFFERS));
	ck_assert(takes(test_tcp(&V6, TCP_ACK, NULL, MSS + 1), MSS, 300));
	ck_assert(!takes(test_tcp(&V6, TCP_ACK, NULL, MSS), MSS, 300));
}
END_TEST

START_TEST(no_packet_lies_in_more_buffers_than_the_nic_reads)
{
	uint32_t n_taken = 0;
	for (uint32_t mss = 256; mss < 960; mss += 13)
		for (uint32_t step = 155; step < 500; step += 7) {
			if (!takes(tcp(&V4, 0), (uint16_t)mss, step))
				continue;
			n_taken++;
			for (uint32_t at = HEADERS4; at + mss <= HEADERS4 + PAYLOAD; at += mss)
				ck_assert_uint_le(2 + (at + mss - 1) / step - at / step, PACKET_BUFFERS);
		}
	ck_assert_uint_gt(n_taken, 1000);
}
END_TEST

START_TEST(software_cuts_unusual_frames)
{
	struct test_tuple options = V6;
	struct test_frame padded = tcp(&V4, 0), damaged = tcp(&V4, 0);
	options.ip_options_bytes = 8;
	padded.len++;
	test_data(&damaged)[ETH_BYTES + offsetof(struct ip4_header, ttl)]++;
	ck_assert(!takes(tcp(&options, 0), MSS, 1000));
	ck_assert(!takes(padded, MSS, 1000));
	ck_assert(!takes(damaged, MSS, 1000));
	ck_assert(!takes(tcp(&V4, TCP_CWR), MSS, 1000));
	ck_assert(!takes(tcp(&V4, TCP_URG), MSS, 1000));
}
END_TEST

START_TEST(the_nic_cuts_only_tunnels_whose_mark_it_keeps)
{
	const struct test_frame inner = tcp(&V4, 0);
	ck_assert(takes(test_ipip(&V6, &inner), MSS, 1000));
	ck_assert(!takes(test_ipip(&V4, &inner), MSS, 1000));
	offload->plan = plan_of("net_ixgbe", 0, RTE_ETH_TX_OFFLOAD_IPIP_TNL_TSO);
	ck_assert(!takes(test_ipip(&V6, &inner), MSS, 1000));
}
END_TEST

START_TEST(a_frame_that_the_driver_refuses_can_still_be_cut)
{
	struct rte_mbuf *m = large_of(tcp(&V4, 0), MSS, 1000), *packet;
	struct large_cut cut;
	driver_refuses = true;
	ck_assert(!port_io_prepare_large(port, 0, m));
	ck_assert(large_cut_begin(&cut, m, pool));
	ck_assert_uint_eq(large_cut_next(&cut, pool, &packet, 1), 1);
	ck_assert(test_checksums_ok(rte_pktmbuf_mtod(packet, uint8_t *), packet->data_len, NULL));
	ck_assert_uint_eq(port_io_read_offloads(port).cut, 0);
	rte_pktmbuf_free(packet);
	rte_pktmbuf_free(m);
}
END_TEST

START_TEST(the_lengths_lead_to_the_headers_behind_a_vlan_tag)
{
	const struct test_frame inner = tcp(&V4, 0);
	const struct test_frame frames[] = { inner, tcp(&V6, 0), test_ipip(&V6, &inner) };
	struct vlan_port *vlan;
	ck_assert_int_eq(vlan_port_start(port, 1, 100, &vlan, NULL), 0);
	for (uint32_t i = 0; i < RTE_DIM(frames); i++) {
		struct rte_mbuf *m = large_of(frames[i], MSS, 1000);
		ck_assert(port_io_prepare_large(port, 0, m));
		ck_assert_uint_eq(port_io_send(port, 0, &m, 1), 1);
		ck_assert_int_eq(rte_ring_dequeue(sent, (void **)&m), 0);
		const uint32_t l3_off = (uint32_t)m->outer_l2_len + m->outer_l3_len + m->l2_len;
		ck_assert_uint_eq(*rte_pktmbuf_mtod_offset(m, uint8_t *, l3_off),
		                  m->ol_flags & RTE_MBUF_F_TX_IPV6 ? 0x60 : 0x45);
		ck_assert_uint_eq(l3_off + m->l3_len + m->l4_len + PAYLOAD, m->pkt_len);
		rte_pktmbuf_free(m);
	}
	vlan_port_stop(vlan);
}
END_TEST

START_TEST(two_links_cut_only_if_both_nics_can)
{
	const struct dpdk_port first = { .id = port }, second = { .id = (uint16_t)(port + 1) };
	struct rte_mbuf *m = large_of(tcp(&V4, 0), MSS, 1000);
	ck_assert_int_eq(link_ports_create(&(struct link_ports_config){ .n_links = 2, .ports = { &first, &second } },
	                                   &port_io_links, NULL),
	                 0);
	ck_assert(!port_io_prepare_large(PORT_IO_LINKS, 0, m));
	port_ios[second.id].offload.plan = offload->plan;
	ck_assert(port_io_prepare_large(PORT_IO_LINKS, 0, m));
	ck_assert_uint_eq(port_io_read_offloads(PORT_IO_LINKS).cut, 4);
	link_ports_destroy(port_io_links);
	rte_pktmbuf_free(m);
}
END_TEST

// The second segment has a wrong checksum, so only the NIC's word can merge it.
static bool merges(uint64_t verdict, uint32_t type)
{
	struct test_frame f = test_tcp(&V6, TCP_ACK, NULL, MSS);
	struct tcp_header *header = (struct tcp_header *)(test_data(&f) + ETH_BYTES + IP6_BYTES);
	struct rte_mbuf *frames[2] = { receive(f, verdict, type, 0) };
	header->seq = be32_from(be32_to(header->seq) + MSS);
	frames[1] = receive(f, verdict, type, 0);
	const uint16_t n = large_frames_merge(frames, 2);
	rte_pktmbuf_free_bulk(frames, n);
	return n == 1;
}

START_TEST(a_verdict_counts_only_if_the_nic_has_seen_tcp)
{
	ck_assert(merges(RTE_MBUF_F_RX_L4_CKSUM_GOOD, RTE_PTYPE_L4_TCP));
	ck_assert(merges(RTE_MBUF_F_RX_L4_CKSUM_GOOD, RTE_PTYPE_TUNNEL_IP | RTE_PTYPE_INNER_L4_TCP));
	ck_assert(!merges(RTE_MBUF_F_RX_L4_CKSUM_GOOD, RTE_PTYPE_L3_IPV4));
	ck_assert(!merges(RTE_MBUF_F_RX_L4_CKSUM_BAD, RTE_PTYPE_L4_TCP));
	ck_assert(!merges(RTE_MBUF_F_RX_L4_CKSUM_UNKNOWN, RTE_PTYPE_L4_TCP));
	ck_assert_uint_eq(port_io_read_offloads(port).checked, 4);
}
END_TEST

START_TEST(merged_frames_arrive_as_large_ones)
{
	const uint64_t flags = RTE_MBUF_F_RX_LRO | RTE_MBUF_F_RX_L4_CKSUM_NONE;
	struct rte_mbuf *m = receive(tcp(&V4, 0), flags, RTE_PTYPE_L4_TCP, MSS);
	ck_assert_uint_eq(frame_packets(m), 4);
	rte_pktmbuf_free(m);
	ck_assert_ptr_null(receive(tcp(&V4, 0), flags, RTE_PTYPE_L4_TCP, 1));
	ck_assert_ptr_null(receive(test_udp(&V4, NULL, PAYLOAD), flags, RTE_PTYPE_L4_UDP, MSS));
	ck_assert_uint_eq(port_io_read_offloads(port).merged, 4);
	ck_assert_uint_eq(port_io_read_offloads(port).refused, 2);
	ck_assert_uint_eq(rte_mempool_avail_count(pool), N_BUFFERS);
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		only_safe_offloads_are_chosen,
		two_links_cut_only_if_both_nics_can,
		the_nic_gets_frames_up_to_its_limits,
		no_packet_lies_in_more_buffers_than_the_nic_reads,
		software_cuts_unusual_frames,
		the_nic_cuts_only_tunnels_whose_mark_it_keeps,
		a_frame_that_the_driver_refuses_can_still_be_cut,
		the_lengths_lead_to_the_headers_behind_a_vlan_tag,
		a_verdict_counts_only_if_the_nic_has_seen_tcp,
		merged_frames_arrive_as_large_ones,
	};
	if (!ring_port_start_eal("test-offload", "0") || (pool = dpdk_pool_create(N_BUFFERS)) == NULL)
		return EXIT_FAILURE;
	received = ring_port_create_ring("received");
	sent = ring_port_create_ring("sent");
	if (!ring_port_open("nic", &received, &sent, 1, pool, &port))
		return EXIT_FAILURE;
	rte_eth_fp_ops[port].tx_pkt_prepare = prepare_in_driver;
	offload = &port_ios[port].offload;
	reset();
	if (offload_start(offload, port, 1, NULL) != 0)
		return EXIT_FAILURE;
	return ring_port_run("offload", tests, RTE_DIM(tests), reset);
}
