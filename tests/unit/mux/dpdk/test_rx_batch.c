// The receive batch over a port that is a ring of buffers: what is taken, and what of it is the node's own; and the budget of packets.
#include <check.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/dpdk/eal.h"
#include "mux/core/overload/packet_budget.h"
#include "mux/dpdk/burst.h"
#include "mux/dpdk/rx_batch.h"
#include "tests/unit/common/dpdk/ring_port.h"
#include "tests/unit/mux/fixture.h"

#define OWN MUX_ADDRESS
#define N_BUFFERS 1023

static struct rte_mempool *pool;
static struct rte_ring *ring;
static uint16_t port;
static struct mux_settings settings;
static struct rx_batch g;

static void put(const struct test_frame *f)
{
	ring_port_put(ring, pool, f);
}

static void put_vip_packets(uint32_t n)
{
	struct test_tuple t = { .src = "198.51.100.1", .dst = "203.0.113.10", .src_port = 1, .dst_port = 80 };
	struct test_frame f = test_tcp(&t, TCP_SYN, NULL, 0);
	for (uint32_t i = 0; i < n; i++)
		put(&f);
}

static struct test_frame bgp(void)
{
	struct test_tuple t = { .src = "10.0.0.1", .dst = OWN, .src_port = 40000, .dst_port = 179 };
	return test_tcp(&t, TCP_ACK, "keepalive", 9);
}

static struct test_frame arp(void)
{
	return test_arp(1, &TEST_MAC_A, "10.0.0.1", NULL, OWN, &MUX_MAC);
}

static uint32_t take(bool skips_sent)
{
	return rx_batch_take(&g, &(struct rx_source){ .port = port, .skips_sent = skips_sent, .n_workers = 1 }, &settings);
}

static void free_rx_batch(void)
{
	rte_pktmbuf_free_bulk(g.own, g.n_own);
	rte_pktmbuf_free_bulk(g.rest, g.n_rest);
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), rte_ring_count(ring)); // nothing is lost
}

START_TEST(nothing_is_nothing)
{
	ck_assert_uint_eq(take(false), 0);
	free_rx_batch();
}
END_TEST

START_TEST(own_traffic_behind_a_flood_is_found_and_comes_in_its_order)
{
	struct test_frame first = bgp();
	struct test_frame second = arp();
	put_vip_packets(200);
	put(&first);
	put_vip_packets(10);
	put(&second);
	ck_assert_uint_eq(take(false), 212);
	ck_assert_uint_eq(g.n_own, 2);
	ck_assert_uint_eq(g.n_rest, 210);
	ck_assert_uint_eq(g.own[0]->data_len, first.len);
	ck_assert_uint_eq(g.own[1]->data_len, second.len);
	free_rx_batch();
}
END_TEST

START_TEST(a_batch_has_an_end_and_the_rest_waits)
{
	put_vip_packets(RX_BATCH_MAX + 7);
	ck_assert_uint_eq(take(false), RX_BATCH_MAX);
	free_rx_batch();
	ck_assert_uint_eq(take(false), 7);
	free_rx_batch();
}
END_TEST

START_TEST(what_is_own_is_told_by_a_glance)
{
	struct test_tuple to_us = { .src = "10.0.0.1", .dst = OWN, .src_port = 7000, .dst_port = 3784 };
	struct test_tuple to_vip = { .src = "10.0.0.1", .dst = "203.0.113.10", .src_port = 7000, .dst_port = 179 };
	struct test_tuple pins = { .src = "10.0.0.1", .dst = OWN, .src_port = PIN_PORT, .dst_port = PIN_PORT };
	struct {
		struct test_frame frame;
		bool is_own;
	} cases[] = {
		{ test_udp(&to_us, "bfd", 3), true },
		{ test_icmp(&to_us, ICMP_ECHO, 0, 1, 1, NULL, 0), true },
		{ test_tcp(&to_vip, TCP_SYN, NULL, 0), false },
		{ test_udp(&pins, "pins", 4), false },
		{ test_tcp(&pins, TCP_SYN, NULL, 0), true }, // another protocol
		{ arp(), true },
		{ bgp(), false }, // cut below
	};
	size_t n = sizeof cases / sizeof *cases;
	cases[n - 1].frame.len = ETH_BYTES + IP4_BYTES - 1;
	for (size_t i = 0; i < n; i++) {
		put(&cases[i].frame);
		ck_assert_uint_eq(take(false), 1);
		ck_assert_msg(g.n_own == cases[i].is_own, "case %zu", i);
		free_rx_batch();
	}
}
END_TEST

START_TEST(frames_that_were_sent_here_are_skipped_where_the_port_gives_them)
{
	struct test_frame f = bgp();
	memcpy(test_data(&f) + MAC_BYTES, &settings.mac, MAC_BYTES);
	put(&f);
	put_vip_packets(1);
	ck_assert_uint_eq(take(true), 1);
	ck_assert_uint_eq(g.n_rest, 1);
	free_rx_batch();
	put(&f);
	ck_assert_uint_eq(take(false), 1);
	ck_assert_uint_eq(g.n_own, 1);
	free_rx_batch();
}
END_TEST

// ---- the budget ----

