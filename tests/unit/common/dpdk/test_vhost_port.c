// Ports of vhost-user, with a guest's card in the same process: DPDK's virtio_user, which listens on the socket as QEMU does. Its offloads are those of a
// card with default settings, unless a test says otherwise.
#include <check.h>
#include <poll.h>
#include <pthread.h>
#include <rte_eal.h>
#include <rte_ethdev.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/dpdk/eal.h"
#include "common/dpdk/vhost_port.h"
#include "common/io/os/clock.h"
#include "common/packet/checksum.h"
#include "common/packet/offload/moderation.h"
#include "tests/support/hang.h"
#include "tests/support/packet_builder.h"

enum {
	POOL_BUFFERS = 1024,
	QUEUES = 2,
	SEGMENT_BYTES = 1448,
	LARGE_PAYLOAD_BYTES = 44 * SEGMENT_BYTES + 100,
	HEADERS_BYTES = ETH_BYTES + IP4_BYTES + (int)sizeof(struct tcp_header),
};

static struct node_config node = { .name = "vhost",
	                               .n_eal_args = 4,
	                               .eal_args = { "--no-huge", "--no-shconf", "-m", "160" } };
static struct dpdk_eal eal;
static struct rte_mempool *vm_pool;
static struct dpdk_rcu rcu;
static char dir[] = "/tmp/test-vhost-XXXXXX";
static char path[64]; // of the socket
static struct frame_port *port;

static const struct test_tuple from_vm = {
	.src = "10.1.1.11", .dst = "198.51.100.7", .src_port = 80, .dst_port = 40000
};
static const struct test_tuple from_vm6 = {
	.src = "fd00::11", .dst = "2001:db8::7", .src_port = 80, .dst_port = 40000
};
static const struct test_tuple to_vm = { .src = "198.51.100.7", .dst = "10.1.1.11", .src_port = 40000, .dst_port = 80 };
static const struct test_tuple to_vm6 = { .src = "2001:db8::7", .dst = "fd00::11", .src_port = 40000, .dst_port = 80 };

// ---- The worker: online only while it works, since the same thread is the guest

static uint16_t receive(struct rte_mbuf **frames, uint16_t n)
{
	dpdk_rcu_online(&rcu, 0);
	n = frame_port_receive(port, frames, n);
	dpdk_rcu_offline(&rcu, 0);
	return n;
}

static uint16_t send_frames(struct rte_mbuf **frames, uint16_t n)
{
	dpdk_rcu_online(&rcu, 0);
	n = frame_port_send(port, frames, n);
	dpdk_rcu_offline(&rcu, 0);
	return n;
}

// False: there was a frame.
static bool fall_asleep(void)
{
	bool is_asleep = false;
	for (struct rte_mbuf *m; !is_asleep;) {
		if (receive(&m, 1) == 1) {
			rte_pktmbuf_free(m);
			return false;
		}
		dpdk_rcu_online(&rcu, 0);
		is_asleep = frame_port_sleep(port);
		dpdk_rcu_offline(&rcu, 0);
	}
	return true;
}

static uint64_t now_ms(void)
{
	return clock_ms(CLOCK_MONOTONIC);
}

static struct rte_mbuf *receive_one(void)
{
	struct rte_mbuf *m;
	for (uint64_t end = now_ms() + HANG_MS; now_ms() < end;)
		if (receive(&m, 1) == 1)
			return m;
	ck_abort_msg("nothing came from the guest");
}

static void begin_test(void)
{
	static unsigned n_tests;
	snprintf(path, sizeof path, "%s/vm%u.sock", dir, n_tests++);
}

static void open_port(void)
{
	struct vhost_port_config config = { .path = path, .pool = vm_pool, .rcu = &rcu, .events_fd = -1 };
	struct error err = { 0 };
	ck_assert_msg(vhost_port_open(&config, &port, &err) == 0, "%s", err.text);
}

