// Tags of VLANs at the edge of a port (common/dpdk/vlan_port.h), over a bridge: there the kernel carries a frame's tag beside the frame, as cards
// do. And that an untagged port does not take a tagged frame for one of its own.
#include <linux/if_packet.h>
#include <poll.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/dpdk/eal.h"
#include "common/dpdk/port.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/vlan_port.h"
#include "common/packet/vlan.h"
#include "tests/support/hang.h"
#include "tests/unit/common/dpdk/netns.h"
#include "tests/unit/common/dpdk/ring_port.h"

enum { NO_TAG = -1, TEST_TYPE = 0x88b5, PAYLOAD_BYTES = 100 }; // an Ethernet type for experiments (IEEE 802)

static struct node_config node = { .name = "test-vlan" };
static struct dpdk_eal eal;

// A frame with this tag (NO_TAG: none), and a mark in its payload.
static uint32_t make_frame(uint8_t frame[128], int tag, uint8_t mark)
{
	struct vlan_header *h = (struct vlan_header *)frame;
	struct eth_header *eth = (struct eth_header *)frame;
	memset(frame, mark, 128);
	memset(&h->dst, 0xff, MAC_BYTES);
	memset(&h->src, 2, MAC_BYTES);
	if (tag == NO_TAG) {
		eth->ether_type = be16_from(TEST_TYPE);
		return ETH_BYTES + PAYLOAD_BYTES;
	}
	h->tag_type = be16_from(ETHER_VLAN);
	h->tag = be16_from((uint16_t)tag);
	h->ether_type = be16_from(TEST_TYPE);
	return (uint32_t)sizeof *h + PAYLOAD_BYTES;
}

static void send_raw(int fd, int tag, uint8_t mark)
{
	uint8_t frame[128];
	const uint32_t n = make_frame(frame, tag, mark);
	ck_assert_int_eq(send(fd, frame, n, 0), n);
}

// The bridge and the wires send frames of their own, and some of them end in a random byte.
static bool has_mark(const uint8_t *frame, size_t n, uint8_t mark)
{
	uint8_t payload[PAYLOAD_BYTES];
	memset(payload, mark, sizeof payload);
	return n >= sizeof payload && memcmp(frame + n - sizeof payload, payload, sizeof payload) == 0;
}

// The Ethernet type with which the marked frame comes out of the port, and how many bytes it has.
static uint16_t receive(const struct dpdk_port *port, uint8_t mark, uint16_t *ret_len)
{
	for (int waited = 0; waited < HANG_MS * 1000;) {
		struct rte_mbuf *m;
		if (rte_eth_rx_burst(port->id, 0, &m, 1) == 0) {
			usleep(100);
			waited += 100;
			continue;
		}
		const uint8_t *frame = rte_pktmbuf_mtod(m, uint8_t *);
		const uint16_t type = be16_to(((const struct eth_header *)frame)->ether_type);
		const bool is_it = has_mark(frame, m->data_len, mark);
		*ret_len = m->data_len;
		rte_pktmbuf_free(m);
		if (is_it)
			return type;
	}
	ck_abort_msg("frame %u does not come", mark);
}

// The tag with which a marked frame comes out of the bridge. The kernel has it beside the frame.
static int receive_raw_tag(int fd, uint8_t mark)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };
	while (poll(&p, 1, HANG_MS) == 1) {
		uint8_t frame[2048];
		union {
			struct cmsghdr header;
			char bytes[CMSG_SPACE(sizeof(struct tpacket_auxdata))];
		} control;
		struct iovec part = { .iov_base = frame, .iov_len = sizeof frame };
		struct msghdr message = {
			.msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control
		};
		const ssize_t n = recvmsg(fd, &message, 0);
		if (n != ETH_BYTES + PAYLOAD_BYTES || !has_mark(frame, (size_t)n, mark))
			continue;
		const struct tpacket_auxdata *aux = (const struct tpacket_auxdata *)CMSG_DATA(CMSG_FIRSTHDR(&message));
		return (aux->tp_status & TP_STATUS_VLAN_VALID) != 0 ? aux->tp_vlan_tci : NO_TAG;
	}
	ck_abort_msg("frame %u does not come", mark);
}