START_TEST(without_a_limit_everything_passes)
{
	struct packet_budget b;
	packet_budget_init(&b, 0, mono_from_us(5));
	ck_assert_uint_eq(packet_budget_take(&b, 1000000, mono_from_us(5)), 1000000);
}
END_TEST

// Gulps of n each every_us, over ten seconds: how many a second passed.
static uint64_t rate_of(uint64_t per_s, uint32_t n, uint64_t every_us)
{
	struct packet_budget b;
	uint64_t passed = 0;
	packet_budget_init(&b, per_s, mono_from_us(0));
	for (uint64_t us = every_us; us <= 10000000; us += every_us)
		passed += packet_budget_take(&b, n, mono_from_us(us));
	return passed / 10;
}

START_TEST(what_passes_is_the_rate_whatever_the_batches)
{
	static const uint64_t rates[] = { 100, 3333, 50000, 1234567, 100000000 };
	for (size_t i = 0; i < sizeof rates / sizeof *rates; i++) {
		for (uint64_t every_us = 7; every_us < 10000; every_us *= 11) {
			uint64_t n = rates[i] * every_us / 500000 + 1; // twice as many, or more
			uint64_t passed = rate_of(rates[i], (uint32_t)n, every_us);
			uint64_t saved =
				rates[i] / 1000 + PACKET_BUDGET_SAVED_MIN / 10; // at the beginning, spread over ten seconds
			ck_assert_uint_ge(passed, rates[i] - rates[i] / 100 - 1);
			ck_assert_uint_le(passed, rates[i] + saved + 1);
		}
	}
}
END_TEST

START_TEST(a_long_pause_saves_no_more_than_a_moment)
{
	struct packet_budget b;
	packet_budget_init(&b, 1000000, mono_from_us(0));
	ck_assert_uint_eq(packet_budget_take(&b, UINT32_MAX, mono_from_us(3600000000000ull)), 10000);
	ck_assert_uint_eq(packet_budget_take(&b, 10, mono_from_us(3600000000000ull)), 0);
	packet_budget_init(&b, 1, mono_from_us(0));
	ck_assert_uint_eq(packet_budget_take(&b, 1000, mono_from_us(0)), PACKET_BUDGET_SAVED_MIN);
}
END_TEST

// A list that lets only half of the clients in.
START_TEST(the_gate_parts_buffers_in_their_order)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	struct gate *gate = memory_array(1, sizeof *gate);
	struct vip_config *vip = test_letters_vip("203.0.113.10", "a");
	struct rte_mbuf *all[BURST_MAX], *refused[BURST_MAX], *mbufs[BURST_MAX];
	vip->endpoints[0].access = memory_array(1, sizeof(struct access_rule));
	vip->endpoints[0].n_access = 1;
	ck_assert_int_eq(ip_prefix_parse("198.51.100.0/25", &vip->endpoints[0].access[0].prefix, NULL), 0);
	fixture_put_vip(f, vip);
	gate_init(gate, 0, f->worker.now);
	for (uint32_t i = 0; i < BURST_MAX; i++) {
		struct test_tuple t = { .dst = "203.0.113.10", .src_port = 1, .dst_port = 80 };
		t.src = i % 3 == 1 ? "198.51.100.1" : "198.51.100.129";
		struct test_frame frame = test_tcp(&t, TCP_SYN, NULL, 0);
		mbufs[i] = all[i] = rte_pktmbuf_alloc(pool);
		memcpy(rte_pktmbuf_append(all[i], (uint16_t)frame.len), test_data(&frame), frame.len);
	}
	const uint32_t n_in = burst_let_in(gate, &f->worker, f->tables, mbufs, BURST_MAX, mbufs, refused);
	ck_assert_uint_eq(n_in, BURST_MAX - BURST_MAX / 3);
	for (uint32_t i = 0, n = 0; i < BURST_MAX; i++) {
		ck_assert_ptr_eq(all[i], i % 3 == 1 ? refused[i - n] : mbufs[n]);
		n += i % 3 != 1;
	}
	rte_pktmbuf_free_bulk(all, BURST_MAX);
	memory_free(gate);
	fixture_destroy(f);
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		nothing_is_nothing,
		own_traffic_behind_a_flood_is_found_and_comes_in_its_order,
		a_batch_has_an_end_and_the_rest_waits,
		what_is_own_is_told_by_a_glance,
		frames_that_were_sent_here_are_skipped_where_the_port_gives_them,
		without_a_limit_everything_passes,
		what_passes_is_the_rate_whatever_the_batches,
		a_long_pause_saves_no_more_than_a_moment,
		the_gate_parts_buffers_in_their_order,
	};
	settings = (struct mux_settings){ .mac = MUX_MAC, .address = test_ip4(OWN), .mtu = MUX_MTU };
	if (!ring_port_start_eal("test-mux-rx-batch", "0"))
		return EXIT_FAILURE;
	pool = dpdk_pool_create(N_BUFFERS);
	ring = ring_port_create_ring("rx-batch");
	if (pool == NULL || ring == NULL || !ring_port_open("rx-batch", &ring, &ring, 1, pool, &port))
		return EXIT_FAILURE;
	return ring_port_run("mux rx batch", tests, sizeof tests / sizeof *tests, NULL);
}
