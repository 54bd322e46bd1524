// common/dpdk on veth pairs in a private network namespace: ports that come and go, buffers that come back, sleep.
#include <check.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/dpdk/eal.h"
#include "common/dpdk/node_ports.h"
#include "common/dpdk/poller.h"
#include "common/dpdk/port.h"
#include "common/io/netlink/kernel_claims.h"
#include "common/io/node/uplink/tap_routes.h"
#include "common/io/os/clock.h"
#include "tests/support/hang.h"
#include "tests/unit/common/dpdk/netns.h"

// An AF_XDP port that fails to start may keep its buffers.
enum { N_PORTS_MAX = 8, FRAME_BYTES = 200 };

// In 300 ms: a stray packet or two cost some turns each; spinning would be tens of thousands.
enum { IDLE_TURNS_MAX = 2000 };

static struct node_config node = { .name = "test" };
static struct dpdk_eal eal;

static uint64_t now_us(void)
{
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static void open_port(struct dpdk_port *port, enum dpdk_driver driver, const char *interface, uint32_t mtu)
{
	struct dpdk_port_config config = { .driver = driver, .interface = interface, .mtu = mtu, .pool = eal.pool };
	struct error err = { 0 };
	ck_assert_msg(dpdk_port_open(port, &config, &err) == 0, "%s", err.text);
	if (driver != DPDK_TAP)
		netns_wait_carrier("dv1");
}

static void fill_frame(uint8_t *frame, uint8_t mark)
{
	memset(frame, mark, FRAME_BYTES);
	memset(frame, 0xff, 6);
	frame[12] = 0x88; // an Ethernet type for experiments (IEEE 802)
	frame[13] = 0xb5;
}

// Receives until n marked frames came, or time is over. Returns how many came.
static uint32_t receive(const struct dpdk_port *port, uint32_t n, uint8_t mark)
{
	uint32_t got = 0;
	uint64_t end = now_us() + HANG_MS * 1000;
	while (got < n && now_us() < end) {
		struct rte_mbuf *packets[32];
		uint16_t burst = rte_eth_rx_burst(port->id, 0, packets, 32);
		for (uint16_t i = 0; i < burst; i++)
			got += packets[i]->data_len == FRAME_BYTES && rte_pktmbuf_mtod(packets[i], uint8_t *)[20] == mark;
		if (burst > 0)
			rte_pktmbuf_free_bulk(packets, burst);
	}
	return got;
}

static void send_frames(const struct dpdk_port *port, uint32_t n, uint8_t mark)
{
	for (uint32_t i = 0; i < n; i++) {
		struct rte_mbuf *m = rte_pktmbuf_alloc(eal.pool);
		ck_assert_ptr_nonnull(m);
		uint8_t *frame = (uint8_t *)rte_pktmbuf_append(m, FRAME_BYTES);
		if (frame == NULL)
			ck_abort_msg("a buffer without room");
		fill_frame(frame, mark);
		while (rte_eth_tx_burst(port->id, 0, &m, 1) == 0)
			;
	}
}

static void send_raw(int fd, uint32_t n, uint8_t mark)
{
	uint8_t frame[FRAME_BYTES];
	fill_frame(frame, mark);
	for (uint32_t i = 0; i < n; i++)
		ck_assert_int_eq(send(fd, frame, sizeof frame, 0), FRAME_BYTES);
}

static uint32_t receive_raw(int fd, uint32_t n, uint8_t mark)
{
	uint32_t got = 0;
	struct pollfd p = { .fd = fd, .events = POLLIN };
	while (got < n && poll(&p, 1, HANG_MS) == 1) {
		uint8_t frame[2048];
		while (recv(fd, frame, sizeof frame, 0) == FRAME_BYTES)
			got += frame[20] == mark;
	}
	return got;
}

static void make_veth(void)
{
	netns_run("ip link del dv0 2> /dev/null; ip link add dv0 type veth peer name dv1; ip link set dv1 mtu 1600 up; "
	          "ethtool -K dv1 tx off > /dev/null");
}

static void check_both_ways(enum dpdk_driver driver)
{
	make_veth();
	int fd = netns_raw_socket("dv1");
	struct dpdk_port port;
	open_port(&port, driver, "dv0", 1600);
	ck_assert_uint_eq(port.mtu, 1600);
	ck_assert_uint_ge(port.n_fds, 1);
	netns_run("ip link show dv0 | grep -q 'mtu 1600.*UP'"); // it was down, with 1500
	send_raw(fd, 100, 7);
	ck_assert_uint_eq(receive(&port, 100, 7), 100);
	send_frames(&port, 100, 8);
	ck_assert_uint_eq(receive_raw(fd, 100, 8), 100);
	dpdk_port_close(&port);
	close(fd);
	netns_run("ip link del dv0");
}

START_TEST(af_xdp_carries_packets_both_ways)
{
	check_both_ways(DPDK_AF_XDP);
}
END_TEST

START_TEST(af_packet_carries_packets_both_ways)
{
	check_both_ways(DPDK_AF_PACKET);
}
END_TEST

// A socket of AF_XDP has the packets of one queue; what comes by others passes the program by.
START_TEST(an_interface_has_as_many_receive_queues_as_the_program_reads)
{
	netns_run("ip link del dv0 2> /dev/null; ip link add dv0 numrxqueues 4 type veth peer name dv1 numtxqueues 4; "
	          "ethtool -L dv0 rx 4 > /dev/null; ip link set dv1 mtu 1600 up; test -e /sys/class/net/dv0/queues/rx-3");
	int fd = netns_raw_socket("dv1");
	struct dpdk_port port;
	open_port(&port, DPDK_AF_XDP, "dv0", 1600);
	netns_run("test -e /sys/class/net/dv0/queues/rx-0 -a ! -e /sys/class/net/dv0/queues/rx-1");
	send_raw(fd, 100, 7);
	ck_assert_uint_eq(receive(&port, 100, 7), 100);
	dpdk_port_close(&port);
	close(fd);
	struct dpdk_port_config config = { .driver = DPDK_AF_XDP, .interface = "dv0", .pool = eal.pool };
	struct error err = { 0 };
	netns_run("ethtool -L dv0 rx 4 > /dev/null; ethtool -L dv1 tx 4 > /dev/null");
	ck_assert_int_eq(dpdk_port_open(&port, &config, &err), ERR_IO);
	ck_assert_msg(strstr(err.text, "`ethtool -L PEER tx 1`") != NULL, "%s", err.text);
	netns_run("ip link del dv0");
}
END_TEST

START_TEST(an_interface_whose_queues_cannot_be_taken_away_is_refused)
{
	struct error err = { 0 };
	int fds[2];
	for (int i = 0; i < 2; i++) { // as a VM with two queues does
		struct ifreq request = { .ifr_name = "mq0", .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_MULTI_QUEUE };
		fds[i] = open("/dev/net/tun", O_RDWR | O_CLOEXEC);
		ck_assert_int_eq(ioctl(fds[i], TUNSETIFF, &request), 0);
	}
	struct dpdk_port port;
	struct dpdk_port_config config = { .driver = DPDK_AF_XDP, .interface = "mq0", .pool = eal.pool };
	ck_assert_int_eq(dpdk_port_open(&port, &config, &err), ERR_CONFLICT);
	ck_assert_msg(strstr(err.text, "mq0 spreads packets over 2 receive queues, and this program reads 1") != NULL, "%s",
	              err.text);
	for (int i = 0; i < 2; i++)
		close(fds[i]);
}
END_TEST

// A frame without its tag would pass for one of the untagged network.
START_TEST(under_af_xdp_the_nic_keeps_the_tags_of_802_1q_and_802_1ad)
{
	struct dpdk_port port;
	make_veth();
	netns_run("ethtool -K dv0 rxvlan on rx-vlan-stag-hw-parse on");
	open_port(&port, DPDK_AF_XDP, "dv0", 0);
	netns_run("ethtool -k dv0 | grep -q 'rx-vlan-offload: off'");
	netns_run("ethtool -k dv0 | grep -q 'rx-vlan-stag-hw-parse: off'");
	dpdk_port_close(&port);
	netns_run("ip link del dv0");
}
END_TEST

// With AF_PACKET it sees every packet, too: it would answer a second time for the address on the tap.
START_TEST(the_kernel_is_silent_on_the_interface_of_a_port)
{
	make_veth();
	netns_run("ethtool -K dv0 gro on && ethtool -k dv0 | grep -q 'generic-receive-offload: on'");
	for (int driver = DPDK_AF_XDP; driver <= DPDK_AF_PACKET; driver++) {
		struct dpdk_port port;
		open_port(&port, (enum dpdk_driver)driver, "dv0", 0);
		netns_run("grep -q 1 /proc/sys/net/ipv6/conf/dv0/disable_ipv6");
		if (driver == DPDK_AF_PACKET)
			netns_run("ip link show dv0 | grep -q NOARP && grep -q 1 /proc/sys/net/ipv4/conf/dv0/rp_filter && "
			          "ethtool -k dv0 | grep -q 'generic-receive-offload: off'");
		dpdk_port_close(&port);
	}
	netns_run("ip link del dv0");
}
END_TEST

START_TEST(the_mac_is_that_of_the_kernel_interface)
{
	make_veth();
	netns_run("ip link set dv0 address 02:00:00:00:aa:01");
	const uint8_t want[6] = { 2, 0, 0, 0, 0xaa, 1 };
	for (int driver = DPDK_AF_XDP; driver <= DPDK_AF_PACKET; driver++) {
		struct dpdk_port port;
		open_port(&port, (enum dpdk_driver)driver, "dv0", 0);
		ck_assert_mem_eq(port.mac.bytes, want, 6);
		dpdk_port_close(&port);
	}
	netns_run("ip link del dv0");
}
END_TEST

static uint32_t count_fds(void)
{
	uint32_t n = 0;
	for (int fd = 0; fd < 1024; fd++)
		n += fcntl(fd, F_GETFD) >= 0;
	return n;
}

START_TEST(buffers_and_descriptors_come_back_when_ports_come_and_go)
{
	make_veth();
	int fd = netns_raw_socket("dv1");
	unsigned n_before = rte_mempool_avail_count(eal.pool);
	uint32_t n_fds_before = count_fds();
	for (int i = 0; i < 12; i++) {
		struct dpdk_port port;
		open_port(&port, i % 4 == 3 ? DPDK_AF_PACKET : DPDK_AF_XDP, "dv0", 1600);
		send_raw(fd, 50, 1);
		ck_assert_uint_ge(receive(&port, 30, 1), 30); // some are left unread
		send_frames(&port, 40, 2);
		send_raw(fd, 50, 1);
		dpdk_port_close(&port);
		(void)receive_raw(fd, 40, 2);
	}
	ck_assert_uint_eq(rte_mempool_avail_count(eal.pool), n_before);
	ck_assert_uint_eq(count_fds(), n_fds_before);
	close(fd);
	netns_run("ip link del dv0");
}
END_TEST

START_TEST(an_interface_that_does_not_exist_is_refused_by_name)
{
	struct dpdk_port port;
	struct dpdk_port_config config = { .driver = DPDK_AF_XDP, .interface = "nosuch0", .pool = eal.pool };
	struct error err = { 0 };
	ck_assert_int_eq(dpdk_port_open(&port, &config, &err), ERR_NOT_FOUND);
	ck_assert_ptr_nonnull(strstr(err.text, "nosuch0"));
	ck_assert(!port.is_open);
	config = (struct dpdk_port_config){ .driver = DPDK_DEVICE, .device = "net_nosuch0", .pool = eal.pool };
	ck_assert_int_eq(dpdk_port_open(&port, &config, &err), ERR_IO);
	config = (struct dpdk_port_config){ .driver = DPDK_AF_XDP, .interface = "lo", .mtu = 9000, .pool = eal.pool };
	ck_assert_int_eq(dpdk_port_open(&port, &config, &err), ERR_INVALID);
	dpdk_port_close(&port);
}
END_TEST

START_TEST(a_port_opened_twice_is_refused)
{
	make_veth();
	struct dpdk_port port, again;
	struct dpdk_port_config config = { .driver = DPDK_AF_XDP, .interface = "dv0", .pool = eal.pool };
	struct error err = { 0 };
	open_port(&port, DPDK_AF_XDP, "dv0", 0);
	ck_assert_int_eq(dpdk_port_open(&again, &config, &err), ERR_CONFLICT);
	dpdk_port_close(&port);
	netns_run("ip link del dv0");
}
END_TEST

START_TEST(an_interface_that_vanishes_leaves_a_port_that_closes)
{
	unsigned n_before = rte_mempool_avail_count(eal.pool);
	for (int driver = DPDK_AF_XDP; driver <= DPDK_AF_PACKET; driver++) {
		make_veth();
		struct dpdk_port port;
		open_port(&port, (enum dpdk_driver)driver, "dv0", 1600);
		netns_run("ip link del dv0");
		struct rte_mbuf *packets[32]; // the kernel may have said something before
		rte_pktmbuf_free_bulk(packets, rte_eth_rx_burst(port.id, 0, packets, 32));
		dpdk_port_close(&port);
	}
	ck_assert_uint_eq(rte_mempool_avail_count(eal.pool), n_before);
}
END_TEST

START_TEST(a_device_string_opens_any_driver)
{
	struct dpdk_port port;
	struct dpdk_port_config config = { .driver = DPDK_DEVICE, .device = "net_null0,size=60", .pool = eal.pool };
	struct error err = { 0 };
	ck_assert_msg(dpdk_port_open(&port, &config, &err) == 0, "%s", err.text);
	ck_assert_uint_eq(port.n_fds, 0);
	struct rte_mbuf *packets[32];
	ck_assert_uint_eq(rte_eth_rx_burst(port.id, 0, packets, 32), 32);
	rte_pktmbuf_free_bulk(packets, 32);
	dpdk_port_close(&port);
}
END_TEST

START_TEST(a_tap_has_the_name_and_mac_asked_for)
{
	const struct mac mac = { { 2, 0, 0, 0, 0xbb, 1 } };
	struct dpdk_port port;
	struct dpdk_port_config config = { .driver = DPDK_TAP, .interface = "tap7", .mac = &mac, .pool = eal.pool };
	struct error err = { 0 };
	ck_assert_msg(dpdk_port_open(&port, &config, &err) == 0, "%s", err.text);
	netns_run("ip link show tap7 | grep -q 02:00:00:00:bb:01; ip link set tap7 up");
	int fd = netns_raw_socket("tap7");
	send_raw(fd, 10, 3);
	ck_assert_uint_eq(receive(&port, 10, 3), 10);
	send_frames(&port, 10, 4);
	ck_assert_uint_eq(receive_raw(fd, 10, 4), 10);
	close(fd);
	dpdk_port_close(&port);
	netns_run("! ip link show tap7 2> /dev/null");
}
END_TEST

static struct ip_prefix prefix_of(const char *text)
{
	struct ip_prefix p;
	ck_assert_int_eq(ip_prefix_parse(text, &p, NULL), 0);
	return p;
}

static struct node_config node_of_ip4(void)
{
	return (struct node_config){
		.uplink_interface = "nv0",
		.uplink_driver = "af_packet",
		.tap = "ntap0",
		.address = prefix_of("10.0.0.31/24"),
		.n_gateways = 1,
		.gateways = { prefix_of("10.0.0.1").addr },
		.mtu = 1600,
	};
}

START_TEST(af_xdp_lowers_a_jumbo_mtu_while_it_runs_or_names_it_as_the_cause)
{
	struct dpdk_port port;
	struct error err = { 0 };
	const struct dpdk_port_config config = { .driver = DPDK_AF_XDP, .interface = "dv0", .mtu = 1600, .pool = eal.pool };
	make_veth();
	netns_run("ip link set dv0 mtu 9000");
	open_port(&port, DPDK_AF_XDP, "dv0", 1600);
	netns_run("ip link show dv0 | grep -q 'mtu 1700'");
	dpdk_port_close(&port);
	netns_run("ip link show dv0 | grep -q 'mtu 9000' && ip link set dv1 mtu 65535");
	ck_assert_int_eq(dpdk_port_open(&port, &config, &err), ERR_IO);
	ck_assert_msg(strstr(err.text, "MTU is too large for AF_XDP") != NULL, "%s", err.text);
	netns_run("ip link show dv0 | grep -q 'mtu 9000'");
	ck_assert_int_eq(dpdk_port_raise_mtu("dv0", 65536, &err), ERR_INVALID);
	ck_assert_str_eq(err.text, "mtu: dv0 takes an MTU of at most 65535, got 65536");
	netns_run("ip link del dv0");
}
END_TEST

START_TEST(auto_falls_back_to_af_packet_when_af_xdp_does_not_start)
{
	struct node_config chosen = node_of_ip4();
	struct node_ports ports;
	struct error err = { 0 };
	strcpy(chosen.uplink_driver, "af_xdp");
	strcpy(chosen.uplink_interface, "dv0");
	make_veth();
	netns_run("ip link set dv1 mtu 65535");
	ck_assert_int_eq(node_ports_open(&ports, &chosen, 1, &eal, &err), ERR_IO);
	chosen.uplink_is_auto = true;
	ck_assert_msg(node_ports_open(&ports, &chosen, 1, &eal, &err) == 0, "%s", err.text);
	ck_assert_int_eq(ports.uplink.driver, DPDK_AF_PACKET);
	netns_wait_carrier("dv1");
	const int fd = netns_raw_socket("dv1");
	send_raw(fd, 10, 7);
	ck_assert_uint_eq(receive(&ports.uplink, 10, 7), 10);
	close(fd);
	node_ports_close(&ports);
	netns_run("ip link del dv0");
}
END_TEST

START_TEST(buffers_grow_only_for_jumbo_frames)
{
	struct node_config n = node_of_ip4();
	netns_run("ip link add nv0 type veth peer name nv1");
	ck_assert_uint_eq(dpdk_port_buffer_bytes(&n, false), 2048);
	netns_run("ip link set nv0 mtu 9000");
	ck_assert_uint_eq(dpdk_port_buffer_bytes(&n, false), 9216);
	ck_assert_uint_eq(dpdk_port_buffer_bytes(&n, true), 2048);
	n.mtu = 9000;
	ck_assert_uint_eq(dpdk_port_buffer_bytes(&n, true), 9216);
	netns_run("ip link del nv0");
}
END_TEST

// The device gives back what it is sent. The second frame is too long for one buffer.
START_TEST(a_frame_in_several_buffers_is_joined)
{
	struct dpdk_port port;
	struct error err = { 0 };
	const struct dpdk_port_config config = { .driver = DPDK_DEVICE, .device = "net_ring0", .pool = eal.pool };
	ck_assert_msg(dpdk_port_open(&port, &config, &err) == 0, "%s", err.text);
	ck_assert_int_eq(jumbo_join_received(&port.jumbo, port.id, 1, &err), 0);
	for (uint16_t n = 1000; n <= 2000; n += 1000) {
		struct rte_mbuf *m[2];
		ck_assert_int_eq(rte_pktmbuf_alloc_bulk(eal.pool, m, 2), 0);
		ck_assert(rte_pktmbuf_append(m[0], n) != NULL && rte_pktmbuf_append(m[1], n) != NULL);
		ck_assert_int_eq(rte_pktmbuf_chain(m[0], m[1]), 0);
		ck_assert_uint_eq(rte_eth_tx_burst(port.id, 0, m, 1), 1);
		ck_assert_uint_eq(rte_eth_rx_burst(port.id, 0, m, 1), 1);
		ck_assert(m[0]->nb_segs == 1 && m[0]->data_len == 2000 && m[0]->pkt_len == 2000);
		rte_pktmbuf_free(m[0]);
	}
	dpdk_port_close(&port);
}
END_TEST

START_TEST(the_tap_of_a_node_has_its_addresses_and_a_default_route_of_each_family)
{
	static const char *const more_gateways[] = { "fe80::1", "2001:db8::1", "10.0.0.2" };
	struct node_config both = node_of_ip4();
	both.address6 = prefix_of("2001:db8::31/64");
	for (size_t i = 0; i < 3; i++)
		both.gateways[both.n_gateways++] = prefix_of(more_gateways[i]).addr;
	struct node_ports ports;
	struct error err = { 0 };
	netns_run("ip link add nv0 type veth peer name nv1");
	ck_assert_msg(node_ports_open(&ports, &both, 1, &eal, &err) == 0, "%s", err.text);
	netns_run("ip -4 addr show ntap0 | grep -q 'inet 10.0.0.31/24'");
	netns_run("ip -6 addr show ntap0 | grep 'inet6 2001:db8::31/64' | grep -qv tentative");
	netns_run("ip -4 route | grep -q 'default via 10.0.0.1 dev ntap0'");
	netns_run("ip -6 route | grep -q 'default via fe80::1 dev ntap0'");
	netns_run("test $(cat /proc/sys/net/ipv6/conf/ntap0/accept_ra) = 0");
	netns_run("test $(cat /proc/sys/net/ipv6/conf/nv0/disable_ipv6) = 1");
	node_ports_close(&ports);
	both.address = both.address6; // of IPv6 alone
	both.address6 = (struct ip_prefix){ 0 };
	ck_assert_msg(node_ports_open(&ports, &both, 1, &eal, &err) == 0, "%s", err.text);
	netns_run("! ip -4 addr show ntap0 | grep -q inet");
	netns_run("! ip -4 route | grep -q default");
	netns_run("ip -6 route | grep -q 'default via fe80::1 dev ntap0'");
	node_ports_close(&ports);
	both.address = prefix_of("10.0.0.31/24"); // of IPv4 alone
	ck_assert_msg(node_ports_open(&ports, &both, 1, &eal, &err) == 0, "%s", err.text);
	netns_run("! ip -6 addr show ntap0 | grep -q 'scope global'");
	netns_run("! ip -6 route | grep -q default");
	node_ports_close(&ports);
	netns_run("ip link del nv0");
}
END_TEST

START_TEST(a_default_route_that_the_machine_has_already_is_left_to_it)
{
	const struct node_config ip4 = node_of_ip4();
	struct node_ports ports;
	struct error err = { 0 };
	netns_run("ip link add nv0 type veth peer name nv1; ip link add mgmt0 type veth peer name mgmt1");
	netns_run("ip link set mgmt1 up; ip link set mgmt0 up; ip address add 192.168.9.2/24 dev mgmt0");
	netns_run("ip route add default via 192.168.9.1");
	ck_assert_msg(node_ports_open(&ports, &ip4, 1, &eal, &err) == 0, "%s", err.text);
	netns_run("ip route | grep -q 'default via 10.0.0.1 dev ntap0'");
	netns_run("ip route get 198.51.100.1 | grep -q 'dev mgmt0'");
	node_ports_close(&ports);
	netns_run("ip route get 198.51.100.1 | grep -q 'dev mgmt0'");
	netns_run("ip link del nv0; ip link del mgmt0");
}
END_TEST

START_TEST(a_strict_filter_passes_the_answers_to_probes_beside_a_login_nic_and_without_any_route)
{
	const struct ip_prefix probe_address = prefix_of("169.254.1.1/32");
	struct node_config n = node_of_ip4();
	struct node_ports ports;
	struct tap_routes routes;
	struct netlink *nl;
	struct error err = { 0 };
	ck_assert_int_eq(netlink_open(&nl, &err), 0);
	netns_run("sysctl -qw net.ipv4.conf.all.rp_filter=1; ip link set lo up; ip link add nv0 type veth peer name nv1");
	netns_run("ip link add mgmt0 up type veth peer name mgmt1; ip link set mgmt1 up");
	netns_run("ip address add 192.168.9.2/24 dev mgmt0; ip route add default via 192.168.9.1");
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		ck_assert_msg(node_ports_open(&ports, &n, 1, &eal, &err) == 0, "%s", err.text);
		ck_assert_int_eq(netlink_add_addr(nl, if_nametoindex("ntap0"), &probe_address, &err), 0);
		tap_routes_init(&routes, nl, &n, ROLE_AGENT);
		netns_run("ip route get 169.254.1.1 from 10.1.1.11 iif ntap0 | grep -q local");
		tap_routes_fini(&routes);
		kernel_claims_release(if_nametoindex("ntap0"));
		node_ports_close(&ports);
		netns_run("ip route flush default");
		n.address = prefix_of("2001:db8::31/64");
		n.n_gateways = 0;
	}
	netns_run("sysctl -qw net.ipv4.conf.all.rp_filter=0; ip link del nv0; ip link del mgmt0");
	netlink_close(nl);
}
END_TEST