// A bridge with the wire a, whose other end is the socket, and the wire b to the port. Tags are on that wire, as behind a switch.
static int open_port_on(const char *interface, struct dpdk_port *port, enum dpdk_driver driver, uint16_t vlan)
{
	const int one = 1;
	struct error err = { 0 };
	const struct dpdk_port_config config = { .driver = driver, .interface = interface, .vlan = vlan, .pool = eal.pool };
	netns_run(
		"ip link del br0 2> /dev/null; ip link del a0 2> /dev/null; ip link del b0 2> /dev/null; "
		"ip link add br0 type bridge; ip link set br0 up; for w in a b; do ip link add ${w}0 type veth peer name "
		"${w}1; "
		"ip link set ${w}1 master br0 up; ip link set ${w}0 up; done; ethtool -K b1 txvlan off tx off > /dev/null");
	if (strcmp(interface, "b0") != 0)
		netns_run("ip link add link b0 name %s type vlan id 100", interface);
	ck_assert_msg(dpdk_port_open(port, &config, &err) == 0, "%s", err.text);
	netns_run("for w in a1 b1; do until bridge link show dev $w | grep -q forwarding; do sleep 0.005; done; done");
	netns_wait_carrier("b1");
	const int fd = netns_raw_socket("a0");
	ck_assert_int_eq(setsockopt(fd, SOL_PACKET, PACKET_AUXDATA, &one, sizeof one), 0);
	return fd;
}

static int open_port(struct dpdk_port *port, enum dpdk_driver driver, uint16_t vlan)
{
	return open_port_on("b0", port, driver, vlan);
}

static void close_port(struct dpdk_port *port, int fd)
{
	dpdk_port_close(port);
	close(fd);
}

static void send_marked(const struct dpdk_port *port, uint8_t mark)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(eal.pool);
	uint8_t frame[128];
	const uint32_t n = make_frame(frame, NO_TAG, mark);
	memcpy(rte_pktmbuf_append(m, (uint16_t)n), frame, n);
	ck_assert_uint_eq(port_io_send(port->id, 0, &m, 1), 1);
}

static const enum dpdk_driver drivers[] = { DPDK_AF_XDP, DPDK_AF_PACKET };

START_TEST(a_tagged_frame_is_not_taken_for_an_untagged_one)
{
	struct dpdk_port port;
	uint16_t n;
	const int fd = open_port(&port, drivers[_i], 0);
	send_raw(fd, 100, 1);
	ck_assert_uint_eq(receive(&port, 1, &n), ETHER_VLAN);
	send_raw(fd, NO_TAG, 2);
	ck_assert_uint_eq(receive(&port, 2, &n), TEST_TYPE);
	send_marked(&port, 3);
	ck_assert_int_eq(receive_raw_tag(fd, 3), NO_TAG);
	close_port(&port, fd);
}
END_TEST

START_TEST(a_port_in_a_vlan_has_its_frames_without_tags_and_no_others)
{
	static const struct {
		int tag;
		uint16_t type;
	} cases[] = { { 100, TEST_TYPE },
		          { 5 << 13 | 100, TEST_TYPE }, // with a priority
		          { 101, ETHER_VLAN },
		          { 0, ETHER_VLAN },
		          { NO_TAG, ETHER_VLAN } };
	struct dpdk_port port;
	uint16_t n;
	const int fd = open_port(&port, drivers[_i], 100);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const uint8_t mark = (uint8_t)(i + 1);
		send_raw(fd, cases[i].tag, mark);
		ck_assert_msg(receive(&port, mark, &n) == cases[i].type, "tag %d", cases[i].tag);
		ck_assert_uint_eq(cases[i].type != TEST_TYPE || n == ETH_BYTES + PAYLOAD_BYTES, 1);
	}
	close_port(&port, fd);
}
END_TEST

START_TEST(what_a_port_in_a_vlan_sends_has_the_tag)
{
	struct dpdk_port port;
	int fd = open_port(&port, drivers[_i], 100);
	send_marked(&port, 1);
	ck_assert_int_eq(receive_raw_tag(fd, 1), 100);
	close_port(&port, fd);
	fd = open_port(&port, drivers[_i], 0); // with the same number, and without a VLAN
	send_marked(&port, 2);
	ck_assert_int_eq(receive_raw_tag(fd, 2), NO_TAG);
	close_port(&port, fd);
}
END_TEST

// Many kernels have VLANs as a module, and test machines none.
static bool kernel_has_vlans(void)
{
	return system("ip link add try type bridge && ip link add link try name try.1 type vlan id 1 2> /dev/null; s=$?; "
	              "ip link del try; exit $s") == 0;
}