static void close_port(void)
{
	frame_port_close(port);
	port = NULL;
}

static void wait_carrier(bool is_up)
{
	for (uint64_t end = now_ms() + HANG_MS; now_ms() < end; usleep(1000)) {
		ck_assert(frame_port_look(port));
		if (port->has_carrier == is_up)
			return;
	}
	ck_abort_msg("carrier is %d, trouble: %s", port->has_carrier, port->trouble);
}

// ---- The guest

struct guest {
	char name[32];
	uint16_t id; // DPDK's, of its card
	uint16_t n_queues;
};

static void *look_until(void *is_done)
{
	for (; !atomic_load((atomic_bool *)is_done); usleep(1000))
		(void)frame_port_look(port);
	return NULL;
}

// virtio_user waits for the port to connect, which the port does when it is looked at.
static void plug_card(const char *name, const char *args)
{
	atomic_bool is_done = false;
	pthread_t control;
	ck_assert_int_eq(pthread_create(&control, NULL, look_until, &is_done), 0);
	const int code = rte_eal_hotplug_add("vdev", name, args);
	atomic_store(&is_done, true);
	pthread_join(control, NULL);
	ck_assert_int_eq(code, 0);
}

static struct guest guest_start(uint16_t n_queues, bool has_offloads)
{
	static unsigned n_guests;
	struct guest g = { .n_queues = n_queues };
	char args[160];
	struct rte_eth_conf conf = { 0 };
	snprintf(g.name, sizeof g.name, "net_virtio_user%u", n_guests++);
	snprintf(args, sizeof args, "path=%s,server=1,queue_size=256,queues=%u,cq=1,mac=02:00:00:00:00:01", path, n_queues);
	plug_card(g.name, args);
	ck_assert_int_eq(rte_eth_dev_get_port_by_name(g.name, &g.id), 0);
	if (has_offloads) {
		conf.txmode.offloads = RTE_ETH_TX_OFFLOAD_TCP_TSO | RTE_ETH_TX_OFFLOAD_TCP_CKSUM |
		                       RTE_ETH_TX_OFFLOAD_UDP_CKSUM | RTE_ETH_TX_OFFLOAD_MULTI_SEGS;
		conf.rxmode.offloads = RTE_ETH_RX_OFFLOAD_TCP_LRO | RTE_ETH_RX_OFFLOAD_TCP_CKSUM;
	}
	ck_assert_int_eq(rte_eth_dev_configure(g.id, n_queues, n_queues, &conf), 0);
	for (uint16_t i = 0; i < n_queues; i++) {
		ck_assert_int_eq(rte_eth_rx_queue_setup(g.id, i, 256, SOCKET_ID_ANY, NULL, eal.pool), 0);
		ck_assert_int_eq(rte_eth_tx_queue_setup(g.id, i, 256, SOCKET_ID_ANY, NULL), 0);
	}
	ck_assert_int_eq(rte_eth_dev_start(g.id), 0);
	wait_carrier(true);
	for (uint64_t end = now_ms() + HANG_MS; now_ms() < end && port->n_queues < n_queues; usleep(1000))
		ck_assert(frame_port_look(port));
	ck_assert_uint_eq(port->n_queues, n_queues);
	return g;
}

static void guest_stop(const struct guest *g)
{
	ck_assert_int_eq(rte_eth_dev_stop(g->id), 0);
	ck_assert_int_eq(rte_eth_dev_close(g->id), 0);
	ck_assert_int_eq(rte_eal_hotplug_remove("vdev", g->name), 0);
	unlink(path);
}

static void guest_send(const struct guest *g, uint16_t queue, struct rte_mbuf *m)
{
	ck_assert_int_eq(rte_eth_tx_prepare(g->id, queue, &m, 1),
	                 1); // writes the sum of the pseudo-header where it is asked to
	ck_assert_int_eq(rte_eth_tx_burst(g->id, queue, &m, 1), 1);
}