// ---- a worker

struct worker {
	struct dpdk_poller poller;
	struct dpdk_rcu rcu;
	_Atomic(struct dpdk_port *) port;
	atomic_bool stop;
	atomic_bool needs_waking; // it sleeps for longer than any test waits
	_Atomic uint64_t n_turns;
	_Atomic uint64_t n_received;
};

static void expect_policies(int own, int while_napping)
{
	struct dpdk_poller p;
	ck_assert_int_eq(sched_setscheduler(0, own, &(struct sched_param){ 0 }), 0);
	ck_assert_int_eq(dpdk_poller_init(&p, NULL), 0);
	for (uint32_t i = 0; i < IDLING_HEAVY_TURNS; i++)
		dpdk_poller_on_turn(&p, IDLING_HEAVY_FRAMES, mono_from_us(0));
	for (uint32_t i = 0; i <= IDLING_NAPS; i++) {
		dpdk_poller_on_turn(&p, 0, mono_from_us(IDLING_LAP_US));
		ck_assert_int_eq(dpdk_poller_linger(&p), i < IDLING_NAPS ? IDLING_NAP : IDLING_SLEEP);
		ck_assert_int_eq(sched_getscheduler(0), i < IDLING_NAPS ? while_napping : own);
	}
	dpdk_poller_fini(&p);
}

