// Cutting and merging frames in packet buffers: chains with payload at odd places, and a pool that runs out.
#include "common/dpdk/large_frames.h"

#include <string.h>

#include "common/dpdk/eal.h"
#include "common/dpdk/frame_port.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/ring_port.h"

enum { N_BUFFERS = 511, SEGMENT_BYTES = 500, N_PACKETS = 8 };

static struct rte_mempool *pool;

static const struct test_tuple CLIENTS[] = {
	{ .src = "198.51.100.7", .dst = "10.0.0.2", .src_port = 40000, .dst_port = 80 },
	{ .src = "2001:db8:1::7", .dst = "2001:db8::2", .src_port = 40000, .dst_port = 80 },
};

static void check_that_all_buffers_are_back(void)
{
	ck_assert_uint_eq(rte_mempool_avail_count(pool), N_BUFFERS);
}

static struct rte_mbuf *buffer_of(const uint8_t *bytes, uint32_t n)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
	ck_assert_ptr_nonnull(m);
	memcpy(rte_pktmbuf_append(m, (uint16_t)n), bytes, n);
	return m;
}

// A frame in a chain whose first buffer has `first` bytes and all others `step`.
static struct rte_mbuf *chain_of(struct test_frame *f, uint32_t first, uint32_t step)
{
	struct rte_mbuf *head = buffer_of(test_data(f), first);
	for (uint32_t off = first; off < f->len; off += step)
		ck_assert_int_eq(
			rte_pktmbuf_chain(head, buffer_of(test_data(f) + off, f->len - off < step ? f->len - off : step)), 0);
	head->ol_flags = RTE_MBUF_F_TX_TCP_SEG;
	head->tso_segsz = SEGMENT_BYTES;
	return head;
}

START_TEST(a_chain_becomes_linear_packets)
{
	for (uint32_t family = 0; family < 2; family++) {
		struct test_frame f = test_tcp(&CLIENTS[family], TCP_ACK | TCP_PSH, NULL, 1800);
		const uint32_t n_headers = f.len - 1800;
		struct rte_mbuf *large = chain_of(&f, n_headers + 3, 333);
		struct rte_mbuf *packets[N_PACKETS];
		struct large_cut cut;
		ck_assert(large_cut_begin(&cut, large, pool));
		ck_assert_uint_eq(large_cut_next(&cut, pool, packets, 3), 3);
		ck_assert_uint_eq(large_cut_next(&cut, pool, packets + 3, N_PACKETS), 1);
		ck_assert_uint_eq(large_cut_next(&cut, pool, packets, N_PACKETS), 0);
		for (uint32_t i = 0; i < 4; i++) {
			const uint32_t n = i < 3 ? SEGMENT_BYTES : 300;
			const uint8_t *frame = rte_pktmbuf_mtod(packets[i], const uint8_t *);
			ck_assert_uint_eq(packets[i]->data_len, n_headers + n);
			ck_assert_uint_eq(packets[i]->pkt_len, n_headers + n);
			ck_assert_uint_eq(packets[i]->nb_segs, 1);
			ck_assert(!frame_is_large(packets[i]));
			ck_assert(test_checksums_ok(frame, packets[i]->data_len, NULL));
			ck_assert_mem_eq(frame + n_headers, test_data(&f) + n_headers + i * SEGMENT_BYTES, n);
		}
		rte_pktmbuf_free(large);
		rte_pktmbuf_free_bulk(packets, 4);
		check_that_all_buffers_are_back();
	}
}
END_TEST

START_TEST(a_pool_that_runs_out_ends_the_packets_and_the_rest_is_told)
{
	struct test_frame f = test_tcp(&CLIENTS[0], TCP_ACK, NULL, 1800);
	struct rte_mbuf *large = chain_of(&f, 1000, 1000);
	struct rte_mbuf *packets[N_PACKETS];
	struct rte_mbuf *taken[N_BUFFERS];
	struct large_cut cut;
	uint32_t n_taken = 0;
	while ((taken[n_taken] = rte_pktmbuf_alloc(pool)) != NULL)
		n_taken++;
	rte_pktmbuf_free_bulk(taken + n_taken - 2, 2);
	ck_assert(large_cut_begin(&cut, large, pool));
	ck_assert_uint_eq(large_cut_next(&cut, pool, packets, N_PACKETS), 2);
	ck_assert_uint_eq(large_cut_next(&cut, pool, packets, N_PACKETS), 0);
	ck_assert_uint_eq(cut.segments.n_left, 2);
	rte_pktmbuf_free(large);
	rte_pktmbuf_free_bulk(packets, 2);
	rte_pktmbuf_free_bulk(taken, n_taken - 2);
	check_that_all_buffers_are_back();
}
END_TEST

