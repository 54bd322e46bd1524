// Two routed links over rings: what a link refuses, and what reaches another worker than the first.
#include "common/dpdk/eal.h"
#include "common/dpdk/link_ports.h"
#include "tests/unit/common/dpdk/ring_port.h"

enum { N_BUFFERS = 2047, N_FRAMES = 70, QUEUE = 1 };

static const struct mac OWN_MAC[2] = { { { 2, 0, 0, 0, 1, 1 } }, { { 2, 0, 0, 0, 2, 1 } } };

static struct rte_mempool *pool;
static struct rte_ring *received[2][2]; // by link and queue
static struct rte_ring *sent[2][2];
static struct dpdk_port ports[2];
static struct link_ports *links;

static uint32_t drain(struct rte_ring *ring)
{
	struct test_frame f;
	uint32_t n = 0;
	while (ring_port_take(ring, &f))
		n++;
	return n;
}

// Both routers introduce themselves at the second worker.
static void begin(void)
{
	struct link_ports_config config = { .n_links = PAIR_LINKS, .ports = { &ports[0], &ports[1] }, .tap = &ports[0] };
	struct rte_mbuf *frames[32];
	struct error err;
	for (uint8_t i = 0; i < 2; i++) {
		config.links[i] =
			(struct link_config){ .mac = OWN_MAC[i], .subnets = { { 31, { 10, 2, i, 1 }, { 10, 2, i, 0 } } } };
		const struct test_frame reply =
			test_arp(ARP_REPLY, &TEST_MAC_A, i == 0 ? "10.2.0.0" : "10.2.1.0", &OWN_MAC[i], "0.0.0.0", &OWN_MAC[i]);
		ring_port_put(received[i][QUEUE], pool, &reply);
	}
	ck_assert_int_eq(link_ports_create(&config, &links, &err), 0);
	ck_assert_uint_eq(link_ports_receive(links, QUEUE, frames, 32), 0);
	ck_assert_uint_eq(link_ports_receive(links, 0, frames, 32), 0);
}

static void end(void)
{
	link_ports_destroy(links);
	for (int i = 0; i < 4; i++)
		(void)(drain(sent[i / 2][i % 2]) + drain(received[i / 2][i % 2]));
	ck_assert_uint_eq(rte_mempool_avail_count(pool), N_BUFFERS);
}

static void fill(struct rte_ring *ring, uint32_t room)
{
	const struct test_frame f = test_udp(&(struct test_tuple){ .src = "10.0.0.1", .dst = "10.0.0.2" }, "", 0);
	while (rte_ring_free_count(ring) > room)
		ring_port_put(ring, pool, &f);
}

// The frames prefer the first link. Returns how many were taken.
static uint16_t send_from(const char *src, uint16_t queue, uint16_t n)
{
	struct test_frame f = test_udp(&(struct test_tuple){ .src = src, .dst = "10.1.1.11" }, "", 0);
	struct rte_mbuf *frames[N_FRAMES];
	ck_assert_int_eq(rte_pktmbuf_alloc_bulk(pool, frames, n), 0);
	for (uint16_t i = 0; i < n; i++)
		memcpy(rte_pktmbuf_append(frames[i], (uint16_t)f.len), test_data(&f), f.len);
	const uint16_t n_taken = link_ports_send(links, queue, frames, n);
	rte_pktmbuf_free_bulk(frames + n_taken, (unsigned)(n - n_taken));
	return n_taken;
}

START_TEST(a_full_link_spills_into_the_other_and_the_rest_stays_with_the_caller)
{
	begin();
	fill(sent[0][QUEUE], 10);
	ck_assert_uint_eq(send_from("10.0.9.1", QUEUE, N_FRAMES), N_FRAMES);
	ck_assert_uint_eq(drain(sent[1][QUEUE]), N_FRAMES - 10);
	fill(sent[1][QUEUE], 40);
	ck_assert_uint_eq(send_from("10.0.9.1", QUEUE, N_FRAMES), 40);
	end();
}
END_TEST

START_TEST(a_session_waits_for_its_own_link_and_holds_up_nobody)
{
	begin();
	fill(sent[0][0], 0);
	ck_assert_uint_eq(send_from("10.2.0.1", 0, 1), 1);
	ck_assert_uint_eq(drain(sent[1][0]), 0);
	(void)drain(sent[0][0]);
	ck_assert_uint_eq(send_from("10.2.1.1", 0, 1), 1);
	ck_assert(drain(sent[0][0]) == 1 && drain(sent[1][0]) == 1);
	end();
}
END_TEST

START_TEST(a_busy_link_does_not_starve_the_other)
{
	struct rte_mbuf *frames[32];
	begin();
	fill(received[0][QUEUE], 0);
	fill(received[1][QUEUE], 0);
	for (int i = 0; i < 2; i++)
		rte_pktmbuf_free_bulk(frames, link_ports_receive(links, QUEUE, frames, 32));
	ck_assert(rte_ring_free_count(received[0][QUEUE]) == 32 && rte_ring_free_count(received[1][QUEUE]) == 32);
	end();
}
END_TEST

static bool open_link(int i)
{
	char name[16];
	for (int k = 0; k < 4; k++) {
		(void)text_format(name, sizeof name, "link%d-%d", i, k);
		(k < 2 ? received : sent)[i][k % 2] = ring_port_create_ring(name);
	}
	ports[i].pool = pool;
	return ring_port_open(name, received[i], sent[i], 2, pool, &ports[i].id);
}

int main(void)
{
	const TTest *const tests[] = { a_full_link_spills_into_the_other_and_the_rest_stays_with_the_caller,
		                           a_session_waits_for_its_own_link_and_holds_up_nobody,
		                           a_busy_link_does_not_starve_the_other };
	if (!ring_port_start_eal("test-link-ports", "0") || (pool = dpdk_pool_create(N_BUFFERS)) == NULL || !open_link(0) ||
	    !open_link(1))
		return EXIT_FAILURE;
	return ring_port_run("link-ports", tests, sizeof tests / sizeof *tests, NULL);
}
