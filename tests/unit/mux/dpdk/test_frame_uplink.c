// An uplink that takes large frames: the pipeline sees packets, and what of them goes one way leaves in one frame again. The port is the test's.
#include <stdlib.h>

#include "common/dpdk/eal.h"
#include "common/packet/encap.h"
#include "mux/core/path/pipeline.h"
#include "mux/dpdk/frame_uplink.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/ring_port.h"

enum { N_BUFFERS = 2047, SEGMENT = 1400, PAYLOAD = 40 * SEGMENT + 100, N_PACKETS = 41, FRAMES_MAX = 256 };

static struct rte_mempool *pool;
static struct rte_mempool *frame_pool;
static struct frame_uplink uplink;
static struct frame_uplink *const u = &uplink;

static const struct test_tuple to_ip4 = {
	.src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 1000, .dst_port = 80
};
static const struct test_tuple to_ip6 = {
	.src = "2001:db8::7", .dst = "2001:db8::10", .src_port = 1000, .dst_port = 80
};

// ---- the port ----

static struct rte_mbuf *to_receive[FRAMES_MAX];
static uint16_t n_to_receive;
static struct rte_mbuf *sent[FRAMES_MAX];
static uint16_t n_sent;
static uint16_t n_room; // frames that it takes

static uint16_t port_receive(struct frame_port *p, struct rte_mbuf **frames, uint16_t n)
{
	n = n < n_to_receive ? n : n_to_receive;
	memcpy(frames, to_receive, n * sizeof *frames);
	n_to_receive = (uint16_t)(n_to_receive - n);
	memmove(to_receive, to_receive + n, n_to_receive * sizeof *frames);
	return n;
}

static uint16_t port_send(struct frame_port *p, struct rte_mbuf **frames, uint16_t n)
{
	n = n < n_room ? n : n_room;
	memcpy(sent + n_sent, frames, n * sizeof *frames);
	n_sent = (uint16_t)(n_sent + n);
	return n;
}

static const struct frame_port_ops ops = { .receive = port_receive, .send = port_send };
static struct frame_port port = { .ops = &ops };

static void begin(void)
{
	port.takes_tunnels = true;
	n_to_receive = n_sent = 0;
	n_room = FRAMES_MAX;
	frame_uplink_init(u, &port, pool);
}

static void end(void)
{
	rte_pktmbuf_free_bulk(sent, n_sent);
	frame_uplink_fini(u);
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), 0);
	ck_assert_uint_eq(rte_mempool_in_use_count(frame_pool), 0);
	begin();
}

// ---- frames ----

static uint8_t payload_byte(uint32_t i)
{
	return (uint8_t)(i * 7 + i / 256);
}

static void give(const struct test_frame *f)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(frame_pool);
	memcpy(rte_pktmbuf_append(m, (uint16_t)f->len), f->buf + f->offset, f->len);
	to_receive[n_to_receive++] = m;
}

// A client's frame of N_PACKETS packets.
static void give_large(bool is_ip6)
{
	const struct test_frame headers = test_tcp(is_ip6 ? &to_ip6 : &to_ip4, TCP_ACK | TCP_PSH | TCP_CWR, "", 0);
	give(&headers);
	struct rte_mbuf *first = to_receive[n_to_receive - 1];
	struct rte_mbuf *last = first;
	for (uint32_t i = 0; i < PAYLOAD;) {
		last->next = rte_pktmbuf_alloc(frame_pool);
		last = last->next;
		first->nb_segs++;
		for (; i < PAYLOAD && last->data_len < FRAME_ORDINARY_BYTES; i++, last->data_len++)
			rte_pktmbuf_mtod(last, uint8_t *)[last->data_len] = payload_byte(i);
	}
	first->pkt_len += PAYLOAD;
	first->tso_segsz = SEGMENT;
	first->ol_flags |= RTE_MBUF_F_TX_TCP_SEG;
	uint8_t *l3 = rte_pktmbuf_mtod_offset(first, uint8_t *, ETH_BYTES);
	const uint32_t l3_bytes = first->pkt_len - ETH_BYTES;
	if (is_ip6) {
		((struct ip6_header *)l3)->payload_length = be16_from((uint16_t)(l3_bytes - IP6_BYTES));
		return;
	}
	struct ip4_header *ip = (struct ip4_header *)l3;
	ip->total_length = be16_from((uint16_t)l3_bytes);
	ip->fragment = be16_from(IP4_DONT_FRAGMENT);
	ip->checksum = 0;
	ip->checksum = checksum_compute(ip, IP4_BYTES);
}

