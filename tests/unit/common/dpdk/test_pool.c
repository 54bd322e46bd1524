// How packet buffers lie in memory, and what AF_XDP tells the kernel with and without zero copy.
#include <linux/if_xdp.h>
#include <poll.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "common/dpdk/eal.h"
#include "common/dpdk/port.h"
#include "common/dpdk/xsk.h"
#include "tests/support/hang.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/netns.h"
#include "tests/unit/common/dpdk/ring_port.h"

enum { N_BUFFERS = 4095, N_FRAMES = 100 };

enum { XDP_HEADROOM = 256 };

// ---- What the driver asks of the kernel ----

static struct xdp_umem_reg registered;
static uint16_t bind_flags;
static uint32_t n_blocking_polls;

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): those of the C library are reserved
int setsockopt(int fd, int level, int name, const void *value, socklen_t n)
{
	if (level == SOL_XDP && name == XDP_UMEM_REG)
		memcpy(&registered, value, RTE_MIN(n, sizeof registered));
	return (int)syscall(SYS_setsockopt, fd, level, name, value, n);
}

int bind(int fd, __CONST_SOCKADDR_ARG to, socklen_t n)
{
	if (to.__sockaddr__->sa_family == AF_XDP)
		bind_flags = ((const struct sockaddr_xdp *)to.__sockaddr__)->sxdp_flags;
	return (int)syscall(SYS_bind, fd, to.__sockaddr__, n);
}

int poll(struct pollfd *fds, nfds_t n, int timeout_ms)
{
	const struct timespec timeout = { timeout_ms / 1000, timeout_ms % 1000 * 1000000L };
	n_blocking_polls += timeout_ms != 0;
	return ppoll(fds, n, timeout_ms < 0 ? NULL : &timeout, NULL);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)

// As a NIC does that could not refill its ring. False: this kernel does not map the rings of a bound socket.
static bool ask_for_wake_up(int fd)
{
	struct xdp_mmap_offsets off;
	ck_assert_int_eq(getsockopt(fd, SOL_XDP, XDP_MMAP_OFFSETS, &off, &(socklen_t){ sizeof off }), 0);
	char *ring = mmap(NULL, off.fr.desc, PROT_READ | PROT_WRITE, MAP_SHARED, fd, XDP_UMEM_PGOFF_FILL_RING);
	if (ring == MAP_FAILED)
		return false;
	*(uint32_t *)(ring + off.fr.flags) |= XDP_RING_NEED_WAKEUP;
	return munmap(ring, off.fr.desc) == 0;
}

// ---- Pools ----

static void check_bus_address(struct rte_mempool *pool, void *user, void *object, unsigned i)
{
	const struct rte_mbuf *m = object;
	ck_assert_uint_eq(rte_mbuf_data_iova_default(m), (uintptr_t)m->buf_addr + RTE_PKTMBUF_HEADROOM);
}

static void check_registered(struct rte_mempool *pool, void *user, void *object, unsigned i)
{
	ck_assert_uint_le((uintptr_t)object - pool->header_size + registered.chunk_size, registered.addr + registered.len);
}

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

START_TEST(buffers_have_bus_addresses_without_hugepages)
{
	struct rte_mempool *pool = dpdk_pool_create(N_BUFFERS);
	ck_assert(!rte_eal_has_hugepages());
	ck_assert_uint_eq(rte_mempool_obj_iter(pool, check_bus_address, NULL), N_BUFFERS);
	rte_mempool_free(pool);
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

static void open_port(struct dpdk_port *port, bool wants_zero_copy)
{
	struct error err = { 0 };
	netns_run("ip link add p0 type veth peer name p1; ip link set p1 arp off up; ip link set p0 up");
	struct rte_mempool *pool = wants_zero_copy ? dpdk_pool_create_in_pages(N_BUFFERS) : dpdk_pool_create(N_BUFFERS);
	const struct dpdk_port_config config = {
		.driver = DPDK_AF_XDP, .interface = "p0", .pool = pool, .wants_zero_copy = wants_zero_copy
	};
	ck_assert_msg(dpdk_port_open(port, &config, &err) == 0, "%s", err.text);
	ck_assert_uint_eq(rte_mempool_obj_iter(pool, check_registered, NULL), N_BUFFERS);
	netns_wait_carrier("p1");
	const int fd = netns_raw_socket("p1");
	receive(port, fd);
	close(fd);
}

static void close_port(struct dpdk_port *port)
{
	dpdk_port_close(port);
	ck_assert_uint_eq(rte_mempool_avail_count(port->pool), N_BUFFERS);
	rte_mempool_free(port->pool);
	netns_run("ip link del p0");
}

START_TEST(af_xdp_asks_for_copy_mode_unless_it_is_told_otherwise)
{
	struct dpdk_port port;
	open_port(&port, false);
	ck_assert((bind_flags & XDP_COPY) != 0);
	close_port(&port);
}
END_TEST

START_TEST(with_zero_copy_the_longest_frame_fits_and_receiving_never_blocks)
{
	struct dpdk_port port;
	struct rte_mbuf *m;
	int busy_poll_us = -1;
	open_port(&port, true);
	ck_assert((bind_flags & XDP_COPY) == 0);
	const uint32_t n_room = registered.chunk_size - registered.headroom - XDP_HEADROOM;
	ck_assert_uint_ge(n_room / 1024 * 1024, MTU_XDP_MAX + ETH_BYTES + 8); // an 82599 uses whole kilobytes
	ck_assert_uint_le(n_room + XDP_HEADROOM, dpdk_pool_data_bytes(port.pool));
	ck_assert_int_eq(getsockopt(port.fds[0], SOL_SOCKET, SO_BUSY_POLL, &busy_poll_us, &(socklen_t){ sizeof(int) }), 0);
	ck_assert_int_eq(busy_poll_us, 0);
	ck_assert(ask_for_wake_up(port.fds[0]) || errno == EBUSY);
	n_blocking_polls = 0;
	ck_assert_uint_eq(rte_eth_rx_burst(port.id, 0, &m, 1), 0);
	ck_assert_uint_eq(n_blocking_polls, 0);
	close_port(&port);
}
END_TEST

int main(void)
{
	const TTest *const tests[] = { buffers_are_packed_or_lie_in_one_page_each,
		                           buffers_have_bus_addresses_without_hugepages,
		                           af_xdp_asks_for_copy_mode_unless_it_is_told_otherwise,
		                           with_zero_copy_the_longest_frame_fits_and_receiving_never_blocks };
	if (!netns_enter() || !ring_port_start_eal("test-pool", "0"))
		return EXIT_FAILURE;
	netns_silence();
	xsk_silence_libraries();
	return ring_port_run("pool", tests, sizeof tests / sizeof *tests, NULL);
}
