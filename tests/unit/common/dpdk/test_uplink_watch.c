// Uplinks that refuse frames, with each driver on a veth, and a card that asks for a reset.
#include <check.h>
#include <dlfcn.h>
#include <poll.h>
#include <rte_launch.h>
#include <rte_timer.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/dpdk/eal.h"
#include "common/dpdk/library_log.h"
#include "common/dpdk/node_ports.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/uplink/uplink_check.h"
#include "common/dpdk/uplink/uplink_watch.h"
#include "common/io/os/long_work.h"
#include "tests/support/hang.h"
#include "tests/unit/common/dpdk/netns.h"

enum { MTU = 1600, LONG_BYTES = 1550, SHORT_BYTES = 100, MARK = 0x88 };

static struct dpdk_eal eal;
static struct dpdk_rcu rcu;
static struct netlink *nl;
static struct packet_buffers *buffers;
static uv_loop_t loop;
static struct manager_link *no_link;
static struct node_troubles troubles = { .link = &no_link };
static struct dpdk_port port;
static struct frame_port *frames;
static struct uplink_watch *watch;
static struct error err;
static struct node_config node;

static void start_watch(void)
{
	const struct uplink_watch_parts parts = { .port = &port, .frames = frames, .node = &node, .rcu = &rcu };
	ck_assert_msg(uplink_watch_create(&loop, parts, &troubles, &watch, &err) == 0, "%s", err.text);
}

static void end(void)
{
	uplink_watch_destroy(watch);
	uv_run(&loop, UV_RUN_DEFAULT);
	dpdk_port_close(&port);
	frame_port_close(frames);
	watch = NULL;
	frames = NULL;
	troubles.list.n = 0;
	netns_run("ip link del near 2>/dev/null || true");
}

static void fire(uv_handle_t *handle, void *user)
{
	if (handle->type == UV_TIMER)
		((uv_timer_t *)handle)->timer_cb((uv_timer_t *)handle);
}

static void pass_a_second(void)
{
	uv_walk(&loop, fire, NULL);
}

// Returns whether the port took it.
static bool send_frame(uint16_t n_bytes)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(eal.pool);
	ck_assert_ptr_nonnull(m);
	m->pkt_len = m->data_len = n_bytes;
	memset(rte_pktmbuf_mtod(m, void *), MARK, n_bytes);
	if ((frames != NULL ? frame_port_send(frames, &m, 1) : port_io_send(port.id, port.n_queues - 1, &m, 1)) == 1)
		return true;
	rte_pktmbuf_free(m);
	return false;
}

// ---- Refused frames ----

// With no queues it is a port that takes large frames.
static void open_veth(enum dpdk_driver driver, uint16_t n_queues, uint16_t vlan)
{
	const struct dpdk_port_config config = {
		.driver = driver, .interface = "near", .mtu = MTU, .n_queues = n_queues, .vlan = vlan, .pool = eal.pool
	};
	netns_run("ip link add near mtu %d type veth peer name far mtu 1500 && ip link set far up", MTU);
	port = (struct dpdk_port){ .driver = driver, .interface = "near", .mtu = MTU };
	const int code = n_queues > 0 ? dpdk_port_open(&port, &config, &err)
	                              : packet_port_open(buffers, nl, vlan != 0 ? "near.7" : "near", &frames, &err);
	ck_assert_msg(code == 0, "%s", err.text);
	start_watch();
}

static ssize_t next_length(int fd)
{
	uint8_t frame[2048];
	while (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, HANG_MS) == 1) {
		const ssize_t n = recv(fd, frame, sizeof frame, 0);
		if (n > 0 && frame[0] == MARK)
			return n;
	}
	return 0;
}