START_TEST(a_worker_has_its_own_scheduling_policy_again_before_it_sleeps)
{
	expect_policies(SCHED_BATCH, SCHED_BATCH);
	expect_policies(SCHED_OTHER, SCHED_BATCH);
}
END_TEST

START_TEST(a_worker_that_busy_polls_never_pauses)
{
	struct dpdk_poller p;
	ck_assert_int_eq(dpdk_poller_init(&p, NULL), 0);
	ck_assert_int_eq(dpdk_poller_add_port(&p, &(struct dpdk_port){ .n_fds = 0 }, NULL), 0);
	for (uint32_t i = 0; i < POLLER_BLIND_IDLE_POLLS; i++)
		dpdk_poller_on_turn(&p, 0, mono_from_us(i));
	ck_assert_int_eq(dpdk_poller_linger(&p), IDLING_SLEEP);
	p.is_busy_polling = true;
	ck_assert_int_eq(dpdk_poller_linger(&p), IDLING_POLL);
	dpdk_poller_fini(&p);
}
END_TEST

static int worker_main(void *arg)
{
	struct worker *w = arg;
	dpdk_rcu_online(&w->rcu, 0);
	while (!atomic_load(&w->stop)) {
		struct rte_mbuf *packets[32];
		struct dpdk_port *port = atomic_load_explicit(&w->port, memory_order_acquire);
		uint16_t n = port == NULL ? 0 : rte_eth_rx_burst(port->id, 0, packets, 32);
		if (n > 0)
			rte_pktmbuf_free_bulk(packets, n);
		atomic_fetch_add(&w->n_turns, 1);
		atomic_fetch_add(&w->n_received, n);
		dpdk_rcu_quiescent(&w->rcu, 0);
		dpdk_poller_on_turn(&w->poller, n, mono_from_us(clock_us(CLOCK_MONOTONIC)));
		if (dpdk_poller_linger(&w->poller) == IDLING_SLEEP)
			dpdk_poller_wait(&w->poller, &w->rcu, 0, atomic_load(&w->needs_waking) ? 2 * HANG_MS * 1000 : 100000);
	}
	dpdk_rcu_offline(&w->rcu, 0);
	return 0;
}