// What the pipeline does to a packet.
static void encapsulate(struct rte_mbuf *m, uint32_t to, uint16_t mark)
{
	const bool is_ip6 = frame_ether_type(rte_pktmbuf_mtod(m, uint8_t *)) == be16_from(ETHER_IP6);
	const uint16_t n = is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t inner_bytes = m->pkt_len - ETH_BYTES;
	uint8_t *frame = (uint8_t *)rte_pktmbuf_prepend(m, n);
	ck_assert_ptr_nonnull(frame);
	memmove(frame, frame + n, ETH_BYTES);
	if (is_ip6) {
		const uint8_t src[16] = { 0xfd, 1 }, dst[16] = { 0xfd, (uint8_t)to };
		encap_write_ip6(frame + ETH_BYTES, src, dst, inner_bytes, true, ip6_begin(0, mark));
		return;
	}
	struct encap_template t;
	encap_template_init(&t, be32_from(0x0a000001), be32_from(to));
	encap_write_ip4(frame + ETH_BYTES, &t, ip4_begin(0, inner_bytes), mark);
}

static uint16_t receive_all(struct rte_mbuf **packets)
{
	uint16_t n_all = 0, n;
	while ((n = frame_uplink_receive(u, packets + n_all, 32)) > 0)
		n_all = (uint16_t)(n_all + n);
	return n_all;
}

// To the gateway, and out.
static struct frame_uplink_sent pass(struct rte_mbuf **packets, uint16_t n)
{
	ck_assert(frame_uplink_put(u, packets, n));
	return frame_uplink_flush(u);
}

static void expect_whole(const struct rte_mbuf *m, bool is_ip6, uint32_t first, uint32_t n_payload)
{
	const uint32_t outer_bytes = is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t headers_bytes = outer_bytes + ETH_BYTES + (is_ip6 ? IP6_TCP_BYTES : IP4_TCP_BYTES);
	static uint8_t frame[FRAME_LARGE_BYTES];
	ck_assert(frame_is_large(m));
	ck_assert_uint_eq(m->tso_segsz, SEGMENT);
	ck_assert_uint_eq(m->pkt_len, headers_bytes + n_payload);
	rte_mbuf_sanity_check(m, 1);
	memcpy(frame, rte_pktmbuf_read(m, 0, m->pkt_len, frame), m->pkt_len);
	for (uint32_t i = 0; i < n_payload; i++)
		ck_assert_uint_eq(frame[headers_bytes + i], payload_byte(first + i));
	const uint8_t *outer = frame + ETH_BYTES, *inner = outer + outer_bytes;
	const uint32_t missing = is_ip6 ? IP6_BYTES : 0; // in the length that the header says
	const uint32_t length_at = is_ip6 ? 4 : 2;
	ck_assert_uint_eq(be16_to(load16(outer + length_at)), m->pkt_len - ETH_BYTES - missing);
	ck_assert_uint_eq(be16_to(load16(inner + length_at)), m->pkt_len - ETH_BYTES - outer_bytes - missing);
	if (!is_ip6) {
		ck_assert_uint_eq(checksum_compute(outer, IP4_BYTES), 0);
		ck_assert_uint_eq(checksum_compute(inner, IP4_BYTES), 0);
		ck_assert_uint_eq(load16(outer + 4), be16_from(ENCAP_COUNTED));
	}
	const struct tcp_header *tcp = (const struct tcp_header *)(inner + (is_ip6 ? IP6_BYTES : IP4_BYTES));
	ck_assert_uint_eq((tcp->flags & TCP_CWR) != 0, first == 0);
	ck_assert_uint_eq((tcp->flags & TCP_PSH) != 0, first + n_payload == PAYLOAD);
}

// ---- tests ----