START_TEST(a_refused_frame_is_dropped_and_counted_and_the_mtu_is_named)
{
	open_veth(_i / 2 == 1 ? DPDK_AF_XDP : DPDK_AF_PACKET, (uint16_t)(_i / 2), _i % 2 == 0 ? 0 : 7);
	const int far = netns_raw_socket("far");
	pass_a_second();
	ck_assert_uint_eq(troubles.list.n, 0);
	for (int i = 0; i < 3; i++) {
		ck_assert(send_frame(LONG_BYTES) && send_frame(SHORT_BYTES));
		ck_assert_int_eq(next_length(far), SHORT_BYTES);
	}
	pass_a_second();
	ck_assert_uint_eq(port_io_read_counters(port.id, frames).tx_refused, 3);
	ck_assert_uint_eq(troubles.list.n, 1);
	ck_assert_str_eq(
		troubles.list.items[0].cause,
		"frames are refused: the other end of the link has an MTU of 1500, and the configured mtu is 1600");
	netns_run("ip link set far mtu %d", MTU);
	pass_a_second();
	ck_assert_uint_eq(troubles.list.n, 0);
	ck_assert(send_frame(LONG_BYTES));
	ck_assert_int_eq(next_length(far), LONG_BYTES);
	close(far);
}
END_TEST

START_TEST(a_full_queue_is_no_refusal)
{
	open_veth(DPDK_AF_PACKET, 0, 0);
	netns_run("tc qdisc add dev near root tbf rate 800bit burst 2000 limit 20000");
	for (int i = 0; send_frame(1000); i++)
		ck_assert_int_lt(i, 100);
	ck_assert_uint_eq(port_io_read_counters(port.id, frames).tx_refused, 0);
}
END_TEST

static void count_wait(bool begins, void *user)
{
	*(int *)user += begins;
}

START_TEST(a_shared_uplink_that_refuses_nothing_is_watched_without_the_kernels_lock)
{
	int n_waits = 0;
	open_veth(DPDK_AF_PACKET, 0, 0);
	const int far = netns_raw_socket("far");
	long_work_observe(count_wait, &n_waits);
	pass_a_second();
	const int n_quiet_waits = n_waits;
	ck_assert(send_frame(LONG_BYTES) && send_frame(SHORT_BYTES));
	ck_assert_int_eq(next_length(far), SHORT_BYTES);
	pass_a_second();
	long_work_observe(NULL, NULL);
	ck_assert_int_eq(n_quiet_waits, 0);
	ck_assert_int_gt(n_waits, 0);
	close(far);
}
END_TEST

// ---- Resets ----

static atomic_int n_resets;
static atomic_int n_failing; // of the first resets
static atomic_bool was_in_use;

// In place of DPDK's, since no virtual device has a reset.
int rte_eth_dev_reset(uint16_t port_id)
{
	was_in_use = was_in_use || !port_io_is_paused(port_id);
	const int cause = rte_eth_dev_stop(port_id);
	return ++n_resets <= n_failing ? -EIO : cause;
}

// As a driver does it, by functions that DPDK declares for drivers only.
static void ask_for_reset(void)
{
	void *(*find)(const char *name) = dlsym(RTLD_DEFAULT, "rte_eth_dev_allocated");
	int (*tell)(void *device, enum rte_eth_event_type event, void *details) =
		dlsym(RTLD_DEFAULT, "rte_eth_dev_callback_process");
	ck_assert(find != NULL && tell != NULL);
	(void)tell(find(port.name), RTE_ETH_EVENT_INTR_RESET, NULL);
}

// It receives what it sends.
static void open_card(int n_failures)
{
	const struct dpdk_port_config config = {
		.driver = DPDK_DEVICE, .device = "net_ring0", .n_queues = 2, .vlan = 7, .pool = eal.pool
	};
	ck_assert_msg(dpdk_port_open(&port, &config, &err) == 0, "%s", err.text);
	n_resets = 0;
	n_failing = n_failures;
	start_watch();
}

static void run_once(uint64_t begun_ms)
{
	uv_run(&loop, UV_RUN_ONCE);
	ck_assert_uint_lt(uv_now(&loop) - begun_ms, HANG_MS);
}