static void start_worker(struct worker *w)
{
	memset(w, 0, sizeof *w);
	ck_assert_int_eq(dpdk_poller_init(&w->poller, NULL), 0);
	ck_assert_int_eq(dpdk_rcu_init(&w->rcu, 1), 0);
	ck_assert_int_eq(rte_eal_remote_launch(worker_main, w, eal.workers[0]), 0);
}

static void stop_worker(struct worker *w)
{
	atomic_store(&w->stop, true);
	dpdk_poller_wake(&w->poller);
	rte_eal_wait_lcore(eal.workers[0]);
	dpdk_poller_fini(&w->poller);
	dpdk_rcu_fini(&w->rcu);
}

static void add_port(struct worker *w, struct dpdk_port *port)
{
	ck_assert_int_eq(dpdk_poller_add_port(&w->poller, port, NULL), 0);
	atomic_store_explicit(&w->port, port, memory_order_release);
}

static void remove_port(struct worker *w, struct dpdk_port *port)
{
	atomic_store_explicit(&w->port, NULL, memory_order_release);
	dpdk_rcu_synchronize(&w->rcu);
	dpdk_poller_remove_port(&w->poller, port);
	dpdk_port_close(port);
}

static bool wait_received(struct worker *w, uint64_t n)
{
	for (uint64_t end = now_us() + HANG_MS * 1000; now_us() < end;)
		if (atomic_load(&w->n_received) >= n)
			return true;
	return false;
}