START_TEST(packets_that_fit_no_buffer_are_refused)
{
	struct test_frame f = test_tcp(&CLIENTS[0], TCP_ACK, NULL, 1900);
	struct rte_mbuf *large = chain_of(&f, 1000, 1000);
	struct large_cut cut;
	large->tso_segsz = 4000;
	ck_assert(large_cut_begin(&cut, large, pool));
	rte_pktmbuf_free(large);
	large = chain_of(&f, 1000, 1000);
	large->tso_segsz = 4000;
	struct ip4_header *ip = rte_pktmbuf_mtod_offset(large, struct ip4_header *, ETH_BYTES);
	ip->total_length = be16_from(2100);
	ck_assert_int_eq(rte_pktmbuf_chain(large, buffer_of(test_data(&f), 200)), 0);
	ck_assert(!large_cut_begin(&cut, large, pool));
	ck_assert_uint_eq(cut.segments.n_left, 0);
	rte_pktmbuf_free(large);
	check_that_all_buffers_are_back();
}
END_TEST

// Packets i of a flow, as a sender cuts them.
static struct rte_mbuf *packet_of(const struct test_tuple *t, uint32_t i, uint8_t flags, uint32_t n)
{
	uint8_t payload[SEGMENT_BYTES];
	memset(payload, 'a' + (int)i, sizeof payload);
	struct test_frame f = test_tcp(t, flags, payload, n);
	const bool is_ip6 = test_is_ip6(&f);
	struct tcp_header *tcp =
		(struct tcp_header *)(test_data(&f) + ETH_BYTES + (is_ip6 ? (uint32_t)IP6_BYTES : IP4_BYTES));
	tcp->seq = be32_from(1000 + i * SEGMENT_BYTES);
	if (!is_ip6)
		((struct ip4_header *)(test_data(&f) + ETH_BYTES))->id = be16_from((uint16_t)(7 + i));
	test_fix_checksums(&f);
	return buffer_of(test_data(&f), f.len);
}

START_TEST(segments_of_flows_that_alternate_become_one_frame_each)
{
	struct rte_mbuf *frames[N_PACKETS];
	struct rte_mbuf *first[2];
	for (uint32_t i = 0; i < N_PACKETS; i++)
		frames[i] = packet_of(&CLIENTS[i % 2], i / 2, TCP_ACK, SEGMENT_BYTES);
	memcpy(first, frames, sizeof first);
	ck_assert_uint_eq(large_frames_merge(frames, N_PACKETS), 2);
	for (uint32_t i = 0; i < 2; i++) {
		struct rte_mbuf *packets[N_PACKETS];
		struct large_cut cut;
		const uint32_t n_headers = ETH_BYTES + (i == 0 ? IP4_TCP_BYTES : IP6_TCP_BYTES);
		ck_assert_ptr_eq(frames[i], first[i]);
		ck_assert(frame_is_large(frames[i]));
		ck_assert_uint_eq(frames[i]->tso_segsz, SEGMENT_BYTES);
		ck_assert_uint_eq(frames[i]->nb_segs, 4);
		ck_assert_uint_eq(frames[i]->pkt_len, n_headers + 4 * SEGMENT_BYTES);
		rte_mbuf_sanity_check(frames[i], 1);
		ck_assert(large_cut_begin(&cut, frames[i], pool));
		ck_assert_uint_eq(large_cut_next(&cut, pool, packets, N_PACKETS), 4);
		for (uint32_t k = 0; k < 4; k++) {
			struct rte_mbuf *as_before = packet_of(&CLIENTS[i], k, TCP_ACK, SEGMENT_BYTES);
			ck_assert_uint_eq(packets[k]->data_len, as_before->data_len);
			ck_assert_mem_eq(rte_pktmbuf_mtod(packets[k], void *), rte_pktmbuf_mtod(as_before, void *),
			                 as_before->data_len);
			rte_pktmbuf_free(as_before);
		}
		rte_pktmbuf_free_bulk(packets, 4);
		rte_pktmbuf_free(frames[i]);
	}
	check_that_all_buffers_are_back();
}
END_TEST