START_TEST(a_card_that_asks_for_it_is_reset_and_serves_again)
{
	struct rte_mbuf *m;
	open_card(0);
	for (uint64_t i = 1; i <= 2; i++) {
		ask_for_reset();
		for (const uint64_t begun_ms = uv_now(&loop); port_io_read_counters(port.id, NULL).resets < i;)
			run_once(begun_ms);
		ck_assert(n_resets == (int)i && !was_in_use);
		pass_a_second();
		ck_assert_uint_eq(troubles.list.n, 1);
		loop.time += UPLINK_WATCH_RESET_SHOWN_MS;
		pass_a_second();
		uv_update_time(&loop);
		ck_assert_uint_eq(troubles.list.n, 0);
		ck_assert(send_frame(SHORT_BYTES));
		ck_assert_uint_eq(port_io_receive(port.id, 1, &m, 1), 1);
		ck_assert_uint_eq(m->pkt_len, SHORT_BYTES);
		ck_assert_uint_eq(*rte_pktmbuf_mtod_offset(m, uint8_t *, ETH_BYTES - 1), MARK);
		rte_pktmbuf_free(m);
	}
}
END_TEST

START_TEST(a_reset_that_fails_is_reported_and_repeated)
{
	open_card(INT_MAX);
	const uint64_t begun_ms = uv_now(&loop);
	ask_for_reset();
	while (troubles.list.n == 0 || strstr(troubles.list.items[0].cause, "cannot reset") == NULL)
		run_once(begun_ms);
	ck_assert_str_eq(troubles.list.items[0].what, "card-reset");
	ck_assert(!send_frame(SHORT_BYTES));
	n_failing = 0;
	pass_a_second();
	while (port_io_is_paused(port.id))
		run_once(begun_ms);
	ck_assert_str_eq(troubles.list.items[0].cause, "the NIC was reset, and serves again");
	ask_for_reset(); // the watch ends during this one
	uv_run(&loop, UV_RUN_NOWAIT);
}
END_TEST

static void on_driver_timer(struct rte_timer *timer, void *user)
{
	ask_for_reset();
}

START_TEST(a_driver_may_ask_for_a_reset_from_a_timer)
{
	struct rte_timer timer;
	open_card(0);
	ck_assert_int_eq(rte_timer_subsystem_init(), 0);
	rte_timer_init(&timer);
	ck_assert_int_eq(rte_timer_reset(&timer, 0, SINGLE, rte_lcore_id(), on_driver_timer, NULL), 0);
	pass_a_second();
	ck_assert(!rte_timer_pending(&timer));
	for (const uint64_t begun_ms = uv_now(&loop); port_io_read_counters(port.id, NULL).resets == 0;)
		run_once(begun_ms);
	rte_timer_subsystem_finalize();
}
END_TEST

// ---- Queues, groups and links ----

static bool drops_when_full;

int rte_eth_rx_queue_setup(uint16_t port_id, uint16_t rx_queue_id, uint16_t nb_rx_desc, unsigned socket_id,
                           const struct rte_eth_rxconf *rx_conf, struct rte_mempool *mb_pool)
{
	typeof(rte_eth_rx_queue_setup) *real = dlsym(RTLD_NEXT, "rte_eth_rx_queue_setup");
	drops_when_full = rx_conf != NULL && rx_conf->rx_drop_en != 0;
	return real(port_id, rx_queue_id, nb_rx_desc, socket_id, rx_conf, mb_pool);
}

START_TEST(a_full_queue_does_not_hold_up_the_others)
{
	open_card(0);
	ck_assert(drops_when_full);
}
END_TEST

START_TEST(the_nic_is_told_the_groups_of_the_node)
{
	ck_assert_int_eq(ip_addr_parse("2001:db8::12:3456", &node.address.addr, &err), 0);
	open_veth(DPDK_AF_PACKET, 1, 0);
	netns_run("ip maddress show dev near | grep -q 33:33:ff:12:34:56");
	node.address = (struct ip_prefix){ 0 };
}
END_TEST

static bool reports_link(const struct status_filler *filler)
{
	struct node_status status = { .detail = DETAIL_FULL };
	status_filler_run(filler, &status);
	ck_assert(status.n_uplinks == 1 && status.uplinks[0].mode == UPLINK_DPDK);
	ck_assert_str_eq(status.uplinks[0].driver, "net_ring");
	const bool has_link = status.uplinks[0].has_link;
	node_status_fini(&status);
	return has_link;
}