// Turns in 300 ms with nothing to do: three sleeps of 100 ms and the polls before them.
static uint64_t idle_turns(struct worker *w)
{
	enum { WINDOW_US = 300000 };
	usleep(50000);
	const uint64_t began_us = now_us();
	const uint64_t before = atomic_load(&w->n_turns);
	usleep(WINDOW_US);
	const uint64_t n_turns = atomic_load(&w->n_turns) - before;
	return n_turns * WINDOW_US / (now_us() - began_us); // this thread may wake late
}

static void check_sleep(enum dpdk_driver driver)
{
	static struct worker w;
	static struct dpdk_port port;
	make_veth();
	int fd = netns_raw_socket("dv1");
	start_worker(&w);
	open_port(&port, driver, "dv0", 1600);
	add_port(&w, &port);
	ck_assert_uint_lt(idle_turns(&w), IDLE_TURNS_MAX);
	atomic_store(&w.needs_waking, true);
	for (int i = 0; i < 200; i++) {
		uint64_t before = atomic_load(&w.n_received);
		send_raw(fd, 1, 5);
		ck_assert_msg(wait_received(&w, before + 1), "packet %d does not wake the worker", i);
		usleep(500);
	}
	atomic_store(&w.needs_waking, false);
	dpdk_poller_wake(&w.poller);
	netns_run("ip link set dv1 down");
	ck_assert_msg(idle_turns(&w) < IDLE_TURNS_MAX, "a link that is down makes the worker spin");
	netns_run("ip link set dv1 up; ip link set dv0 down");
	ck_assert_msg(idle_turns(&w) < IDLE_TURNS_MAX, "an interface that is down makes the worker spin");
	netns_run("ip link set dv0 up");
	netns_wait_carrier("dv1");
	(void)!send(fd, "", 0, 0); // reports that the interface was down
	uint64_t before_down = atomic_load(&w.n_received);
	send_raw(fd, 20, 5);
	ck_assert_msg(wait_received(&w, before_down + 20), "nothing comes after the link was down");
	remove_port(&w, &port);
	ck_assert_uint_lt(idle_turns(&w), IDLE_TURNS_MAX);
	stop_worker(&w);
	close(fd);
	netns_run("ip link del dv0");
}