static struct rte_mbuf *guest_receive(const struct guest *g, uint16_t *ret_queue)
{
	struct rte_mbuf *m;
	for (uint64_t end = now_ms() + HANG_MS; now_ms() < end;)
		for (*ret_queue = 0; *ret_queue < g->n_queues; ++*ret_queue)
			if (rte_eth_rx_burst(g->id, *ret_queue, &m, 1) == 1)
				return m;
	ck_abort_msg("nothing came to the guest");
}

// ---- Frames

static struct rte_mbuf *make(const struct test_frame *f)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(vm_pool);
	ck_assert_ptr_nonnull(m);
	memcpy(rte_pktmbuf_append(m, (uint16_t)f->len), f->buf + f->offset, f->len);
	return m;
}

// As a guest's kernel gives it to its card.
static struct rte_mbuf *make_partial(const struct test_frame *f, uint8_t protocol)
{
	struct rte_mbuf *m = make(f);
	const bool is_ip6 = rte_pktmbuf_mtod(m, uint8_t *)[ETH_BYTES] >> 4 == 6;
	m->l2_len = ETH_BYTES;
	m->l3_len = is_ip6 ? IP6_BYTES : IP4_BYTES;
	m->ol_flags |= (is_ip6 ? RTE_MBUF_F_TX_IPV6 : RTE_MBUF_F_TX_IPV4) |
	               (protocol == IP_PROTO_UDP ? RTE_MBUF_F_TX_UDP_CKSUM : RTE_MBUF_F_TX_TCP_CKSUM);
	uint8_t *l4 = rte_pktmbuf_mtod_offset(m, uint8_t *, ETH_BYTES + m->l3_len);
	store16(
		l4 + (protocol == IP_PROTO_UDP ? offsetof(struct udp_header, checksum) : offsetof(struct tcp_header, checksum)),
		0xdead);
	return m;
}

static uint8_t payload_byte(uint32_t i)
{
	return (uint8_t)(i * 7 + (i >> 8));
}

// Over IPv4, of LARGE_PAYLOAD_BYTES, in buffers of `pool`.
static struct rte_mbuf *make_large(const struct test_tuple *t, struct rte_mempool *pool)
{
	struct test_frame headers = test_tcp(t, TCP_ACK, "", 0);
	const uint32_t headers_bytes = headers.len;
	const bool is_ip6 = test_is_ip6(&headers);
	struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
	struct rte_mbuf *last = m;
	memcpy(rte_pktmbuf_append(m, (uint16_t)headers_bytes), headers.buf + headers.offset, headers_bytes);
	for (uint32_t i = 0; i < LARGE_PAYLOAD_BYTES; i++) {
		if (rte_pktmbuf_tailroom(last) == 0) {
			last->next = rte_pktmbuf_alloc(pool);
			last = last->next;
			m->nb_segs++;
		}
		*rte_pktmbuf_mtod_offset(last, uint8_t *, last->data_len) = payload_byte(i);
		last->data_len++;
	}
	m->pkt_len = headers_bytes + LARGE_PAYLOAD_BYTES;
	uint8_t *l3 = rte_pktmbuf_mtod_offset(m, uint8_t *, ETH_BYTES);
	if (is_ip6) {
		store16(l3 + offsetof(struct ip6_header, payload_length),
		        be16_from((uint16_t)(m->pkt_len - ETH_BYTES - IP6_BYTES)));
	} else {
		store16(l3 + offsetof(struct ip4_header, total_length), be16_from((uint16_t)(m->pkt_len - ETH_BYTES)));
		store16(l3 + offsetof(struct ip4_header, checksum), 0);
		store16(l3 + offsetof(struct ip4_header, checksum), checksum_compute(l3, IP4_BYTES));
	}
	m->ol_flags |= RTE_MBUF_F_TX_TCP_SEG;
	m->tso_segsz = SEGMENT_BYTES;
	return m;
}