START_TEST(frames_of_a_flow_stay_in_order)
{
	struct test_frame udp = test_udp(&CLIENTS[0], NULL, 10);
	struct test_frame fragment = test_tcp(&CLIENTS[1], TCP_ACK, NULL, 80);
	test_set_fragment(&fragment, 0, true);
	struct rte_mbuf *frames[] = {
		packet_of(&CLIENTS[0], 0, TCP_ACK, SEGMENT_BYTES), // 0
		packet_of(&CLIENTS[0], 1, TCP_ACK, SEGMENT_BYTES),
		buffer_of(test_data(&udp), udp.len), // 1
		packet_of(&CLIENTS[0], 2, TCP_ACK, SEGMENT_BYTES),
		packet_of(&CLIENTS[0], 3, TCP_ACK, 0), // 2: nothing may overtake it
		packet_of(&CLIENTS[0], 3, TCP_ACK, SEGMENT_BYTES), // 3
		buffer_of(test_data(&fragment), fragment.len), // 4: of whichever flow
		packet_of(&CLIENTS[0], 4, TCP_ACK, SEGMENT_BYTES), // 5
		packet_of(&CLIENTS[0], 5, TCP_ACK, 100),
		packet_of(&CLIENTS[0], 6, TCP_ACK, SEGMENT_BYTES), // 6
	};
	const uint16_t n_segments[] = { 3, 1, 1, 1, 1, 2, 1 };
	struct rte_mbuf *want[] = { frames[0], frames[2], frames[4], frames[5], frames[6], frames[7], frames[9] };
	ck_assert_uint_eq(large_frames_merge(frames, sizeof frames / sizeof *frames), 7);
	for (uint32_t i = 0; i < 7; i++) {
		ck_assert_ptr_eq(frames[i], want[i]);
		ck_assert_uint_eq(frames[i]->nb_segs, n_segments[i]);
		ck_assert_int_eq(frame_is_large(frames[i]), n_segments[i] > 1);
	}
	rte_pktmbuf_free_bulk(frames, 7);
	check_that_all_buffers_are_back();
}
END_TEST

START_TEST(more_flows_than_there_are_places_lose_nothing)
{
	enum { N_FLOWS = MERGE_FLOWS + 2 };
	struct rte_mbuf *frames[3 * N_FLOWS];
	uint32_t n_bytes = 0;
	for (uint32_t i = 0; i < 3 * N_FLOWS; i++) {
		struct test_tuple t = CLIENTS[0];
		t.src_port = (uint16_t)(1000 + (i < 2 * N_FLOWS ? i / 2 : i - 2 * N_FLOWS));
		frames[i] = packet_of(&t, i < 2 * N_FLOWS ? i % 2 : 2, TCP_ACK, SEGMENT_BYTES);
	}
	const uint16_t n = large_frames_merge(frames, 3 * N_FLOWS);
	ck_assert_uint_eq(n, 2 * N_FLOWS); // the place of each was taken before it came again
	for (uint16_t i = 0; i < n; i++)
		n_bytes += frames[i]->pkt_len - ETH_BYTES - IP4_TCP_BYTES;
	ck_assert_uint_eq(n_bytes, 3 * N_FLOWS * SEGMENT_BYTES);
	rte_pktmbuf_free_bulk(frames, n);
	check_that_all_buffers_are_back();
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		a_chain_becomes_linear_packets,         a_pool_that_runs_out_ends_the_packets_and_the_rest_is_told,
		packets_that_fit_no_buffer_are_refused, segments_of_flows_that_alternate_become_one_frame_each,
		frames_of_a_flow_stay_in_order,         more_flows_than_there_are_places_lose_nothing
	};
	if (!ring_port_start_eal("test-large-frames", "0") || (pool = dpdk_pool_create(N_BUFFERS)) == NULL)
		return EXIT_FAILURE;
	return ring_port_run("large-frames", tests, sizeof tests / sizeof *tests, NULL);
}