START_TEST(an_idle_worker_sleeps_and_a_packet_wakes_it_af_xdp)
{
	check_sleep(DPDK_AF_XDP);
}
END_TEST

START_TEST(an_idle_worker_sleeps_and_a_packet_wakes_it_af_packet)
{
	check_sleep(DPDK_AF_PACKET);
}
END_TEST

START_TEST(an_idle_worker_sleeps_with_a_tap)
{
	static struct worker w;
	static struct dpdk_port port;
	start_worker(&w);
	open_port(&port, DPDK_TAP, "tap8", 0);
	netns_run("echo 1 > /proc/sys/net/ipv6/conf/tap8/disable_ipv6; ip link set tap8 up");
	add_port(&w, &port);
	int fd = netns_raw_socket("tap8");
	ck_assert_uint_lt(idle_turns(&w), IDLE_TURNS_MAX);
	for (uint64_t i = 1; i <= 200; i++) {
		send_raw(fd, 1, 5);
		ck_assert(wait_received(&w, i));
	}
	remove_port(&w, &port);
	stop_worker(&w);
	close(fd);
}
END_TEST

START_TEST(ports_are_removed_under_a_running_worker)
{
	static struct worker w;
	make_veth();
	int fd = netns_raw_socket("dv1");
	unsigned n_before = rte_mempool_avail_count(eal.pool);
	start_worker(&w);
	for (int i = 0; i < 10; i++) {
		static struct dpdk_port port;
		open_port(&port, DPDK_AF_XDP, "dv0", 1600);
		add_port(&w, &port);
		uint64_t before = atomic_load(&w.n_received);
		send_raw(fd, 50, 5);
		ck_assert(wait_received(&w, before + 50));
		send_raw(fd, 50, 5);
		remove_port(&w, &port);
	}
	stop_worker(&w);
	ck_assert_uint_eq(rte_mempool_avail_count(eal.pool), n_before);
	close(fd);
	netns_run("ip link del dv0");
}
END_TEST