static struct rte_mbuf *make_large_of_guest(void)
{
	struct rte_mbuf *m = make_large(&from_vm, vm_pool);
	m->ol_flags |= RTE_MBUF_F_TX_IPV4 | RTE_MBUF_F_TX_TCP_CKSUM;
	m->l2_len = ETH_BYTES;
	m->l3_len = IP4_BYTES;
	m->l4_len = sizeof(struct tcp_header);
	return m;
}

static void check_payload(const struct rte_mbuf *m, uint32_t headers_bytes, uint32_t first, uint32_t n)
{
	ck_assert_uint_eq(m->pkt_len, headers_bytes + n);
	static uint8_t buf[FRAME_LARGE_BYTES];
	const uint8_t *bytes = rte_pktmbuf_read(m, headers_bytes, n, buf);
	ck_assert_ptr_nonnull(bytes);
	for (uint32_t i = 0; i < n; i++)
		if (bytes[i] != payload_byte(first + i))
			ck_abort_msg("byte %u of the payload is wrong", first + i);
}

// ---- From the VM

START_TEST(frames_of_a_guest_come_in_one_buffer_with_complete_checksums)
{
	static const struct test_tuple *const tuples[] = { &from_vm, &from_vm6 };
	open_port();
	struct guest g = guest_start(1, true);
	for (uint32_t i = 0; i < 4; i++) {
		const uint8_t protocol = i < 2 ? IP_PROTO_TCP : IP_PROTO_UDP;
		struct test_frame f = protocol == IP_PROTO_TCP ? test_tcp(tuples[i % 2], TCP_ACK, NULL, 1001)
		                                               : test_udp(tuples[i % 2], NULL, 1001);
		guest_send(&g, 0, make_partial(&f, protocol));
		struct rte_mbuf *m = receive_one();
		const char *what = "";
		ck_assert_uint_eq(m->nb_segs, 1);
		ck_assert_uint_eq(m->ol_flags, 0);
		ck_assert_msg(test_checksums_ok(rte_pktmbuf_mtod(m, uint8_t *), m->data_len, &what), "case %u: %s", i, what);
		ck_assert_uint_eq(m->data_len, f.len);
		ck_assert_mem_eq(rte_pktmbuf_mtod(m, uint8_t *), test_data(&f), f.len);
		rte_pktmbuf_free(m);
	}
	guest_stop(&g);
	close_port();
}
END_TEST

START_TEST(a_large_frame_of_a_guest_comes_whole)
{
	open_port();
	struct guest g = guest_start(1, true);
	guest_send(&g, 0, make_large_of_guest());
	struct rte_mbuf *m = receive_one();
	ck_assert(frame_is_large(m));
	ck_assert_uint_eq(m->tso_segsz, SEGMENT_BYTES);
	ck_assert_uint_gt(m->data_len, HEADERS_BYTES);
	check_payload(m, HEADERS_BYTES, 0, LARGE_PAYLOAD_BYTES);
	rte_pktmbuf_free(m);
	ck_assert_uint_eq(counter_read(&port->counters.rx_refused), 0);
	guest_stop(&g);
	close_port();
}
END_TEST

START_TEST(frames_of_all_queues_come)
{
	open_port();
	struct guest g = guest_start(QUEUES, true);
	for (uint32_t queue = 0; queue < QUEUES; queue++) {
		struct test_frame f = test_tcp(&from_vm, TCP_ACK, &queue, sizeof queue);
		guest_send(&g, (uint16_t)queue, make(&f));
		struct rte_mbuf *m = receive_one();
		ck_assert_mem_eq(rte_pktmbuf_mtod(m, uint8_t *), test_data(&f), f.len);
		rte_pktmbuf_free(m);
	}
	guest_stop(&g);
	close_port();
}
END_TEST