static void expect_round_trip(bool is_ip6)
{
	struct rte_mbuf *packets[FRAMES_MAX];
	give_large(is_ip6);
	const uint16_t n = receive_all(packets);
	ck_assert_uint_eq(n, N_PACKETS);
	uint64_t n_bytes = 0;
	for (uint16_t i = 0; i < n; i++) {
		const char *what = "";
		ck_assert(!frame_is_large(packets[i]));
		ck_assert_msg(test_checksums_ok(rte_pktmbuf_mtod(packets[i], uint8_t *), packets[i]->pkt_len, &what), "%s",
		              what);
		encapsulate(packets[i], 9, 0);
		n_bytes += packets[i]->pkt_len;
	}
	const struct frame_uplink_sent s = pass(packets, n);
	ck_assert_uint_eq(s.n_packets, N_PACKETS);
	ck_assert_uint_eq(s.n_bytes, n_bytes);
	ck_assert_uint_eq(s.n_unsent, 0);
	ck_assert_uint_eq(n_sent, 1);
	expect_whole(sent[0], is_ip6, 0, PAYLOAD);
}

START_TEST(a_large_frame_is_packets_for_the_pipeline_and_one_frame_on_the_wire)
{
	expect_round_trip(false);
}
END_TEST

START_TEST(the_same_over_ip6)
{
	expect_round_trip(true);
}
END_TEST

START_TEST(only_packets_that_follow_each_other_on_one_way_are_joined)
{
	struct rte_mbuf *packets[FRAMES_MAX];
	give_large(false);
	ck_assert_uint_eq(receive_all(packets), N_PACKETS);
	rte_pktmbuf_free(packets[10]); // a limit has refused it
	memmove(packets + 10, packets + 11, 30 * sizeof *packets);
	for (uint16_t i = 0; i < 40; i++)
		encapsulate(packets[i], i < 20 ? 9 : 8, i == 30 ? ENCAP_PASSED_PIN : 0); // a mark is of one packet
	ck_assert_uint_eq(pass(packets, 40).n_packets, 40);
	ck_assert_uint_eq(n_sent, 5);
	expect_whole(sent[0], false, 0, 10 * SEGMENT);
	expect_whole(sent[1], false, 11 * SEGMENT, 10 * SEGMENT);
	expect_whole(sent[2], false, 21 * SEGMENT, 10 * SEGMENT);
	ck_assert(!frame_is_large(sent[3]));
	expect_whole(sent[4], false, 32 * SEGMENT, 8 * SEGMENT + 100);
}
END_TEST

START_TEST(what_came_alone_or_was_rewritten_leaves_alone)
{
	struct rte_mbuf *packets[FRAMES_MAX];
	const struct test_frame one = test_tcp(&to_ip4, TCP_ACK, NULL, SEGMENT);
	give(&one);
	give_large(false);
	give(&one);
	ck_assert_uint_eq(receive_all(packets), N_PACKETS + 2);
	for (uint32_t i = 0; i < N_PACKETS + 2; i++)
		if (i < 2 || i > 10)
			encapsulate(packets[i], 9, 0); // the others are answers to the client by now, say
	(void)pass(packets, N_PACKETS + 2);
	ck_assert_uint_eq(n_sent, 1 + 1 + 9 + 1 + 1);
	ck_assert(!frame_is_large(sent[0]) && !frame_is_large(sent[1]) && !frame_is_large(sent[10]));
	ck_assert(frame_is_large(sent[11]));
	ck_assert(!frame_is_large(sent[12]));
}
END_TEST

START_TEST(a_port_without_tunnels_gets_packets)
{
	struct rte_mbuf *packets[FRAMES_MAX];
	port.takes_tunnels = false;
	give_large(false);
	const uint16_t n = receive_all(packets);
	for (uint16_t i = 0; i < n; i++)
		encapsulate(packets[i], 9, 0);
	(void)pass(packets, n);
	ck_assert_uint_eq(n_sent, N_PACKETS);
}
END_TEST

START_TEST(what_the_port_does_not_take_is_counted_in_packets)
{
	struct rte_mbuf *packets[FRAMES_MAX];
	give_large(false);
	give_large(false);
	const uint16_t n = receive_all(packets);
	for (uint16_t i = 0; i < n; i++)
		encapsulate(packets[i], 9, 0);
	n_room = 1;
	const struct frame_uplink_sent s = pass(packets, n);
	ck_assert_uint_eq(n_sent, 1);
	ck_assert_uint_eq(s.n_packets, N_PACKETS);
	ck_assert_uint_eq(s.n_unsent, N_PACKETS);
}
END_TEST