static TCase *ports_case(void)
{
	TCase *tc = tcase_create("ports");
	tcase_set_timeout(tc, 60);
	tcase_add_test(tc, af_xdp_carries_packets_both_ways);
	tcase_add_test(tc, af_packet_carries_packets_both_ways);
	tcase_add_test(tc, an_interface_has_as_many_receive_queues_as_the_program_reads);
	tcase_add_test(tc, an_interface_whose_queues_cannot_be_taken_away_is_refused);
	tcase_add_test(tc, under_af_xdp_the_nic_keeps_the_tags_of_802_1q_and_802_1ad);
	tcase_add_test(tc, the_kernel_is_silent_on_the_interface_of_a_port);
	tcase_add_test(tc, the_mac_is_that_of_the_kernel_interface);
	tcase_add_test(tc, buffers_and_descriptors_come_back_when_ports_come_and_go);
	tcase_add_test(tc, an_interface_that_does_not_exist_is_refused_by_name);
	tcase_add_test(tc, a_port_opened_twice_is_refused);
	tcase_add_test(tc, an_interface_that_vanishes_leaves_a_port_that_closes);
	tcase_add_test(tc, a_device_string_opens_any_driver);
	tcase_add_test(tc, a_tap_has_the_name_and_mac_asked_for);
	tcase_add_test(tc, af_xdp_lowers_a_jumbo_mtu_while_it_runs_or_names_it_as_the_cause);
	tcase_add_test(tc, auto_falls_back_to_af_packet_when_af_xdp_does_not_start);
	tcase_add_test(tc, buffers_grow_only_for_jumbo_frames);
	tcase_add_test(tc, a_frame_in_several_buffers_is_joined);
	tcase_add_test(tc, the_tap_of_a_node_has_its_addresses_and_a_default_route_of_each_family);
	tcase_add_test(tc, a_default_route_that_the_machine_has_already_is_left_to_it);
	tcase_add_test(tc, a_strict_filter_passes_the_answers_to_probes_beside_a_login_nic_and_without_any_route);
	return tc;
}