// Unlike epoll_wait, poll goes on waiting after the process was stopped and continued.
static bool has_event_within(int epoll_fd, int timeout_ms)
{
	struct epoll_event event;
	struct pollfd p = { .fd = epoll_fd, .events = POLLIN };
	return poll(&p, 1, timeout_ms) == 1 && epoll_wait(epoll_fd, &event, 1, 0) == 1;
}

START_TEST(a_sleeping_port_has_an_event_for_each_first_frame)
{
	struct epoll_event event = { .events = EPOLLIN | EPOLLET };
	const int epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	open_port();
	ck_assert_int_eq(epoll_ctl(epoll_fd, EPOLL_CTL_ADD, port->fd, &event), 0);
	struct guest g = guest_start(QUEUES, true);
	for (uint16_t i = 0; i < 6; i++) {
		struct test_frame f = test_tcp(&from_vm, TCP_ACK, &i, sizeof i);
		while (epoll_wait(epoll_fd, &event, 1, 0) > 0) // what nobody ordered
			;
		ck_assert(fall_asleep());
		ck_assert(!has_event_within(epoll_fd, 20));
		guest_send(&g, i % QUEUES, make(&f));
		ck_assert_msg(has_event_within(epoll_fd, HANG_MS), "no event for frame %u", i);
		rte_pktmbuf_free(receive_one());
	}
	struct test_frame f = test_tcp(&from_vm, TCP_ACK, "", 0);
	guest_send(&g, 0, make(&f));
	ck_assert_msg(!fall_asleep(), "a port with a frame does not sleep");
	guest_stop(&g);
	close_port();
	close(epoll_fd);
}
END_TEST

START_TEST(a_timer_wakes_the_port_during_a_stream_and_a_kick_after_it)
{
	struct epoll_event event = { .events = EPOLLIN | EPOLLET };
	const int epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	open_port();
	ck_assert_int_eq(epoll_ctl(epoll_fd, EPOLL_CTL_ADD, port->fd, &event), 0);
	struct guest g = guest_start(1, true);
	for (uint32_t n_bytes = 0; n_bytes < MODERATION_LAP_BYTES; n_bytes += LARGE_PAYLOAD_BYTES) {
		guest_send(&g, 0, make_large_of_guest());
		rte_pktmbuf_free(receive_one());
	}
	while (has_event_within(epoll_fd, 0))
		;
	for (uint32_t i = 0; i < MODERATION_PAUSES; i++) {
		ck_assert(fall_asleep());
		ck_assert_msg(has_event_within(epoll_fd, HANG_MS), "pause %u does not end", i);
	}
	ck_assert(fall_asleep());
	ck_assert(!has_event_within(epoll_fd, 20));
	ck_assert_uint_eq(port->counters.pauses, MODERATION_PAUSES);
	guest_send(&g, 0, make_large_of_guest());
	ck_assert(has_event_within(epoll_fd, HANG_MS));
	rte_pktmbuf_free(receive_one());
	guest_stop(&g);
	close_port();
	close(epoll_fd);
}
END_TEST

// ---- To the VM

// Linux takes the field for the sum of the pseudo-header with the length, and a guest that forwards the frame makes checksums from it.
static void check_pseudo_sum(const struct rte_mbuf *m, bool is_ip6)
{
	const uint8_t *l3 = rte_pktmbuf_mtod_offset(m, const uint8_t *, ETH_BYTES);
	const uint32_t l3_bytes = is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t l4_bytes = m->pkt_len - ETH_BYTES - l3_bytes;
	const uint32_t sum = checksum_add(l3 + l3_bytes - (is_ip6 ? 32 : 8), is_ip6 ? 32 : 8, 0) + be16_from(IP_PROTO_TCP) +
	                     be16_from((uint16_t)l4_bytes);
	ck_assert_uint_eq(load16(l3 + l3_bytes + offsetof(struct tcp_header, checksum)), checksum_fold(sum));
}

