// The agent's data plane with DPDK, between two VMs and a gateway that the test plays on veth pairs in a private network
// namespace: a packet waits for its ports, and goes on, is refused, is given up, or goes with its VM; and a
// probe of the host's kernel reaches a VM.
#include <check.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/packet/nd.h"
#include "hostagent/core/path/agent.h"
#include "hostagent/core/config/placement.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/health/probe_socket.h"
#include "tests/support/hang.h"
#include "tests/support/packet_builder.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/common/dpdk/netns.h"
#include "tests/unit/hostagent/flow_block.h"

#ifndef N_WORKERS
#define N_WORKERS 1 // test-agent-data-plane-workers has more
#endif

#define N_FLOWS 4096
#define VIP "203.0.113.10"
#define SERVER "198.51.100.7"
#define FIRST_PORT 1024
#define TEXT_BYTES 256
#define PROBE_ADDRESS "169.254.1.1"
#define PROBE_ADDRESS6 "fd00:a9fe:101::1"
#define DIP6 "2001:db8:1::11" // of the first VM, too
#define GATEWAY6 "fe80::1"

static const struct mac gateway_mac = AGENT_GATEWAY_MAC;
static const struct mac vm_macs[2] = { { { 2, 0, 0, 1, 1, 11 } }, { { 2, 0, 0, 1, 1, 12 } } };
static const char *const dips[2] = { "10.1.1.11", "10.1.1.12" };

static struct node_config node = { .name = "host1",
	                               .uplink_interface = "up0",
	                               .uplink_driver = "af_packet",
	                               .tap = "host0",
	                               .n_gateways = 2,
	                               .mtu = 1600 };
static struct data_plane *dp;
static struct store store;
static struct snat *snats[N_WORKERS];
static void *blocks[N_WORKERS];
static int gateway_fd;
static int vm_fds[2];

