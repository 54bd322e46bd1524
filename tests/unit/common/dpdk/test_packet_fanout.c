// The kernel steers frames to the sockets of a group by their destination.
#include <poll.h>
#include <sys/socket.h>

#include "common/base/text.h"
#include "common/dpdk/steering/packet_fanout.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/common/dpdk/netns.h"

enum { N_QUEUES = 3, PATIENCE_MS = 60000 };

static struct pollfd queues[N_QUEUES];
static struct fanout_routes routes;
static int peer;

static void open_group(void)
{
	struct error err = { 0 };
	routes.n = 0;
	peer = netns_raw_socket("peer0");
	for (int i = 0; i < N_QUEUES; i++) {
		queues[i] = (struct pollfd){ .fd = netns_raw_socket("up0"), .events = POLLIN };
		ck_assert_msg(packet_fanout_join(queues[i].fd, queues[0].fd, &err) == 0, "%s", err.text);
	}
}

static const char *address(uint32_t i)
{
	static char text[64];
	ck_assert(text_format(text, sizeof text, i % 2 == 0 ? "200.%u.0.%u" : "2001:db8:%u::%u", i % 200, i / 200));
	return text;
}

static struct test_frame frame_to(uint32_t i)
{
	return test_udp(&(struct test_tuple){ .src = address(i), .dst = address(i) }, NULL, 20);
}

static uint32_t queue_of(struct test_frame frame)
{
	uint8_t got[TEST_FRAME_BYTES];
	uint32_t queue = 0;
	ck_assert_int_eq(send(peer, test_data(&frame), frame.len, 0), frame.len);
	ck_assert_int_eq(poll(queues, N_QUEUES, PATIENCE_MS), 1);
	while (queues[queue].revents == 0)
		queue++;
	ck_assert_int_eq(recv(queues[queue].fd, got, sizeof got, 0), frame.len);
	ck_assert_mem_eq(got, test_data(&frame), frame.len);
	return queue;
}

START_TEST(each_address_up_to_the_limit_has_its_queue_and_all_else_takes_the_first)
{
	struct error err = { 0 };
	open_group();
	ck_assert_uint_eq(queue_of(frame_to(0)), 0);
	for (uint32_t i = 0; i < FANOUT_ROUTES_MAX + 2; i++) {
		const struct ip_addr addr = test_addr(address(i));
		fanout_routes_add(&routes, &addr, 1 + i / 3 % 2);
	}
	fanout_routes_sort(&routes);
	ck_assert_msg(packet_fanout_steer(queues[0].fd, &routes, &err) == 0, "%s", err.text);
	for (uint32_t i = 0; i < FANOUT_ROUTES_MAX + 2; i++)
		ck_assert_uint_eq(queue_of(frame_to(i)), i < FANOUT_ROUTES_MAX ? 1 + i / 3 % 2 : 0);
	ck_assert_uint_eq(queue_of(test_arp(1, &TEST_MAC_A, address(0), &TEST_MAC_B, address(0), &TEST_MAC_B)), 0);
}
END_TEST

START_TEST(no_queue_reads_what_the_interface_sends)
{
	struct test_frame sent = frame_to(2);
	open_group();
	ck_assert_int_eq(send(netns_raw_socket("up0"), test_data(&sent), sent.len, 0), sent.len);
	ck_assert_uint_eq(queue_of(frame_to(4)), 0);
}
END_TEST

int main(void)
{
	const TTest *const tests[] = { each_address_up_to_the_limit_has_its_queue_and_all_else_takes_the_first,
		                           no_queue_reads_what_the_interface_sends };
	if (!netns_enter())
		return SKIPPED_EXIT;
	netns_silence();
	netns_run("ip link add up0 type veth peer name peer0 && ip link set up0 up && ip link set peer0 up");
	netns_wait_carrier("up0");
	return suite_run("packet fanout", tests, sizeof tests / sizeof *tests);
}