START_TEST(a_large_frame_comes_to_the_guest_whole)
{
	static const struct test_tuple *const tuples[] = { &to_vm, &to_vm6 };
	open_port();
	struct guest g = guest_start(1, true);
	ck_assert(port->wants_large);
	for (uint32_t i = 0; i < 4; i++) {
		const bool is_ip6 = (i & 1) != 0;
		struct rte_mbuf *m = make_large(tuples[i & 1], i < 2 ? vm_pool : eal.pool);
		uint16_t queue;
		ck_assert_uint_eq(send_frames(&m, 1), 1);
		m = guest_receive(&g, &queue);
		ck_assert_uint_ne(m->ol_flags & RTE_MBUF_F_RX_LRO, 0);
		ck_assert_uint_eq(m->tso_segsz, SEGMENT_BYTES);
		check_pseudo_sum(m, is_ip6);
		check_payload(m, HEADERS_BYTES + (is_ip6 ? IP6_BYTES - IP4_BYTES : 0), 0, LARGE_PAYLOAD_BYTES);
		rte_pktmbuf_free(m);
	}
	guest_stop(&g);
	close_port();
}
END_TEST

START_TEST(a_guest_without_offloads_gets_the_packets_of_a_large_frame)
{
	open_port();
	struct guest g = guest_start(1, false);
	ck_assert(!port->wants_large);
	struct rte_mbuf *m = make_large(&to_vm, vm_pool);
	ck_assert_uint_eq(send_frames(&m, 1), 1);
	for (uint32_t first = 0; first < LARGE_PAYLOAD_BYTES; first += SEGMENT_BYTES) {
		const uint32_t left = LARGE_PAYLOAD_BYTES - first;
		const char *what = "";
		uint16_t queue;
		m = guest_receive(&g, &queue);
		ck_assert_msg(test_checksums_ok(rte_pktmbuf_mtod(m, uint8_t *), m->data_len, &what), "%s", what);
		check_payload(m, HEADERS_BYTES, first, left < SEGMENT_BYTES ? left : SEGMENT_BYTES);
		rte_pktmbuf_free(m);
	}
	guest_stop(&g);
	close_port();
}
END_TEST

// As one with an XDP program. After a stall of this machine a further frame may come whole.
START_TEST(a_guest_that_acknowledges_no_large_frame_gets_packets)
{
	uint32_t n_whole = 0;
	open_port();
	struct guest g = guest_start(1, true);
	for (bool is_whole = true; is_whole; n_whole += is_whole) {
		struct rte_mbuf *m = make_large(&to_vm, vm_pool);
		uint16_t queue;
		ck_assert_uint_lt(n_whole, 10);
		ck_assert_uint_eq(send_frames(&m, 1), 1);
		m = guest_receive(&g, &queue);
		is_whole = m->pkt_len > HEADERS_BYTES + SEGMENT_BYTES;
		rte_pktmbuf_free(m);
	}
	ck_assert_uint_ge(n_whole, 2);
	guest_stop(&g);
	close_port();
}
END_TEST

START_TEST(a_flow_keeps_its_queue_and_flows_use_all)
{
	uint32_t n_of_queue[QUEUES] = { 0 };
	open_port();
	struct guest g = guest_start(QUEUES, true);
	for (uint16_t flow = 0; flow < 16; flow++) {
		uint16_t first_queue = 0;
		struct test_tuple t = to_vm;
		t.src_port = 40000 + flow;
		for (uint16_t i = 0; i < 3; i++) {
			struct test_frame f = test_tcp(&t, TCP_ACK, NULL, 10u * i);
			struct rte_mbuf *m = make(&f);
			uint16_t queue;
			ck_assert_uint_eq(send_frames(&m, 1), 1);
			m = guest_receive(&g, &queue);
			ck_assert_mem_eq(rte_pktmbuf_mtod(m, uint8_t *), test_data(&f), f.len);
			rte_pktmbuf_free(m);
			first_queue = i == 0 ? queue : first_queue;
			ck_assert_uint_eq(queue, first_queue);
		}
		n_of_queue[first_queue]++;
	}
	for (uint32_t queue = 0; queue < QUEUES; queue++)
		ck_assert_uint_gt(n_of_queue[queue], 0);
	guest_stop(&g);
	close_port();
}
END_TEST