START_TEST(frames_that_no_packets_can_be_made_of_are_counted)
{
	struct rte_mbuf *packets[FRAMES_MAX];
	give_large(false);
	rte_pktmbuf_mtod(to_receive[0], uint8_t *)[ETH_BYTES + 9] = IP_PROTO_UDP;
	ck_assert_uint_eq(receive_all(packets), 0);
	ck_assert_uint_eq(frame_uplink_flush(u).n_unreadable, 1);
	ck_assert_uint_eq(frame_uplink_flush(u).n_unreadable, 0);
}
END_TEST

START_TEST(bursts_are_full_as_long_as_the_port_has_frames)
{
	struct rte_mbuf *packets[FRAME_UPLINK_BURST];
	for (int i = 0; i < 4; i++) {
		give_large(false);
		ck_assert_uint_eq(frame_uplink_receive(u, packets, FRAME_UPLINK_BURST), FRAME_UPLINK_BURST);
		rte_pktmbuf_free_bulk(packets, FRAME_UPLINK_BURST);
	}
}
END_TEST

// ---- stubs ----

static const struct mux_settings roomy = { .mtu = 1500 };

static bool has_payload(const struct rte_mbuf *m, uint32_t idx)
{
	const uint32_t n = idx + 1 < N_PACKETS ? SEGMENT : PAYLOAD % SEGMENT;
	const uint8_t *payload = rte_pktmbuf_mtod_offset(m, const uint8_t *, m->data_len - n);
	for (uint32_t i = 0; i < n; i++)
		if (payload[i] != payload_byte(idx * SEGMENT + i))
			return false;
	return true;
}

static void scribble(struct rte_mempool *p, void *user, void *buffer, unsigned idx)
{
	struct rte_mbuf *m = buffer;
	memset(m->buf_addr, 0xee, m->buf_len);
}

// Returns how many packets of the given frame had their payload copied.
static uint32_t cut_under(const struct mux_settings *settings, struct rte_mbuf **packets)
{
	uint32_t n_copied = 0;
	rte_mempool_obj_iter(pool, scribble, NULL);
	frame_uplink_begin_turn(u, settings);
	ck_assert_uint_eq(receive_all(packets), N_PACKETS);
	for (uint32_t i = 0; i < N_PACKETS; i++)
		n_copied += has_payload(packets[i], i);
	return n_copied;
}

START_TEST(stubs_leave_with_their_payload_wherever_a_frame_is_divided)
{
	struct rte_mbuf *packets[FRAMES_MAX];
	for (uint32_t alone = 2; alone < N_PACKETS - 2; alone++) {
		const bool is_ip6 = alone % 2 != 0;
		const char *what = "";
		give_large(is_ip6);
		ck_assert_uint_eq(cut_under(&roomy, packets), 1);
		for (uint32_t i = 0; i < N_PACKETS; i++)
			encapsulate(packets[i], i == alone ? 8 : 9, 0);
		(void)pass(packets, N_PACKETS);
		ck_assert_uint_eq(n_sent, 3);
		expect_whole(sent[0], is_ip6, 0, alone * SEGMENT);
		expect_whole(sent[2], is_ip6, (alone + 1) * SEGMENT, PAYLOAD - (alone + 1) * SEGMENT);
		ck_assert(has_payload(sent[1], alone));
		const uint8_t *outer = rte_pktmbuf_mtod(sent[1], uint8_t *);
		const uint32_t n_outer = is_ip6 ? IP6_BYTES : IP4_BYTES;
		const uint8_t *inner = memcpy(rte_pktmbuf_mtod_offset(sent[1], uint8_t *, n_outer), outer, ETH_BYTES);
		ck_assert_msg(test_checksums_ok(inner, sent[1]->pkt_len - n_outer, &what), "%s", what);
		end();
	}
}
END_TEST

static void expect_copies(const struct mux_settings *settings, uint32_t n)
{
	struct rte_mbuf *packets[FRAMES_MAX];
	ck_assert_uint_eq(cut_under(settings, packets), n);
	rte_pktmbuf_free_bulk(packets, N_PACKETS);
}