static uint64_t now_ms(void)
{
	struct timespec t;
	clock_gettime(CLOCK_BOOTTIME, &t);
	return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

// ---- The network ----

static void send_frame(int fd, struct test_frame f)
{
	ck_assert_int_eq(send(fd, test_data(&f), f.len, 0), (ssize_t)f.len);
}

// Is it a request for the gateway's address? Then the gateway answers.
static bool answer_arp(const uint8_t *frame, size_t n)
{
	be32 gateway = test_ip4("10.0.0.1");
	if (n < 42 || frame[12] != 8 || frame[13] != 6 || frame[21] != 1 || load32(frame + 38) != gateway)
		return false;
	struct mac asker;
	memcpy(&asker, frame + 6, sizeof asker);
	send_frame(gateway_fd, test_arp(2, &TEST_MAC_A, "10.0.0.1", &asker, "10.0.0.101", &asker));
	return true;
}

// The same of IPv6.
static bool answer_nd(const uint8_t *frame, size_t n)
{
	struct parsed ip;
	struct nd_info nd;
	if (test_parse(frame, (uint32_t)n, &ip) != DROP_NONE || !nd_is_nd(frame, &ip) ||
	    nd_parse(frame, &ip, &nd) != DROP_NONE || nd.type != ICMP6_NEIGHBOR_SOLICITATION ||
	    memcmp(nd.target, test_ip6(GATEWAY6), sizeof nd.target) != 0)
		return false;
	struct mac asker;
	struct test_frame answer = { .offset = TEST_HEADROOM, .len = ND_ADVERTISEMENT_BYTES };
	memcpy(&asker, frame + 6, sizeof asker);
	nd_write_advertisement(test_data(&answer), &TEST_MAC_A, &nd, &asker, ND_ROUTER, false);
	send_frame(gateway_fd, answer);
	return true;
}

static bool answer_gateway(const uint8_t *frame, size_t n)
{
	return answer_arp(frame, n) || answer_nd(frame, n);
}

static bool is_ip(const uint8_t *frame)
{
	be16 type = frame_ether_type(frame);
	return type == be16_from(ETHER_IP4) || type == be16_from(ETHER_IP6);
}

// The next frame of IP at fd whose text holds all of `parts`; the others are passed over. NULL: none came in time.
static const char *receive(int fd, const char *a, const char *b)
{
	static char text[TEXT_BYTES];
	uint64_t end = now_ms() + HANG_MS;
	struct pollfd p = { .fd = fd, .events = POLLIN };
	while (now_ms() < end) {
		uint8_t frame[2048];
		ssize_t n = poll(&p, 1, 100) == 1 ? recv(fd, frame, sizeof frame, 0) : -1;
		if (n < 42 || answer_gateway(frame, (size_t)n) || !is_ip(frame))
			continue;
		(void)test_format(frame, (uint32_t)n, text, sizeof text);
		if (strstr(text, a) != NULL && strstr(text, b) != NULL)
			return text;
	}
	return NULL;
}

static struct test_tuple tuple_of(int vm, uint16_t port, const char *to)
{
	return (struct test_tuple){
		.src = dips[vm], .dst = to, .src_port = port, .dst_port = 80, .src_mac = &vm_macs[vm], .dst_mac = &gateway_mac
	};
}

static void vm_connects(int vm, uint16_t port, const char *to)
{
	struct test_tuple t = tuple_of(vm, port, to);
	send_frame(vm_fds[vm], test_tcp(&t, TCP_SYN, "", 0));
}

static void make_network(void)
{
	netns_run("ip link add up0 type veth peer name gw0; ip link set gw0 mtu 1600 up; ip link set up0 mtu 1600 up");
	netns_run("ip link add vm1 type veth peer name vm1p; ip link set vm1p up; ip link set vm1 up");
	netns_run("ip link add vm2 type veth peer name vm2p; ip link set vm2p up; ip link set vm2 up");
	gateway_fd = netns_raw_socket("gw0");
	vm_fds[0] = netns_raw_socket("vm1p");
	vm_fds[1] = netns_raw_socket("vm2p");
}

// ---- The configuration ----

static void apply(struct change c)
{
	ck_assert_int_eq(store_apply(&store, &c), 0);
	change_fini(&c);
	store.version++;
}

static void use_config(void)
{
	struct agent_config *config;
	struct error err = { 0 };
	ck_assert_msg(agent_config_create(&store, "host1", 2, test_handles(), data_plane_get_config(dp), &config, &err) ==
	                  0,
	              "%s", err.text);
	agent_config_place(config, data_plane_get_config(dp), N_WORKERS);
	agent_config_destroy(data_plane_set_config(dp, config));
}

// The kernel says up to a second later that an interface has its carrier.
static void wait_open(int vm)
{
	const uint16_t port = agent_config_lookup_dip(data_plane_get_config(dp), test_ref4(dips[vm]));
	const uint64_t end = now_ms() + HANG_MS;
	while (data_plane_port_state(dp, port) != VM_PORT_OPEN && now_ms() < end)
		(void)data_plane_tend_ports(dp);
	ck_assert_int_eq(data_plane_port_state(dp, port), VM_PORT_OPEN);
}

static void attach(int vm)
{
	apply(test_put_dip(dips[vm], "host1", vm == 0 ? "vm1" : "vm2"));
	use_config();
	wait_open(vm);
}

static void put_vip(void)
{
	struct vip_config *v = memory_array(1, sizeof *v);
	v->vip = test_addr(VIP);
	ck_assert(text_copy(v->tenant, sizeof v->tenant, "shop"));
	v->endpoints = memory_array(1, sizeof *v->endpoints);
	v->n_snat_dips = 2;
	v->snat_dips = memory_array(2, sizeof *v->snat_dips);
	v->snat_dips[0] = test_addr(dips[0]);
	v->snat_dips[1] = test_addr(dips[1]);
	ck_assert_int_eq(vip_config_validate(v, NULL), 0);
	apply(test_put_vip(v));
}

// ---- The control thread's part ----

static void give(struct snat_order order)
{
	order.vip = test_ref4(VIP);
	ck_assert_uint_eq(data_plane_send_orders(dp, &order, 1), 1);
}

static void lease(int vm, uint16_t first_port, uint32_t epoch)
{
	give((struct snat_order){
		.kind = SNAT_ORDER_LEASE, .dip = test_ref4(dips[vm]), .first_port = first_port, .n_ports = 8, .epoch = epoch });
}

static void answer(int vm, uint64_t seq, enum error_code code)
{
	give((struct snat_order){ .kind = SNAT_ORDER_ANSWERED, .dip = test_ref4(dips[vm]), .seq = seq, .code = code });
}

// The next report of this kind about the VM.
static struct snat_report report_of(int vm, enum snat_report_kind kind)
{
	uint64_t end = now_ms() + HANG_MS;
	struct pollfd p = { .fd = data_plane_report_fd(dp), .events = POLLIN };
	while (now_ms() < end) {
		struct snat_report r;
		while (data_plane_next_report(dp, &r))
			if (r.kind == kind && addr_ref_equal(r.dip, test_ref4(dips[vm])))
				return r;
		(void)poll(&p, 1, 100);
	}
	ck_abort_msg("no report of kind %d", kind);
}

static bool read_snat(int vm, struct snat_dip_status *ret_status, uint32_t *ret_n_held)
{
	for (uint32_t slot = 0; slot < data_plane_snat_slots(dp); slot++)
		if (data_plane_read_snat(dp, (uint16_t)slot, ret_status, ret_n_held) &&
		    addr_ref_equal(ret_status->dip, test_ref4(dips[vm])))
			return true;
	return false;
}

// The VM's next request: not one that is repeated.
static struct snat_report request_of(int vm)
{
	static uint64_t last_seq;
	struct snat_report r;
	do {
		r = report_of(vm, SNAT_REPORT_WANTED);
	} while (r.seq == last_seq);
	last_seq = r.seq;
	return r;
}

static uint32_t held_of(int vm)
{
	struct snat_dip_status status;
	uint32_t n_held;
	return read_snat(vm, &status, &n_held) ? n_held : 0;
}

static uint64_t counter(const char *name)
{
	static struct counter values[256];
	uint32_t n = data_plane_read_counters(dp, values, 256);
	for (uint32_t i = 0; i < n && i < 256; i++)
		if (counter_is(&values[i], name))
			return values[i].value;
	ck_abort_msg("no counter %s", name);
}

static void wait_counter(const char *name, uint64_t value)
{
	uint64_t end = now_ms() + HANG_MS;
	while (counter(name) < value && now_ms() < end)
		(void)poll(NULL, 0, 1);
	ck_assert_uint_eq(counter(name), value);
}

static void wait_held(int vm, uint32_t n)
{
	uint64_t end = now_ms() + HANG_MS;
	while (held_of(vm) != n && now_ms() < end)
		(void)poll(NULL, 0, 1);
	ck_assert_uint_eq(held_of(vm), n);
}

// ---- In this order, one after the other ----

static void start(void)
{
	struct error err = { 0 };
	struct snat_limits limits = snat_limits_default(N_FLOWS);
	struct data_plane_config config = {
		.node = &node,
		.max_vms = 2,
		.n_workers = N_WORKERS,
		.mss = 1440,
		.probe_address = test_addr(PROBE_ADDRESS),
		.probe_address6 = test_addr(PROBE_ADDRESS6),
	};
	node.address = (struct ip_prefix){ .addr = test_addr("10.0.0.101"), .bits = 24 };
	node.gateways[0] = test_addr(GATEWAY6);
	node.gateways[1] = test_addr("10.0.0.1");
	struct mono_time now = mono_from_us(now_ms() * 1000);
	for (uint32_t i = 0; i < N_WORKERS; i++) {
		blocks[i] = flow_block_create(N_FLOWS);
		flow_table_init(&config.shards[i].flows, blocks[i], N_FLOWS, TEST_SEED, TEST_OWNER, test_handles(), now);
		ck_assert_int_eq(snat_create(&limits, TEST_SEED, now.us, now, &snats[i], &err), 0);
		config.shards[i].snat = snats[i];
	}
	ck_assert_msg(data_plane_start(&config, &dp, &err) == 0, "%s", err.text);
	store_init(&store);
	apply(test_put_node(OBJECT_HOST, "host1", "10.0.0.101"));
	put_vip();
}

// Until the gateway has answered ARP, nothing leaves.
static void wait_gateway(void)
{
	uint64_t end = now_ms() + HANG_MS;
	struct pollfd p = { .fd = gateway_fd, .events = POLLIN };
	while (now_ms() < end) {
		uint8_t frame[2048];
		vm_connects(0, 39999, "10.9.9.9"); // leaves with its own address
		if (poll(&p, 1, 20) == 1)
			for (ssize_t n; (n = recv(gateway_fd, frame, sizeof frame, 0)) > 0;)
				if (!answer_gateway(frame, (size_t)n) && n > 42 && load32(frame + 30) == test_ip4("10.9.9.9"))
					return;
	}
	ck_abort_msg("nothing leaves");
}

START_TEST(a_first_packet_waits_for_its_ports_and_goes_on)
{
	start();
	attach(0);
	wait_gateway();
	give((struct snat_order){ .kind = SNAT_ORDER_REBUILD });
	give((struct snat_order){ .kind = SNAT_ORDER_LINK, .is_up = true });
	vm_connects(0, 40001, SERVER);
	struct snat_report wanted = request_of(0);
	ck_assert_uint_gt(wanted.n_wanted, 0);
	vm_connects(0, 40002, SERVER);
	wait_held(0, 2);
	lease(0, FIRST_PORT, 1);
	answer(0, wanted.seq, ERR_OK);
	ck_assert_ptr_nonnull(receive(gateway_fd, VIP ":10", SERVER ":80 tcp S"));
	ck_assert_ptr_nonnull(receive(gateway_fd, VIP ":10", SERVER ":80 tcp S"));
	wait_held(0, 0);
}
END_TEST

START_TEST(what_is_refused_is_told_to_the_vm_that_sent_it)
{
	for (uint16_t i = 3; i <= 8; i++) // all 8 ports towards the server are in use
		vm_connects(0, (uint16_t)(40000 + i), SERVER);
	for (uint16_t i = 3; i <= 8; i++)
		ck_assert_ptr_nonnull(receive(gateway_fd, VIP ":10", SERVER ":80 tcp S"));
	struct snat_report wanted = request_of(0); // ahead of need
	vm_connects(0, 40009, SERVER);
	wait_held(0, 1);
	answer(0, wanted.seq, ERR_LIMIT);
	const char *text = receive(vm_fds[0], SERVER ":80 > 10.1.1.11:40009", " tcp ");
	ck_assert_ptr_nonnull(text);
	ck_assert_ptr_nonnull(strstr(text, " tcp R"));
	struct snat_report exhausted = report_of(0, SNAT_REPORT_EXHAUSTED);
	struct ip_addr server = test_addr(SERVER);
	ck_assert(ip_addr_equal(&exhausted.remote, &server));
	ck_assert_uint_eq(be16_to(exhausted.remote_port), 80);
	ck_assert_int_eq(exhausted.code, ERR_LIMIT);
	ck_assert_uint_eq(counter("drop_snat_exhausted"), 1);
	vm_connects(0, 40009, "198.51.100.8"); // towards another server the ports are free
	ck_assert_ptr_nonnull(receive(gateway_fd, VIP ":10", "198.51.100.8:80 tcp S"));
}
END_TEST

START_TEST(more_frames_than_a_dip_may_hold_push_out_the_oldest)
{
	attach(1);
	uint64_t before = counter("drop_snat_hold_full");
	for (uint16_t i = 0; i < SNAT_HOLD_PACKETS + 6; i++)
		vm_connects(1, (uint16_t)(50000 + i), SERVER);
	wait_counter("drop_snat_hold_full", before + 6);
	ck_assert_uint_eq(held_of(1), SNAT_HOLD_PACKETS);
}
END_TEST

START_TEST(frames_of_a_vm_that_goes_go_with_it)
{
	uint64_t before = counter("drop_vm_not_ready");
	apply(test_delete(OBJECT_DIP, dips[1]));
	use_config();
	wait_counter("drop_vm_not_ready", before + SNAT_HOLD_PACKETS);
	struct snat_dip_status status;
	uint32_t n_held;
	uint64_t end = now_ms() + HANG_MS;
	while (read_snat(1, &status, &n_held) && now_ms() < end)
		(void)poll(NULL, 0, 1);
	ck_assert_msg(!read_snat(1, &status, &n_held), "its slot is not given up");
}
END_TEST

START_TEST(who_has_waited_for_3_s_is_told)
{
	attach(1);
	uint64_t start = now_ms();
	vm_connects(1, 50100, SERVER);
	const char *text = receive(vm_fds[1], SERVER ":80 > 10.1.1.12:50100", " tcp R");
	ck_assert_ptr_nonnull(text);
	ck_assert_uint_ge(now_ms() - start, SNAT_HOLD_US / 1000 - 50);
	wait_held(1, 0);
}
END_TEST

// Its hypervisor made the interface anew, by the same name, faster than anybody looked.
START_TEST(a_vm_that_was_started_anew_is_connected_again)
{
	close(vm_fds[1]);
	netns_run("ip link del vm2; ip link add vm2 type veth peer name vm2p; ip link set vm2p up; ip link set vm2 up");
	vm_fds[1] = netns_raw_socket("vm2p");
	while (data_plane_tend_ports(dp))
		;
	wait_open(1);
	for (uint64_t end = now_ms() + HANG_MS; held_of(1) == 0 && now_ms() < end;) { // until the link is up
		vm_connects(1, 50200, SERVER);
		(void)poll(NULL, 0, 1);
	}
	ck_assert_uint_gt(held_of(1), 0);
}
END_TEST

// ---- Probes ----

static char probe_cause[128];
static int n_results;
static bool is_closed;

static void on_probe_result(struct probe_socket *s, enum probe_outcome outcome, const char *cause)
{
	n_results++;
	text_format(probe_cause, sizeof probe_cause, "%s", outcome == PROBE_SUCCEEDED ? "well" : cause);
}

static void on_probe_closed(struct probe_socket *s)
{
	is_closed = true;
}

// The VM accepts the connection whose SYN is `text`, by test_format; `from` is the probe address in it, with its colon.
static void vm_accepts(const char *text, const char *from, struct test_tuple t)
{
	unsigned port;
	unsigned seq;
	ck_assert_int_eq(sscanf(strstr(text, from) + strlen(from), "%u", &port), 1);
	ck_assert_int_eq(sscanf(strstr(text, " seq "), " seq %u", &seq), 1);
	t.dst_port = (uint16_t)port;
	struct test_frame f = test_tcp(&t, TCP_SYN | TCP_ACK, NULL, 0);
	uint32_t ip_bytes = test_is_ip6(&f) ? IP6_BYTES : IP4_BYTES;
	((struct tcp_header *)(test_data(&f) + ETH_BYTES + ip_bytes))->ack = be32_from(seq + 1);
	test_fix_checksums(&f);
	send_frame(vm_fds[0], f);
}

static bool gateway_saw_the_probe_address(void)
{
	uint8_t frame[2048];
	be32 address = test_ip4(PROBE_ADDRESS);
	const uint8_t *address6 = test_ip6(PROBE_ADDRESS6);
	for (ssize_t n; (n = recv(gateway_fd, frame, sizeof frame, 0)) > 0;) {
		for (ssize_t i = ETH_BYTES; i + 4 <= n; i++)
			if (memcmp(frame + i, &address, 4) == 0 || (i + 16 <= n && memcmp(frame + i, address6, 16) == 0))
				return true;
	}
	return false;
}

// A probe of the DIP at port 8080, whose SYN the VM sees as `from` and `to`.
static void probe(const char *dip, const char *from, const char *to, struct test_tuple answer)
{
	uv_loop_t loop;
	struct error err = { 0 };
	struct probe_socket s;
	struct probe_socket_config config = { .loop = &loop,
		                                  .source = test_addr(PROBE_ADDRESS),
		                                  .source6 = test_addr(PROBE_ADDRESS6),
		                                  .device = node.tap,
		                                  .on_result = on_probe_result,
		                                  .on_closed = on_probe_closed };
	struct probe_what what = { .dip = test_addr(dip), .type = PROBE_TCP, .port = 8080 };
	(void)gateway_saw_the_probe_address();
	n_results = 0;
	is_closed = false;
	uv_loop_init(&loop);
	ck_assert_msg(probe_socket_begin(&s, &config, &what, HANG_MS, &err) == 0, "%s", err.text);
	const char *text = receive(vm_fds[0], from, to);
	ck_assert_ptr_nonnull(text);
	vm_accepts(text, from, answer);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_str_eq(probe_cause, "well");
	ck_assert_int_eq(n_results, 1);
	ck_assert(is_closed);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	ck_assert(!gateway_saw_the_probe_address());
}

// The kernel has no route to the DIP but by the gateway.
START_TEST(a_probe_reaches_the_vm_by_the_kernel_and_the_gateway_sees_nothing)
{
	probe(dips[0], PROBE_ADDRESS ":", "10.1.1.11:8080 tcp S", tuple_of(0, 8080, PROBE_ADDRESS));
}
END_TEST

// ---- IPv6 ----

static void attach_ip6(void)
{
	struct change c = test_put_dip(DIP6, "host1", "vm1");
	memcpy(c.dip.mac, &vm_macs[0], sizeof c.dip.mac);
	apply(c);
	use_config();
	ck_assert_uint_eq(data_plane_get_config(dp)->n_dips, 3);
}

static struct test_tuple tuple6_to(const char *to, uint16_t src_port, uint16_t dst_port)
{
	return (struct test_tuple){ .src = DIP6,
		                        .dst = to,
		                        .src_port = src_port,
		                        .dst_port = dst_port,
		                        .src_mac = &vm_macs[0],
		                        .dst_mac = &gateway_mac };
}

// The host has no address of IPv6 beside its link-local one, with which it asks for its gateway; and the VM hears of its own.
START_TEST(packets_of_ipv6_leave_by_the_gateway_of_their_family)
{
	attach_ip6();
	ck_assert_ptr_nonnull(
		receive(vm_fds[0], "02:61:6e:61:6e:74 > 33:33:00:00:00:01 ip6 [fe80::1]:0", " icmp6 type 134"));
	struct test_tuple t = tuple6_to("2001:db8:9::1", 40000, 80);
	struct pollfd p = { .fd = gateway_fd, .events = POLLIN };
	const char *text = NULL;
	for (uint64_t end = now_ms() + HANG_MS; text == NULL && now_ms() < end;) { // until the gateway has answered
		uint8_t frame[2048];
		static char buf[TEXT_BYTES];
		send_frame(vm_fds[0], test_tcp(&t, TCP_SYN, NULL, 0));
		(void)poll(&p, 1, 20);
		for (ssize_t n; text == NULL && (n = recv(gateway_fd, frame, sizeof frame, 0)) > 0;) {
			bool is_other = n < 42 || answer_gateway(frame, (size_t)n) || !is_ip(frame);
			(void)test_format(frame, (uint32_t)n, buf, sizeof buf);
			text = !is_other && strstr(buf, "[" DIP6 "]:40000 > [2001:db8:9::1]:80 tcp S") != NULL ? buf : NULL;
		}
	}
	ck_assert_ptr_nonnull(text);
	ck_assert_ptr_nonnull(strstr(text, " > 02:00:00:00:00:01 ip6 "));
}
END_TEST

START_TEST(a_probe_of_ipv6_reaches_the_vm_likewise)
{
	probe(DIP6, "[" PROBE_ADDRESS6 "]:", "[" DIP6 "]:8080 tcp S", tuple6_to(PROBE_ADDRESS6, 8080, 0));
}
END_TEST

// ---- VLANs ----

static void move(const char *dip, const char *interface)
{
	struct change c = test_put_dip(dip, "host1", interface);
	memcpy(c.dip.mac, &vm_macs[0], sizeof c.dip.mac);
	apply(c);
}

static void open_all(void)
{
	use_config();
	for (int i = 0; i < 4; i++)
		(void)data_plane_tend_ports(dp);
}

START_TEST(a_vms_interface_is_not_the_kernels_before_its_last_vlan_has_gone)
{
	move(dips[0], "vm2.100");
	move(DIP6, "vm2.100");
	move(dips[1], "vm2.200");
	open_all();
	netns_run("tc filter show dev vm2 ingress | grep -q . && ! tc filter show dev vm1 ingress | grep -q .");
	move(dips[1], "vm1");
	open_all();
	netns_run("tc filter show dev vm2 ingress | grep -q .");
	move(dips[0], "vm1");
	move(DIP6, "vm1");
	open_all();
	netns_run("tc filter show dev vm1 ingress | grep -q . && ! tc filter show dev vm2 ingress | grep -q .");
	wait_open(0);
}
END_TEST

// Whoever attached it: no port is opened, and what was there before works again when the DIP moves on.
START_TEST(interfaces_of_the_host_itself_become_no_ports)
{
	static const struct {
		const char *interface;
		const char *trouble;
	} rows[] = { { "up0", "up0 is the host's own uplink" },
		         { "host0", "host0 is the host's own tap" },
		         { "lo", "lo is the host's loopback" } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char buf[CAUSE_BYTES];
		ck_assert_str_eq(data_plane_judge_interface(dp, rows[i].interface, buf), rows[i].trouble);
		move(dips[1], rows[i].interface);
		open_all();
		const uint16_t port = agent_config_lookup_dip(data_plane_get_config(dp), test_ref4(dips[1]));
		ck_assert_int_eq(data_plane_port_state(dp, port), VM_PORT_REFUSED);
		ck_assert_str_eq(data_plane_port_trouble(dp, port), rows[i].trouble);
	}
	move(dips[1], "up0");
	open_all();
	move(dips[1], "vm2");
	open_all();
	netns_run("tc filter show dev up0 ingress | grep -q ."); // it stays the agent's
	wait_open(1);
}
END_TEST

START_TEST(a_tap_or_veth_may_carry_the_host_only_as_a_member_of_a_bridge)
{
	static const char *const guests[] = { "guest0", "guest0.100", "guest1" };
	netns_run("ip link add guest0 type veth peer name guest0p && ip tuntap add guest1 mode tap && "
	          "ip link add guests type bridge && ip link add other0 link guest0p type macvlan");
	for (size_t i = 0; i < sizeof guests / sizeof *guests; i++)
		ck_assert_msg(!data_plane_may_carry_host(dp, guests[i]), "%s", guests[i]);
	ck_assert(!data_plane_may_carry_host(dp, "missing0"));
	ck_assert(!data_plane_may_carry_host(dp, "/run/guest.sock"));
	ck_assert(data_plane_may_carry_host(dp, "other0"));
	netns_run("ip link set guest0 master guests && ip link set guest1 master guests");
	for (size_t i = 0; i < sizeof guests / sizeof *guests; i++)
		ck_assert_msg(data_plane_may_carry_host(dp, guests[i]), "%s", guests[i]);
	netns_run("ip link del guest0 && ip link del guest1 && ip link del guests");
}
END_TEST

START_TEST(an_interface_with_an_address_is_refused_to_new_vms_and_kept_by_those_that_have_it)
{
	char buf[CAUSE_BYTES];
	netns_run("ip link add manage0 type veth peer name far0; ip addr add 192.0.2.7/24 dev manage0; ip link set manage0 "
	          "up; ip link set far0 up");
	ck_assert_str_eq(data_plane_judge_interface(dp, "manage0", buf), "manage0 has an address of the host, 192.0.2.7");
	move(dips[1], "manage0");
	open_all();
	wait_open(1);
	ck_assert_ptr_null(data_plane_judge_interface(dp, "manage0", buf));
	move(dips[1], "vm2");
	open_all();
	ck_assert_ptr_nonnull(data_plane_judge_interface(dp, "manage0", buf));
	netns_run("ip addr flush dev manage0");
	ck_assert_ptr_null(data_plane_judge_interface(dp, "manage0", buf));
}
END_TEST

static int run(void)
{
	const TTest *const tests[] = { a_first_packet_waits_for_its_ports_and_goes_on,
		                           what_is_refused_is_told_to_the_vm_that_sent_it,
		                           more_frames_than_a_dip_may_hold_push_out_the_oldest,
		                           frames_of_a_vm_that_goes_go_with_it,
		                           who_has_waited_for_3_s_is_told,
		                           a_vm_that_was_started_anew_is_connected_again,
		                           a_probe_reaches_the_vm_by_the_kernel_and_the_gateway_sees_nothing,
		                           packets_of_ipv6_leave_by_the_gateway_of_their_family,
		                           a_probe_of_ipv6_reaches_the_vm_likewise,
		                           a_vms_interface_is_not_the_kernels_before_its_last_vlan_has_gone,
		                           interfaces_of_the_host_itself_become_no_ports,
		                           a_tap_or_veth_may_carry_the_host_only_as_a_member_of_a_bridge,
		                           an_interface_with_an_address_is_refused_to_new_vms_and_kept_by_those_that_have_it };
	Suite *suite = suite_create("agent data plane");
	TCase *tc = tcase_create("ways");
	tcase_set_timeout(tc, 60);
	for (size_t i = 0; i < sizeof tests / sizeof *tests; i++)
		tcase_add_test(tc, tests[i]);
	suite_add_tcase(suite, tc);
	SRunner *runner = srunner_create(suite);
	srunner_set_fork_status(runner, CK_NOFORK);
	srunner_run_all(runner, CK_NORMAL);
	int n_failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return n_failed;
}

int main(void)
{
	if (!netns_enter())
		return SKIPPED_EXIT;
#ifdef EAL_MB
	const char *const args[] = { "--no-huge", "--no-shconf", "-m", EAL_MB };
	for (; node.n_eal_args < sizeof args / sizeof *args; node.n_eal_args++)
		(void)text_copy(node.eal_args[node.n_eal_args], sizeof *node.eal_args, args[node.n_eal_args]);
#endif
	make_network();
	int n_failed = run();
	data_plane_stop(dp);
	for (uint32_t i = 0; i < N_WORKERS; i++) {
		snat_destroy(snats[i]);
		free(blocks[i]);
	}
	store_fini(&store);
	return n_failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