// ---- Coming and going

// The other way round, a port that is opened anew beside a guest that stays, is for the lab: virtio_user does not survive that reliably.
START_TEST(frames_pass_again_when_the_guest_was_started_anew)
{
	struct test_frame f = test_tcp(&from_vm, TCP_ACK, "again", 5);
	open_port();
	for (uint32_t i = 0; i < 2; i++) {
		struct guest g = guest_start(1, true);
		guest_send(&g, 0, make(&f));
		rte_pktmbuf_free(receive_one());
		guest_stop(&g);
		wait_carrier(false);
	}
	close_port();
}
END_TEST

static int bind_socket(void)
{
	struct sockaddr_un addr = { .sun_family = AF_UNIX };
	ck_assert(text_copy(addr.sun_path, sizeof addr.sun_path, path));
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&addr, sizeof addr), 0);
	return fd;
}

// What connects beside the control thread may do so while the port is being closed, and then for a port that is freed.
START_TEST(the_end_of_a_connection_starts_no_new_one_without_a_look)
{
	struct pollfd ended = { .fd = eventfd(0, EFD_CLOEXEC), .events = POLLIN };
	const struct vhost_port_config config = { .path = path, .pool = vm_pool, .rcu = &rcu, .events_fd = ended.fd };
	const int listener = bind_socket();
	ck_assert_int_eq(listen(listener, 1), 0);
	ck_assert_int_eq(vhost_port_open(&config, &port, NULL), 0);
	ck_assert_int_eq(close(accept(listener, NULL, NULL)), 0);
	ck_assert_int_eq(poll(&ended, 1, HANG_MS), 1);
	close_port(); // waits for all that librte_vhost does about that end
	ck_assert_int_eq(accept(listener, NULL, NULL), -1);
	close(listener);
	close(ended.fd);
	unlink(path);
}
END_TEST

START_TEST(nothing_is_taken_or_given_without_a_guest)
{
	struct test_frame f = test_tcp(&to_vm, TCP_ACK, "", 0);
	struct rte_mbuf *m = make(&f);
	struct rte_mbuf *none;
	open_port();
	ck_assert_uint_eq(send_frames(&m, 1), 0);
	ck_assert_uint_eq(receive(&none, 1), 0);
	ck_assert(fall_asleep());
	rte_pktmbuf_free(m);
	close_port();
}
END_TEST

// ---- What cannot work

static void check_trouble(const char *part)
{
	for (uint64_t end = now_ms() + HANG_MS; now_ms() < end; usleep(1000)) {
		ck_assert(frame_port_look(port));
		if (port->trouble != NULL && strstr(port->trouble, part) != NULL)
			return;
	}
	ck_abort_msg("trouble is \"%s\", not \"%s\"", port->trouble, part);
}

START_TEST(what_is_wrong_with_the_socket_is_said)
{
	open_port();
	check_trouble("the VM does not run");
	ck_assert_int_eq(mkdir(path, 0700), 0);
	check_trouble("is not a socket");
	ck_assert_int_eq(rmdir(path), 0);
	const int fd = bind_socket();
	check_trouble("nobody listens");
	ck_assert_int_eq(listen(fd, 1), 0);
	check_trouble("has not started its NIC");
	ck_assert_int_eq(close(accept(fd, NULL, NULL)), 0);
	int connection = -1;
	for (uint64_t end = now_ms() + HANG_MS; now_ms() < end && (connection = accept(fd, NULL, NULL)) < 0; usleep(1000))
		ck_assert(frame_port_look(port));
	ck_assert_int_eq(close(connection), 0);
	check_trouble("memory shared");
	close(fd);
	unlink(path);
	close_port();
}
END_TEST