START_TEST(a_device_without_a_link_is_a_trouble_once_it_has_had_time_to_negotiate)
{
	static struct node_ports ports;
	struct status_filler filler;
	struct uplink_check *check;
	const struct uplink_parts parts = { .node = &node, .ports = &ports, .troubles = &troubles, .filler = &filler };
	open_card(0);
	ports.uplink = port;
	ck_assert_int_eq(rte_eth_dev_set_link_down(port.id), 0);
	ck_assert_int_eq(uplink_check_create(&loop, &parts, &check, &err), 0);
	ck_assert(!reports_link(&filler) && troubles.list.n == 0);
	loop.time += 3000;
	pass_a_second();
	ck_assert_uint_eq(troubles.list.n, 1);
	ck_assert_str_eq(troubles.list.items[0].what, "uplink-down");
	ck_assert_int_eq(rte_eth_dev_set_link_up(port.id), 0);
	pass_a_second();
	ck_assert(troubles.list.n == 0 && reports_link(&filler));
	uplink_check_destroy(check);
}
END_TEST

// ---- The library's log ----

static int complain(void *user)
{
	for (int i = 0; i < 3; i++)
		rte_log(RTE_LOG_ERR, RTE_LOGTYPE_EAL, "complaint %d\n", i);
	return 0;
}

START_TEST(what_a_driver_logs_on_a_worker_is_written_by_the_control_thread)
{
	char text[256] = "";
	const int log = memfd_create("log", 0);
	const int before = dup(STDERR_FILENO);
	dup2(log, STDERR_FILENO);
	rte_eal_remote_launch(complain, NULL, eal.workers[0]);
	rte_eal_wait_lcore(eal.workers[0]);
	const off_t n_by_worker = lseek(log, 0, SEEK_CUR);
	library_log_flush();
	dup2(before, STDERR_FILENO);
	ck_assert_int_eq(n_by_worker, 0);
	ck_assert_int_gt(pread(log, text, sizeof text - 1, 0), 0);
	ck_assert_msg(strstr(text, "complaint 0\" suppressed=2") != NULL, "%s", text);
	close(log);
	close(before);
}
END_TEST

int main(void)
{
	const struct dpdk_eal_config config = {
		.program = "test-uplink-watch", .node = &node, .n_workers = 1, .n_ports_max = 4, .n_frame_buffers = 511
	};
	if (!netns_enter())
		return SKIPPED_EXIT;
	snprintf(node.name, sizeof node.name, "%d", getpid());
	if (dpdk_eal_start(&config, &eal, &err) != 0 || netlink_open(&nl, &err) != 0 || dpdk_rcu_init(&rcu, 1) != 0) {
		fprintf(stderr, "%s\n", err.text);
		return EXIT_FAILURE;
	}
	buffers = packet_buffers_create(eal.frame_pool);
	uv_loop_init(&loop);
	Suite *suite = suite_create("uplink watch");
	TCase *tc = tcase_create("uplink watch");
	tcase_add_checked_fixture(tc, NULL, end);
	tcase_add_loop_test(tc, a_refused_frame_is_dropped_and_counted_and_the_mtu_is_named, 0, 6);
	tcase_add_test(tc, a_full_queue_is_no_refusal);
	tcase_add_test(tc, a_shared_uplink_that_refuses_nothing_is_watched_without_the_kernels_lock);
	tcase_add_test(tc, a_card_that_asks_for_it_is_reset_and_serves_again);
	tcase_add_test(tc, a_reset_that_fails_is_reported_and_repeated);
	tcase_add_test(tc, a_driver_may_ask_for_a_reset_from_a_timer);
	tcase_add_test(tc, a_full_queue_does_not_hold_up_the_others);
	tcase_add_test(tc, the_nic_is_told_the_groups_of_the_node);
	tcase_add_test(tc, a_device_without_a_link_is_a_trouble_once_it_has_had_time_to_negotiate);
	tcase_add_test(tc, what_a_driver_logs_on_a_worker_is_written_by_the_control_thread);
	suite_add_tcase(suite, tc);
	SRunner *runner = srunner_create(suite);
	srunner_set_fork_status(runner, CK_NOFORK); // one EAL for all
	srunner_run_all(runner, CK_ENV);
	const int n_failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	uv_loop_close(&loop);
	packet_buffers_destroy(buffers);
	netlink_close(nl);
	dpdk_rcu_fini(&rcu);
	dpdk_eal_stop(&eal);
	return n_failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