START_TEST(packets_whose_payload_may_be_read_are_no_stubs)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const uint32_t mtu = SEGMENT + (is_ip6 ? IP6_TCP_BYTES + IP6_BYTES : IP4_TCP_BYTES + IP4_BYTES);
		give_large(is_ip6);
		expect_copies(&(struct mux_settings){ .mtu = mtu }, 1);
		give_large(is_ip6);
		expect_copies(&(struct mux_settings){ .mtu = mtu - 1 }, N_PACKETS);
	}
	give_large(false);
	const be32 own = rte_pktmbuf_mtod_offset(to_receive[0], struct ip4_header *, ETH_BYTES)->dst;
	expect_copies(&(struct mux_settings){ .mtu = 1500, .address = own }, N_PACKETS);
	give_large(false);
	rte_pktmbuf_mtod_offset(to_receive[0], struct ip4_header *, ETH_BYTES)->fragment = 0;
	expect_copies(&roomy, N_PACKETS);
	give_large(false);
	port.takes_tunnels = false;
	expect_copies(&roomy, N_PACKETS);
}
END_TEST

START_TEST(a_stub_that_was_not_encapsulated_never_leaves)
{
	struct rte_mbuf *packets[FRAMES_MAX];
	give_large(false);
	(void)cut_under(&roomy, packets);
	ck_assert_uint_eq(pass(packets, N_PACKETS).n_unsent, N_PACKETS - 1);
	ck_assert_uint_eq(n_sent, 1);
}
END_TEST

START_TEST(a_capture_may_begin_in_the_middle_of_a_frame)
{
	enum { N_BEFORE = 20 };
	struct rte_mbuf *packets[FRAMES_MAX];
	give_large(false);
	frame_uplink_begin_turn(u, &roomy);
	rte_pktmbuf_free_bulk(packets, frame_uplink_receive(u, packets, N_BEFORE));
	frame_uplink_begin_turn(u, NULL);
	const uint16_t n = receive_all(packets);
	for (uint32_t i = 0; i < n; i++) {
		ck_assert(has_payload(packets[i], N_BEFORE + i));
		encapsulate(packets[i], 9, 0);
	}
	(void)pass(packets, n);
	expect_whole(sent[0], false, N_BEFORE * SEGMENT, PAYLOAD - N_BEFORE * SEGMENT);
}
END_TEST

START_TEST(a_large_frame_beyond_the_limit_waits_for_the_next_turn)
{
	const struct test_frame one = test_tcp(&to_ip4, TCP_ACK, NULL, SEGMENT);
	struct rte_mbuf *packets[FRAMES_MAX];
	for (uint32_t i = 0; i <= FRAME_UPLINK_KEPT; i++) {
		give(&one);
		to_receive[0]->tso_segsz = SEGMENT;
		to_receive[0]->ol_flags |= RTE_MBUF_F_TX_TCP_SEG;
		if (i == FRAME_UPLINK_KEPT) {
			ck_assert_uint_eq(receive_all(packets), 0);
			frame_uplink_begin_turn(u, NULL);
		}
		ck_assert_uint_eq(receive_all(packets), 1);
		rte_pktmbuf_free(packets[0]);
	}
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		a_large_frame_is_packets_for_the_pipeline_and_one_frame_on_the_wire,
		the_same_over_ip6,
		stubs_leave_with_their_payload_wherever_a_frame_is_divided,
		packets_whose_payload_may_be_read_are_no_stubs,
		a_stub_that_was_not_encapsulated_never_leaves,
		a_capture_may_begin_in_the_middle_of_a_frame,
		a_large_frame_beyond_the_limit_waits_for_the_next_turn,
		bursts_are_full_as_long_as_the_port_has_frames,
		only_packets_that_follow_each_other_on_one_way_are_joined,
		what_came_alone_or_was_rewritten_leaves_alone,
		a_port_without_tunnels_gets_packets,
		what_the_port_does_not_take_is_counted_in_packets,
		frames_that_no_packets_can_be_made_of_are_counted,
	};
	if (!ring_port_start_eal("test-mux-frame-uplink", "0"))
		return EXIT_FAILURE;
	pool = dpdk_pool_create(N_BUFFERS);
	frame_pool = dpdk_frame_pool_create(N_BUFFERS / 2);
	if (pool == NULL || frame_pool == NULL)
		return EXIT_FAILURE;
	begin();
	return ring_port_run("mux frame uplink", tests, sizeof tests / sizeof *tests, end);
}