START_TEST(a_path_that_cannot_be_is_refused)
{
	char long_path[VHOST_PATH_BYTES + 1];
	memset(long_path, '/', VHOST_PATH_BYTES);
	long_path[VHOST_PATH_BYTES] = '\0';
	const struct {
		const char *path;
		int code;
	} cases[] = {
		{ "vm1.sock", ERR_INVALID }, { "", ERR_INVALID }, { long_path, ERR_INVALID }, { path, ERR_CONFLICT }
	};
	open_port();
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct vhost_port_config config = { .path = cases[i].path, .pool = vm_pool, .rcu = &rcu, .events_fd = -1 };
		struct frame_port *other;
		struct error err = { 0 };
		ck_assert_int_eq(vhost_port_open(&config, &other, &err), cases[i].code);
		ck_assert_str_ne(err.text, "");
	}
	close_port();
}
END_TEST

static Suite *make_suite(void)
{
	const TTest *const tests[] = {
		frames_of_a_guest_come_in_one_buffer_with_complete_checksums,
		a_large_frame_of_a_guest_comes_whole,
		frames_of_all_queues_come,
		a_sleeping_port_has_an_event_for_each_first_frame,
		a_timer_wakes_the_port_during_a_stream_and_a_kick_after_it,
		a_large_frame_comes_to_the_guest_whole,
		a_guest_without_offloads_gets_the_packets_of_a_large_frame,
		a_guest_that_acknowledges_no_large_frame_gets_packets,
		a_flow_keeps_its_queue_and_flows_use_all,
		frames_pass_again_when_the_guest_was_started_anew,
		the_end_of_a_connection_starts_no_new_one_without_a_look,
		nothing_is_taken_or_given_without_a_guest,
		what_is_wrong_with_the_socket_is_said,
		a_path_that_cannot_be_is_refused,
	};
	Suite *suite = suite_create("vhost-port");
	for (size_t i = 0; i < sizeof tests / sizeof *tests; i++) {
		TCase *tcase = tcase_create(tests[i]->name);
		tcase_set_timeout(tcase, 120);
		tcase_add_checked_fixture(tcase, begin_test, NULL);
		tcase_add_test(tcase, tests[i]);
		suite_add_tcase(suite, tcase);
	}
	return suite;
}

int main(void)
{
	struct dpdk_eal_config config = { .program = "test", .node = &node, .n_workers = 1, .n_ports_max = 1 };
	struct error err = { 0 };
	if (mkdtemp(dir) == NULL || dpdk_eal_start(&config, &eal, &err) != 0 || dpdk_rcu_init(&rcu, 1) != 0) {
		fprintf(stderr, "%s\n", err.text);
		return EXIT_FAILURE;
	}
	vm_pool =
		rte_pktmbuf_pool_create("vm", POOL_BUFFERS, 0, 0, FRAME_ORDINARY_BYTES + RTE_PKTMBUF_HEADROOM, SOCKET_ID_ANY);
	SRunner *runner = srunner_create(make_suite());
	srunner_set_fork_status(runner, CK_NOFORK);
	srunner_run_all(runner, CK_ENV);
	const int n_failed = vm_pool == NULL ? 1 : srunner_ntests_failed(runner);
	srunner_free(runner);
	rmdir(dir);
	if (n_failed > 0)
		_exit(EXIT_FAILURE); // a port may be open still
	const unsigned n_lost = rte_mempool_in_use_count(vm_pool) + rte_mempool_in_use_count(eal.pool);
	if (n_lost > 0)
		fprintf(stderr, "%u buffers did not come back\n", n_lost);
	dpdk_rcu_fini(&rcu);
	dpdk_eal_stop(&eal);
	return n_lost == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