START_TEST(an_interface_that_the_kernel_has_for_a_vlan_is_a_port_by_af_packet)
{
	struct dpdk_port port;
	struct error err = { 0 };
	uint16_t n;
	if (!kernel_has_vlans())
		SKIP_TEST("this kernel has no VLANs");
	const int fd = open_port_on("b0.100", &port, DPDK_AF_PACKET, 0);
	send_raw(fd, 100, 1);
	ck_assert_uint_eq(receive(&port, 1, &n), TEST_TYPE);
	ck_assert_uint_eq(n, ETH_BYTES + PAYLOAD_BYTES);
	send_marked(&port, 2);
	ck_assert_int_eq(receive_raw_tag(fd, 2), 100);
	close_port(&port, fd);
	const struct dpdk_port_config config = { .driver = DPDK_AF_XDP, .interface = "b0.100", .pool = eal.pool };
	ck_assert_int_eq(dpdk_port_open(&port, &config, &err), ERR_IO);
	ck_assert_ptr_nonnull(strstr(err.text, "\"af_packet\" works"));
}
END_TEST

START_TEST(a_frame_that_waits_for_room_gets_one_tag)
{
	struct rte_ring *received = ring_port_create_ring("received");
	struct rte_ring *sent = ring_port_create_ring("sent");
	struct rte_mbuf *frames[RING_PORT_FRAMES + 1];
	struct vlan_port *vlan;
	struct test_frame f;
	uint16_t port;
	ck_assert(ring_port_open("ring", &received, &sent, 1, eal.pool, &port));
	ck_assert_int_eq(vlan_port_start(port, 1, 100, &vlan, NULL), 0);
	ck_assert_int_eq(rte_pktmbuf_alloc_bulk(eal.pool, frames, RING_PORT_FRAMES + 1), 0);
	for (uint32_t i = 0; i <= RING_PORT_FRAMES; i++) {
		uint8_t frame[128];
		const uint32_t n = make_frame(frame, NO_TAG, (uint8_t)i);
		memcpy(rte_pktmbuf_append(frames[i], (uint16_t)n), frame, n);
	}
	ck_assert_uint_eq(port_io_send(port, 0, frames, RING_PORT_FRAMES + 1), RING_PORT_FRAMES);
	for (uint32_t i = 0; i < RING_PORT_FRAMES; i++)
		ck_assert(ring_port_take(sent, &f));
	ck_assert_uint_eq(port_io_send(port, 0, frames + RING_PORT_FRAMES, 1), 1);
	ck_assert(ring_port_take(sent, &f));
	ck_assert(vlan_has_tag(test_data(&f), f.len, 100));
	ck_assert_uint_eq(f.len, ETH_BYTES + VLAN_TAG_BYTES + PAYLOAD_BYTES);
	vlan_port_stop(vlan);
}
END_TEST

int main(void)
{
	if (!netns_enter())
		return SKIPPED_EXIT;
	const struct dpdk_eal_config config = {
		.program = "test-vlan",
		.node = &node,
		.n_workers = 1,
		.n_ports_max = 6 // older kernels keep the buffers of closed ones (xsk.h)
	};
	struct error err = { 0 };
	snprintf(node.name, sizeof node.name, "%d", getpid());
	if (dpdk_eal_start(&config, &eal, &err) != 0) {
		fprintf(stderr, "%s\n", err.text);
		return EXIT_FAILURE;
	}
	Suite *suite = suite_create("vlan");
	TCase *tc = tcase_create("vlan");
	tcase_set_timeout(tc, 60);
	tcase_add_loop_test(tc, a_tagged_frame_is_not_taken_for_an_untagged_one, 0, 2);
	tcase_add_loop_test(tc, a_port_in_a_vlan_has_its_frames_without_tags_and_no_others, 0, 2);
	tcase_add_loop_test(tc, what_a_port_in_a_vlan_sends_has_the_tag, 0, 2);
	tcase_add_test(tc, a_frame_that_waits_for_room_gets_one_tag);
	tcase_add_test(tc, an_interface_that_the_kernel_has_for_a_vlan_is_a_port_by_af_packet);
	suite_add_tcase(suite, tc);
	SRunner *runner = srunner_create(suite);
	srunner_set_fork_status(runner, CK_NOFORK); // one EAL for all
	srunner_run_all(runner, CK_NORMAL);
	const int n_failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	dpdk_eal_stop(&eal);
	return n_failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