static TCase *worker_case(void)
{
	TCase *tc = tcase_create("worker");
	tcase_set_timeout(tc, 60);
	tcase_add_test(tc, an_idle_worker_sleeps_and_a_packet_wakes_it_af_xdp);
	tcase_add_test(tc, an_idle_worker_sleeps_and_a_packet_wakes_it_af_packet);
	tcase_add_test(tc, an_idle_worker_sleeps_with_a_tap);
	tcase_add_test(tc, ports_are_removed_under_a_running_worker);
	tcase_add_test(tc, a_worker_that_busy_polls_never_pauses);
	tcase_add_test(tc, a_worker_has_its_own_scheduling_policy_again_before_it_sleeps);
	return tc;
}

int main(void)
{
	if (!netns_enter())
		return SKIPPED_EXIT;
	struct dpdk_eal_config config = {
		.program = "test-dpdk", .node = &node, .n_workers = 1, .n_ports_max = N_PORTS_MAX
	};
	struct error err = { 0 };
	snprintf(node.name, sizeof node.name, "%d", getpid());
	if (dpdk_eal_start(&config, &eal, &err) != 0) {
		fprintf(stderr, "%s\n", err.text);
		return EXIT_FAILURE;
	}
	dpdk_take_tap_signals();
	Suite *suite = suite_create("dpdk");
	suite_add_tcase(suite, ports_case());
	suite_add_tcase(suite, worker_case());
	SRunner *runner = srunner_create(suite);
	srunner_set_fork_status(runner, CK_NOFORK);
	srunner_run_all(runner, CK_NORMAL);
	int n_failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	if (n_failed > 0)
		_exit(EXIT_FAILURE); // the worker of a test that failed may still run
	dpdk_eal_stop(&eal);
	return EXIT_SUCCESS;
}
