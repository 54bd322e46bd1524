// How packet buffers lie in memory: packed, or none in two pages; AF_XDP takes them either way.
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/dpdk/eal.h"
#include "common/dpdk/port.h"
#include "common/dpdk/xsk.h"
#include "tests/support/hang.h"
#include "tests/support/suite.h"
#include "tests/unit/dpdk/netns.h"
#include "tests/unit/dpdk/ring_port.h"

enum { N_BUFFERS = 4095, N_FRAMES = 100 };

static void count_spanning(struct rte_mempool *pool, void *n_spanning, void *object, unsigned i)
{
	(void)i;
	const uintptr_t begin = (uintptr_t)object - pool->header_size;
	const uintptr_t end = (uintptr_t)object + pool->elt_size + pool->trailer_size - 1;
	const uintptr_t page = (uintptr_t)getpagesize();
	*(uint32_t *)n_spanning += begin / page != end / page;
}

static uint32_t spanning(struct rte_mempool *pool)
{
	uint32_t n = 0;
	ck_assert_uint_eq(rte_mempool_obj_iter(pool, count_spanning, &n), N_BUFFERS);
	return n;
}

START_TEST(buffers_are_packed_or_lie_in_one_page_each)
{
	struct rte_mempool *packed = dpdk_pool_create(N_BUFFERS);
	ck_assert_uint_gt(spanning(packed), N_BUFFERS / 3);
	rte_mempool_free(packed);
	struct rte_mempool *in_pages = dpdk_pool_create_in_pages(N_BUFFERS);
	ck_assert_uint_eq(spanning(in_pages), 0);
	rte_mempool_free(in_pages);
}
END_TEST

static void receive(struct dpdk_port *port, int fd)
{
	const struct test_tuple t = { .src = "10.0.0.1", .dst = "10.0.0.2", .src_port = 1, .dst_port = 2 };
	const struct test_frame f = test_udp(&t, NULL, 1000);
	const time_t end = time(NULL) + HANG_MS / 1000;
	uint32_t n = 0;
	for (uint32_t i = 0; i < N_FRAMES; i++)
		ck_assert_int_eq(send(fd, f.buf + f.offset, f.len, 0), (ssize_t)f.len);
	while (n < N_FRAMES && time(NULL) < end) {
		struct rte_mbuf *frames[32];
		const uint16_t n_received = rte_eth_rx_burst(port->id, 0, frames, 32);
		for (uint16_t i = 0; i < n_received; i++)
			ck_assert_uint_eq(frames[i]->data_len, f.len);
		rte_pktmbuf_free_bulk(frames, n_received);
		n += n_received;
	}
	ck_assert_uint_eq(n, N_FRAMES);
}

START_TEST(af_xdp_takes_buffers_that_lie_in_one_page_each)
{
	struct dpdk_port port;
	struct error err = { 0 };
	netns_run("ip link add p0 type veth peer name p1; ip link set p1 arp off up; ip link set p0 up");
	ck_assert(!xsk_has_zero_copy("p0")); // no veth has
	ck_assert(!xsk_has_zero_copy("nosuch0"));
	struct rte_mempool *pool = dpdk_pool_create_in_pages(N_BUFFERS);
	const struct dpdk_port_config config = { .driver = DPDK_AF_XDP, .interface = "p0", .pool = pool };
	ck_assert_msg(dpdk_port_open(&port, &config, &err) == 0, "%s", err.text);
	netns_wait_carrier("p1");
	const int fd = netns_raw_socket("p1");
	receive(&port, fd);
	close(fd);
	dpdk_port_close(&port);
	ck_assert_uint_eq(rte_mempool_avail_count(pool), N_BUFFERS);
	rte_mempool_free(pool);
}
END_TEST

int main(void)
{
	const TTest *const tests[] = { buffers_are_packed_or_lie_in_one_page_each,
		                           af_xdp_takes_buffers_that_lie_in_one_page_each };
	if (!netns_enter() || !ring_port_start_eal("test-pool", "0"))
		return EXIT_FAILURE;
	netns_silence();
	xsk_silence_libraries();
	return ring_port_run("pool", tests, sizeof tests / sizeof *tests, NULL);
}
