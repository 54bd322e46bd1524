// The filters of a shared uplink, run by the kernel on single frames. They are attached nowhere, and all MAC addresses are 0.
#include <bpf/bpf.h>
#include <linux/pkt_cls.h>
#include <netinet/in.h>
#include <unistd.h>

#include "common/base/hash.h"
#include "common/model/limits.h"
#include "common/packet/arp.h"
#include "common/packet/sample_packet.h"
#include "common/bpf/loader/filter_set.h"
#include "hostagent/bpf/builds.h"
#include "mux/bpf/builds.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/netns.h"

enum { MAX_FLOWS = 4096, PORT = 8080, ISN = 1000000, SMALL_SLOTS = RECORD_SMALL_BLOCKS * RECORD_SLOTS };
enum { FLOOD = 2 * SMALL_SLOTS };

struct frame {
	uint32_t n;
	uint8_t bytes[192];
};

static struct filter_set filter_set;
static bool is_ip6;
static struct ip_addr own, client, vip;

static struct ip_addr address(uint32_t number)
{
	struct ip_addr a = ip_addr_from_v4(be32_from(0x0a000000 + number));
	a.bytes[0] = is_ip6 ? 0xfd : 0;
	return a;
}

static void load_for(bool is_mux, uint32_t max_flows)
{
	struct error err = { 0 };
	own = address(1);
	client = address(2);
	vip = address(256);
	const struct shared_settings settings = { .own = { shared_addr_of(&own), shared_addr_of(&own) } };
	ck_assert_msg(filter_set_init(&filter_set, is_mux ? &mux_filters : &agent_filters, &settings, max_flows, &err) == 0,
	              "%s", err.text);
	ck_assert(filter_set_put(&filter_set, ADDRESS_SET_VIPS, &vip, 128));
}

static void load(bool is_mux)
{
	load_for(is_mux, MAX_FLOWS);
}

static uint32_t l4_off(void)
{
	return ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES);
}

static struct frame packet(uint8_t protocol, struct ip_addr src, uint16_t src_port, struct ip_addr dst,
                           uint16_t dst_port)
{
	const struct sample_packet s = { src.bytes, dst.bytes, src_port, dst_port, protocol, TCP_ACK, is_ip6 };
	struct frame f = { 0 };
	store16(f.bytes + 2 * sizeof(struct mac), be16_from(is_ip6 ? ETHER_IP6 : ETHER_IP4));
	f.n = ETH_BYTES + sample_packet_write(f.bytes + ETH_BYTES, &s);
	return f;
}

static struct frame in_tunnel(struct frame inner)
{
	struct frame f = packet(is_ip6 ? IP_PROTO_IP6 : IP_PROTO_IPIP, client, 0, own, 0);
	memcpy(f.bytes + l4_off(), inner.bytes + ETH_BYTES, inner.n - ETH_BYTES);
	f.n = l4_off() + inner.n - ETH_BYTES;
	return f;
}

// A frame that the filter does not take must reach the next one unchanged.
static bool takes(enum filter_id filter, struct frame f)
{
	uint8_t after[sizeof f.bytes];
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = f.bytes, .data_size_in = f.n, .data_out = after,
	            .data_size_out = sizeof after);
	ck_assert_int_eq(bpf_prog_test_run_opts(filter_set.filters[filter].fd, &run), 0);
	ck_assert(run.retval == TC_ACT_REDIRECT || ((int)run.retval == TC_ACT_UNSPEC && memcmp(after, f.bytes, f.n) == 0));
	return run.retval == TC_ACT_REDIRECT;
}

// A segment of the i-th client's connection. `number` is the machine's sequence number, or the client's acknowledgement.
static bool takes_tcp(enum filter_id filter, uint32_t i, uint8_t flags, uint32_t number)
{
	const struct ip_addr remote = address(1000 + i);
	struct frame f = filter == FILTER_EGRESS ? packet(IP_PROTO_TCP, own, PORT, remote, 999)
	                                         : packet(IP_PROTO_TCP, remote, 999, own, PORT);
	struct tcp_header *tcp = (struct tcp_header *)(f.bytes + l4_off());
	tcp->flags = flags;
	tcp->seq = tcp->ack = be32_from(number);
	return takes(filter, f);
}

static void begin_handshake(uint32_t i)
{
	ck_assert(takes_tcp(FILTER_DELIVER, i, TCP_SYN, 0) && takes_tcp(FILTER_EGRESS, i, TCP_SYN | TCP_ACK, ISN));
}

static void establish(uint32_t i)
{
	begin_handshake(i);
	ck_assert(takes_tcp(FILTER_DELIVER, i, TCP_ACK, ISN + 1));
}

static bool takes_reply(uint32_t i)
{
	return takes_tcp(FILTER_EGRESS, i, TCP_ACK, ISN + 1);
}

static bool takes_address(struct ip_addr dst)
{
	return takes(FILTER_INGRESS, packet(IP_PROTO_TCP, client, 999, dst, 22));
}

START_TEST(a_mux_takes_its_vips_and_ports_but_never_the_machines_address)
{
	load(true);
	ck_assert(filter_set_put(&filter_set, ADDRESS_SET_VIPS, &own, 128));
	ck_assert(takes_address(vip) && !takes_address(own) && !takes_address(address(257)));
	for (uint16_t port = 7400; port < 7407; port++) {
		ck_assert(takes(FILTER_INGRESS, packet(IP_PROTO_UDP, client, port, own, port)) ==
		          (port == 7402 || port == 7403 || port == 7405));
		ck_assert(!takes(FILTER_INGRESS, packet(IP_PROTO_TCP, client, port, own, port)));
		ck_assert(!takes(FILTER_INGRESS, packet(IP_PROTO_UDP, client, port, address(3), port)));
	}
}

static struct endpoint endpoints[] = { { .protocol = IP_PROTO_TCP, .port = 80 },
	                                   { .protocol = IP_PROTO_UDP, .port = 5000, .last_port = 5009 },
	                                   { .protocol = IP_PROTO_ANY } };

static bool takes_port(uint8_t protocol, uint16_t port)
{
	return takes(FILTER_INGRESS, packet(protocol, client, 999, vip, port));
}

static struct frame error_about(struct frame quoted, struct ip_addr src, struct ip_addr dst)
{
	struct frame f = packet(is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP, src, 0, dst, 0);
	f.bytes[l4_off()] = 3;
	memcpy(f.bytes + l4_off() + 8, quoted.bytes + ETH_BYTES, quoted.n - ETH_BYTES);
	f.n = l4_off() + 8 + quoted.n - ETH_BYTES;
	return f;
}

// A router's error about a packet from this port of the VIP.
static bool takes_error_about(uint8_t protocol, uint16_t port)
{
	return takes(FILTER_INGRESS, error_about(packet(protocol, vip, port, client, 999), address(3), vip));
}

static bool takes_fragment(uint16_t id, uint16_t offset, uint16_t port)
{
	struct frame f = packet(IP_PROTO_UDP, client, 999, vip, port);
	if (is_ip6) {
		memmove(f.bytes + l4_off() + 8, f.bytes + l4_off(), 8);
		memcpy(f.bytes + l4_off(), (const uint8_t[]){ IP_PROTO_UDP, 0, 0, (uint8_t)(offset | 1), 0, 0, 0, (uint8_t)id },
		       8);
		f.bytes[ETH_BYTES + 6] = 44;
		f.n += 8;
	} else {
		store16(f.bytes + ETH_BYTES + 4, be16_from(id));
		store16(f.bytes + ETH_BYTES + 6, be16_from(0x2000 | offset / 8));
	}
	return takes(FILTER_INGRESS, f);
}

static const struct takeover taken[3];

START_TEST(a_vip_on_an_address_of_the_machine_takes_only_what_it_serves)
{
	struct vip_config config = { .n_endpoints = 2, .endpoints = endpoints };
	load(true);
	ck_assert(filter_set_put_overlap(&filter_set, &vip, &config, taken));
	for (uint16_t port = 1; port < 6000; port++) {
		ck_assert(takes_port(IP_PROTO_TCP, port) == (port == 80));
		ck_assert(takes_port(IP_PROTO_UDP, port) == (port >= 5000 && port <= 5009));
	}
	ck_assert(!takes_port(is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP, 0) && !takes_port(47, 0));
	ck_assert(takes_error_about(IP_PROTO_TCP, 80) && !takes_error_about(IP_PROTO_TCP, 22));
	ck_assert(takes_fragment(1, 0, 5000) && !takes_fragment(2, 0, 53));
	ck_assert(takes_fragment(1, 8, 53) && !takes_fragment(2, 8, 5000) && !takes_fragment(3, 8, 5000));

	config.n_endpoints = 3;
	config.n_snat_dips = 1;
	config.snat.first_port = 1024;
	ck_assert(filter_set_put_overlap(&filter_set, &vip, &config, taken));
	ck_assert(takes_port(47, 0) && takes_port(IP_PROTO_TCP, 1024) && !takes_port(IP_PROTO_TCP, 1023));
	ck_assert(filter_set_put_overlap(&filter_set, &vip, NULL, NULL) && takes_port(IP_PROTO_TCP, 22));
}

static bool takes_flags(uint8_t flags)
{
	struct frame f = packet(IP_PROTO_TCP, client, 999, vip, 80);
	f.bytes[l4_off() + offsetof(struct tcp_header, flags)] = flags;
	return takes(FILTER_INGRESS, f);
}

START_TEST(a_port_that_is_not_taken_over_stays_with_a_listening_service_except_for_the_vips_connections)
{
	const struct vip_config config = { .n_endpoints = 1, .endpoints = endpoints };
	const struct sockaddr_in6 any = { .sin6_family = AF_INET6, .sin6_port = htons(80) };
	struct takeover takeover = { .state = TAKEOVER_DOWN };
	load(true);
	ck_assert(filter_set_put_overlap(&filter_set, &vip, &config, &takeover) && takes_flags(TCP_SYN));
	const int fd = socket(AF_INET6, SOCK_STREAM, 0);
	ck_assert(bind(fd, (const struct sockaddr *)&any, sizeof any) == 0 && listen(fd, 1) == 0);
	ck_assert(!takes_flags(TCP_SYN) && !takes_flags(TCP_ACK));
	takeover.has_served = true;
	ck_assert(filter_set_put_overlap(&filter_set, &vip, &config, &takeover));
	ck_assert(!takes_flags(TCP_SYN) && takes_flags(TCP_ACK));
	close(fd);
}

START_TEST(a_service_of_the_machine_comes_before_a_whole_vip_but_not_before_an_endpoint)
{
	const struct vip_config config = { .n_endpoints = 2, .endpoints = endpoints, .vm.dip = address(9) };
	load(true);
	ck_assert(filter_set_put_overlap(&filter_set, &vip, &config, taken));
	for (int i = 0; i < 4; i++) {
		const uint16_t port = (const uint16_t[]){ 22, 53, 80, 5000 }[i];
		const uint8_t protocol = i % 2 == 0 ? IP_PROTO_TCP : IP_PROTO_UDP;
		const struct sockaddr_in6 any = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
		const int fd = socket(AF_INET6, i % 2 == 0 ? SOCK_STREAM : SOCK_DGRAM, 0);
		ck_assert(takes_port(protocol, port));
		ck_assert(bind(fd, (const struct sockaddr *)&any, sizeof any) == 0 && (i % 2 != 0 || listen(fd, 1) == 0));
		ck_assert(takes_port(protocol, port) == (i >= 2));
		close(fd);
	}
}

START_TEST(a_frame_to_the_mac_address_of_a_bonds_member_gets_that_of_the_bond)
{
	load(true);
	struct frame f = packet(IP_PROTO_TCP, client, 999, vip, 80);
	struct __sk_buff received = { .ingress_ifindex = 1 };
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = f.bytes, .data_size_in = f.n, .data_out = f.bytes,
	            .data_size_out = sizeof f.bytes, .ctx_in = &received, .ctx_size_in = sizeof received);
	const struct shared_settings settings = { .mac = { 2, 2, 2 } };
	filter_set_fini(&filter_set);
	ck_assert(filter_set_init(&filter_set, &mux_filters, &settings, 0, NULL) == 0 &&
	          filter_set_put(&filter_set, ADDRESS_SET_VIPS, &vip, 128));
	ck_assert_int_eq(bpf_prog_test_run_opts(filter_set.filters[FILTER_INGRESS].fd, &run), 0);
	ck_assert(run.retval == TC_ACT_REDIRECT && memcmp(f.bytes, settings.mac, sizeof settings.mac) == 0);
}

START_TEST(a_vip_becomes_a_prefix_and_back)
{
	load(true);
	ck_assert(filter_set_put(&filter_set, ADDRESS_SET_VIPS, &vip, 120) && takes_address(address(511)) &&
	          !takes_address(address(512)));
	ck_assert(filter_set_put(&filter_set, ADDRESS_SET_VIPS, &vip, 128) && takes_address(vip) &&
	          !takes_address(address(511)));
	ck_assert(filter_set_put(&filter_set, ADDRESS_SET_VIPS, &vip, 0) && !takes_address(vip));
}

static uint32_t wants_odd(const struct ip_addr *addr, const void *user)
{
	return addr->bytes[15] % 2 * 128u;
}

START_TEST(all_vips_of_a_cluster_fit_and_are_pruned)
{
	load(true);
	for (uint32_t i = 0; i < LIMIT_VIPS; i++) {
		vip = address(256 + i);
		ck_assert(filter_set_put(&filter_set, ADDRESS_SET_VIPS, &vip, 128));
	}
	ck_assert(filter_set_prune(&filter_set, ADDRESS_SET_VIPS, wants_odd, NULL));
	for (uint32_t i = 0; i < LIMIT_VIPS; i++)
		ck_assert(takes_address(address(256 + i)) == (i % 2 == 1));
}

START_TEST(an_agent_leaves_the_machine_its_own_tunnels)
{
	load(false);
	const struct frame foreign = in_tunnel(packet(IP_PROTO_TCP, client, 999, address(3), 80));
	ck_assert(takes(FILTER_INGRESS, in_tunnel(packet(IP_PROTO_TCP, client, 999, vip, 80))));
	ck_assert(takes(FILTER_INGRESS, in_tunnel(packet(IP_PROTO_UDP, client, 7403, own, 7403))));
	ck_assert(!takes(FILTER_INGRESS, foreign) && !takes_address(vip));
	ck_assert(filter_set_put(&filter_set, ADDRESS_SET_ADDRESSES, &client, 128)); // as of a DIP that moves here
	ck_assert(takes(FILTER_INGRESS, foreign));
}

static bool has_grown(void)
{
	ck_assert_int_eq(reply_tables_grow(&filter_set.replies, reply_tables_read_clock(&filter_set.replies), NULL), 0);
	return filter_set.replies.has_grown;
}

START_TEST(a_flood_evicts_no_connection_of_a_full_table)
{
	load(false);
	for (uint32_t i = 0; i < SMALL_SLOTS / 2; i++)
		establish(i);
	for (uint32_t i = SMALL_SLOTS / 2; i < FLOOD; i++) {
		begin_handshake(i);
		ck_assert(takes_tcp(FILTER_DELIVER, i, TCP_ACK, ISN - 1)); // a wrong guess
	}
	for (uint32_t i = 0; i < SMALL_SLOTS / 2; i++)
		ck_assert(takes_reply(i));
}

enum { LARGE_FLOWS = 5 * SMALL_SLOTS / 4, LARGE_DATAGRAMS = 64 }; // so few are calm

static bool takes_udp(enum filter_id filter, uint32_t i)
{
	return takes(filter, filter == FILTER_EGRESS ? packet(IP_PROTO_UDP, own, PORT, address(1000 + i), 999)
	                                             : packet(IP_PROTO_UDP, address(1000 + i), 999, own, PORT));
}

// A flood follows, so that no connection is found only because nothing has needed its slot.
static void expect_full_tables(void)
{
	for (uint32_t i = 0; i < FLOOD; i++)
		ck_assert(takes_tcp(FILTER_DELIVER, LARGE_FLOWS + i, TCP_SYN, 0));
	for (uint32_t i = 0; i < LARGE_FLOWS; i++)
		ck_assert(takes_reply(i) && takes_udp(FILTER_EGRESS, i) == (i < LARGE_DATAGRAMS));
}

START_TEST(tables_grow_only_when_they_begin_to_fill_and_then_hold_their_limits)
{
	load_for(false, LARGE_FLOWS);
	for (uint32_t i = 0; i < LARGE_FLOWS; i++) {
		if (i == SMALL_SLOTS / 32 || i == SMALL_SLOTS / 3)
			ck_assert(has_grown() == (i == SMALL_SLOTS / 3));
		establish(i);
		ck_assert(i >= LARGE_DATAGRAMS || takes_udp(FILTER_DELIVER, i));
	}
	expect_full_tables();
	for (uint32_t i = 0; i < LARGE_DATAGRAMS; i += LARGE_DATAGRAMS - 1)
		ck_assert(!takes_tcp(FILTER_EGRESS, i, TCP_SYN, 0) && !takes_reply(i));
}

START_TEST(a_first_burst_of_datagrams_loses_no_flow_before_the_tables_grow)
{
	enum { N = SMALL_SLOTS / 8 };
	load_for(false, 4 * N);
	for (uint32_t i = 0; i < N; i++)
		if (!takes_udp(FILTER_DELIVER, i))
			ck_abort_msg("flow %u is not delivered", i);
	for (uint32_t i = 0; i < N; i++)
		if (!takes_udp(FILTER_EGRESS, i))
			ck_abort_msg("the reply of flow %u leaves with the machine's address", i);
}

START_TEST(a_restart_restores_more_connections_than_the_small_tables_hold)
{
	load_for(false, LARGE_FLOWS);
	for (uint32_t i = 0; i < LARGE_FLOWS; i++) {
		const struct ip_addr remote = address(1000 + i);
		struct shared_tuple t = { shared_addr_of(&own), shared_addr_of(&remote), be16_from(PORT), be16_from(999),
			                      IP_PROTO_TCP };
		reply_tables_restore(&filter_set.replies, &t, true);
		t.protocol = IP_PROTO_UDP;
		if (i < LARGE_DATAGRAMS)
			reply_tables_restore(&filter_set.replies, &t, true);
	}
	expect_full_tables();
}

START_TEST(a_table_that_the_kernel_refuses_is_an_error_and_costs_no_connection)
{
	struct error err = { 0 };
	load_for(false, UINT32_MAX / 2);
	for (uint32_t i = 0; i < SMALL_SLOTS / 2; i++)
		establish(i);
	ck_assert_int_eq(reply_tables_grow(&filter_set.replies, reply_tables_read_clock(&filter_set.replies), &err),
	                 ERR_IO);
	for (uint32_t i = 0; i < SMALL_SLOTS / 2; i++)
		ck_assert(takes_reply(i));
}

// Each of the three ways to end would fill the table alone. Not every set overflows then, so many connections are idle.
START_TEST(connections_that_have_ended_evict_no_idle_one)
{
	enum { N_IDLE = 512 };
	load(false);
	for (uint32_t i = 0; i < N_IDLE; i++)
		establish(i);
	for (uint32_t i = N_IDLE; i < N_IDLE + 3 * SMALL_SLOTS; i++) {
		establish(i);
		if (i % 3 == 0)
			ck_assert(takes_tcp(FILTER_EGRESS, i, TCP_FIN | TCP_ACK, ISN + 1) &&
			          takes_tcp(FILTER_DELIVER, i, TCP_FIN | TCP_ACK, ISN + 2) && takes_reply(i));
		else
			ck_assert(takes_tcp(i % 3 == 1 ? FILTER_DELIVER : FILTER_EGRESS, i, TCP_RST, 0));
	}
	for (uint32_t i = 0; i < N_IDLE; i++)
		ck_assert(takes_reply(i));
}

START_TEST(a_stray_segment_takes_no_connection_from_the_other_side)
{
	load(false);
	establish(0);
	ck_assert(!takes_tcp(FILTER_INGRESS, 0, TCP_ACK, 0) && takes_reply(0));
	ck_assert(takes_tcp(FILTER_DELIVER, 1, TCP_ACK, 0) && takes_reply(1));
	ck_assert(!takes_tcp(FILTER_INGRESS, 1, TCP_ACK, 0) && !takes_reply(1));
}

START_TEST(random_bytes_to_and_from_the_machine_pass_unchanged)
{
	static const uint8_t protocols[] = { 0, 1, 4, 6, 17, 41, 44, 58, 60 };
	uint64_t random = test_seed();
	load(false);
	ck_assert(filter_set_put(&filter_set, ADDRESS_SET_VIPS, &vip, 0));
	for (uint32_t step = 0; step < 20000; step++) {
		struct frame f = packet(protocols[step % sizeof protocols], own, 0, own, 0);
		for (uint32_t i = l4_off(); i < sizeof f.bytes; i++) {
			random = hash_mix64(random + i);
			f.bytes[i] = (random & 0x100) != 0 ? (uint8_t)random : protocols[random % sizeof protocols];
		}
		f.n = l4_off() + (uint32_t)(random % (sizeof f.bytes - l4_off()));
		ck_assert(!takes(FILTER_INGRESS, f) && !takes(FILTER_EGRESS, f));
	}
}

// The sender with which the kernel's ARP frame leaves; 0: it is dropped.
static be32 sender_on_wire(bool is_reply, be32 sender, be32 target)
{
	uint8_t frame[ARP_FRAME_BYTES];
	const struct mac mac = { 0 };
	arp_write_request(frame, &mac, is_reply ? target : sender, is_reply ? sender : target, NULL);
	if (is_reply)
		arp_write_reply(frame, &mac);
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = frame, .data_size_in = sizeof frame, .data_out = frame,
	            .data_size_out = sizeof frame);
	ck_assert_int_eq(bpf_prog_test_run_opts(filter_set.filters[FILTER_EGRESS].fd, &run), 0);
	return run.retval == TC_ACT_SHOT ? 0 : load32(frame + ETH_BYTES + 14);
}

START_TEST(the_kernel_claims_no_hidden_vip_and_asks_in_its_own_name)
{
	load(false);
	const be32 v = ip_addr_to_v4(&vip);
	const be32 o = ip_addr_to_v4(&own);
	const be32 c = ip_addr_to_v4(&client);
	ck_assert(sender_on_wire(true, v, c) == v && sender_on_wire(false, v, v) == v && sender_on_wire(false, v, c) == o);
	ck_assert(filter_set_put(&filter_set, ADDRESS_SET_HIDDEN, &vip, 128) &&
	          filter_set_put(&filter_set, ADDRESS_SET_HIDDEN, &own, 128));
	ck_assert(sender_on_wire(true, v, c) == 0 && sender_on_wire(false, v, v) == 0 && sender_on_wire(false, v, c) == o);
	ck_assert(sender_on_wire(true, o, c) == o && sender_on_wire(false, c, v) == c);
}

// ---- Beside a network plugin ----

// Runs a filter on a frame with this metadata, and keeps its changes.
static int run_with(enum filter_id filter, struct frame *f, struct __sk_buff *meta)
{
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = f->bytes, .data_size_in = f->n, .data_out = f->bytes,
	            .data_size_out = sizeof f->bytes, .ctx_in = meta, .ctx_size_in = sizeof *meta);
	ck_assert_int_eq(bpf_prog_test_run_opts(filter_set.filters[filter].fd, &run), 0);
	return (int)run.retval;
}

static struct frame with_numbers(struct frame f, uint8_t flags, uint32_t number)
{
	struct tcp_header *tcp = (struct tcp_header *)(f.bytes + l4_off());
	tcp->flags = flags;
	tcp->seq = tcp->ack = be32_from(number);
	return f;
}

static void deliver_syn(struct ip_addr to, uint32_t seq)
{
	ck_assert(takes(FILTER_DELIVER, with_numbers(packet(IP_PROTO_TCP, client, 999, to, 80), TCP_SYN, seq)));
}

static struct frame from_pod(uint32_t pod, uint8_t flags, uint32_t ack)
{
	return with_numbers(packet(IP_PROTO_TCP, address(pod), PORT, client, 999), flags, ack);
}

// Does the agent get this forwarded frame, with that source and port 80?
static bool is_answer_of(struct ip_addr source, struct frame f)
{
	const uint32_t n = is_ip6 ? 16 : 4;
	return run_with(FILTER_EGRESS, &f, &(struct __sk_buff){ .ingress_ifindex = 1 }) == TC_ACT_REDIRECT &&
	       memcmp(f.bytes + l4_off() - n - n, source.bytes + 16 - n, n) == 0 &&
	       load16(f.bytes + l4_off()) == be16_from(80);
}

START_TEST(a_pods_reply_belongs_to_the_delivery_that_it_acknowledges)
{
	load(false);
	deliver_syn(vip, ISN);
	ck_assert(!is_answer_of(vip, from_pod(50, TCP_SYN | TCP_ACK, ISN + 1))); // no other software follows yet
	ck_assert_int_eq(reply_tables_expect_aliases(&filter_set.replies, NULL), 0);
	deliver_syn(vip, ISN);
	ck_assert(!takes(FILTER_EGRESS, from_pod(52, TCP_SYN | TCP_ACK, ISN)));
	ck_assert(!takes(FILTER_EGRESS, from_pod(52, TCP_ACK, 9 * ISN)));
	ck_assert(is_answer_of(vip, from_pod(50, TCP_SYN | TCP_ACK, ISN + 1)));
	deliver_syn(own, 5 * ISN); // the same port of the client, for a node port
	ck_assert(is_answer_of(own, from_pod(51, TCP_SYN | TCP_ACK, 5 * ISN + 1)));
	ck_assert(is_answer_of(vip, from_pod(50, TCP_ACK, ISN + 1)));
	ck_assert(is_answer_of(own, from_pod(51, TCP_ACK, 5 * ISN + 1)));
	ck_assert(!takes(FILTER_EGRESS, from_pod(51, TCP_SYN | TCP_ACK, 7))); // a later connection comes directly
	ck_assert(!is_answer_of(own, from_pod(51, TCP_ACK, 7)));
}

START_TEST(a_datagram_of_the_machine_itself_is_not_taken_for_a_pods_reply)
{
	load(false);
	ck_assert_int_eq(reply_tables_expect_aliases(&filter_set.replies, NULL), 0);
	ck_assert(takes(FILTER_DELIVER, packet(IP_PROTO_UDP, client, 999, own, 80)));
	ck_assert(!is_answer_of(own, packet(IP_PROTO_UDP, own, PORT, client, 999)));
	ck_assert(!takes(FILTER_EGRESS, packet(IP_PROTO_UDP, address(3), PORT, client, 999)));
	ck_assert(is_answer_of(own, packet(IP_PROTO_UDP, address(50), PORT, client, 999)));
	ck_assert(!is_answer_of(own, packet(IP_PROTO_UDP, address(51), PORT, client, 999)));
}

START_TEST(a_pod_may_send_first_after_a_restart)
{
	load(false);
	const struct shared_tuple t = { shared_addr_of(&own), shared_addr_of(&client), be16_from(80), be16_from(999),
		                            IPPROTO_TCP };
	ck_assert_int_eq(reply_tables_expect_aliases(&filter_set.replies, NULL), 0);
	reply_tables_restore(&filter_set.replies, &t, true);
	ck_assert(is_answer_of(own, from_pod(50, TCP_ACK, 9 * ISN)));
}

// ---- One port of a client, directly and through a VIP ----

static uint16_t port_at(const struct frame *f, uint32_t off)
{
	return be16_to(load16(f->bytes + off));
}

// Returns the port with which the machine gets a client's packet.
static uint16_t receive(bool is_direct, uint8_t protocol, uint16_t port, uint8_t flags)
{
	struct frame f = packet(protocol, client, port, own, PORT);
	if (protocol == IP_PROTO_TCP)
		f = with_numbers(f, flags, ISN + 1);
	ck_assert_int_eq(run_with(is_direct ? FILTER_INGRESS : FILTER_DELIVER, &f, &(struct __sk_buff){ 0 }),
	                 is_direct ? TC_ACT_UNSPEC : TC_ACT_REDIRECT);
	return port_at(&f, l4_off());
}

// Checks that the machine's packet to the port `seen` takes this way, to the client's own port.
static void expect_reply(bool is_direct, uint8_t protocol, uint16_t seen, uint16_t port, uint8_t flags)
{
	struct frame f = packet(protocol, own, PORT, client, seen);
	if (protocol == IP_PROTO_TCP)
		f = with_numbers(f, flags, ISN);
	ck_assert_int_eq(run_with(FILTER_EGRESS, &f, &(struct __sk_buff){ 0 }),
	                 is_direct ? TC_ACT_UNSPEC : TC_ACT_REDIRECT);
	ck_assert_uint_eq(port_at(&f, l4_off() + 2), port);
}

// Begins a flow, and returns the client's port as the machine sees it.
static uint16_t open_from(bool is_direct, uint8_t protocol, uint16_t port)
{
	const uint16_t seen = receive(is_direct, protocol, port, TCP_SYN);
	ck_assert_uint_eq(receive(is_direct, protocol, port, TCP_SYN), seen);
	expect_reply(is_direct, protocol, seen, port, TCP_SYN | TCP_ACK);
	ck_assert_uint_eq(receive(is_direct, protocol, port, TCP_ACK), seen);
	return seen;
}

// Passes the records that the flow table does not explain to `next`, which may be NULL.
static void fetch_records(struct filter_set *next)
{
	for (uint64_t i = 0;; i++) {
		struct cache_request q = { .ether_type = htons(CACHE_REQUEST_TYPE), .format = CACHE_RECORD_FORMAT, .index = i };
		q.report.traits = next != NULL && next->replies.has_no_flows ? CACHE_ESTABLISHED : 0;
		LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = &q, .data_size_in = sizeof q, .data_out = &q,
		            .data_size_out = sizeof q);
		ck_assert_int_eq(bpf_prog_test_run_opts(filter_set.filters[FILTER_SEND].fd, &run), 0);
		if (q.format == 0 || next == NULL)
			return;
		reply_tables_restore_record(&next->replies, &q.report);
	}
}

static struct shared_tuple tuple_from(uint8_t protocol, uint16_t port)
{
	return (struct shared_tuple){ shared_addr_of(&own), shared_addr_of(&client), be16_from(PORT), be16_from(port),
		                          protocol };
}

// Replaces the filters as the next agent does, whose flow table has these flows.
static void restart(const struct shared_tuple *flows, uint32_t n)
{
	struct filter_set earlier = filter_set;
	load(false);
	struct filter_set next = filter_set;
	for (uint32_t i = 0; i < n; i++)
		reply_tables_restore(&next.replies, &flows[i], true);
	filter_set = earlier;
	fetch_records(&next);
	filter_set_fini(&filter_set);
	filter_set = next;
}

// Half of the ports are substitutes of the others, so that remapped flows are in the way, too.
START_TEST(direct_and_delivered_flows_from_one_port_keep_their_own_replies)
{
	enum { N = 16 };
	struct {
		uint16_t port;
		uint16_t seen; // 0: the flow is not open
		uint8_t protocol;
		bool is_direct;
	} flows[N];
	uint64_t random = test_seed();
	load(false);
	for (uint32_t i = 0; i < N; i++) {
		const be16 port = record_remap_port(be16_from(i / 8 == 0 ? 700 : 50000), i / 4 % 2);
		flows[i] = (typeof(*flows)){ be16_to(port), 0, i / 2 % 2 == 0 ? IP_PROTO_TCP : IP_PROTO_UDP, i % 2 };
	}
	for (uint32_t step = 0; step < 1000; step++) {
		random = hash_mix64(random + step);
		typeof(*flows) *f = &flows[random % N];
		struct shared_tuple delivered[N];
		uint32_t n_delivered = 0;
		bool is_taken = false;
		for (uint32_t k = 0; k < N; k++) {
			is_taken |= flows[k].protocol == f->protocol && flows[k].seen == f->port;
			if (flows[k].seen != 0 && !flows[k].is_direct)
				delivered[n_delivered++] = tuple_from(flows[k].protocol, flows[k].port);
		}
		(void)receive(false, IP_PROTO_TCP, 1, TCP_SYN); // direct flows count once the agent serves the port
		if (step % 400 == 399) {
			restart(delivered, n_delivered);
		} else if (f->seen == 0) {
			f->seen = open_from(f->is_direct, f->protocol, f->port);
			ck_assert((f->seen != f->port) == is_taken && (f->seen < 1024) == (f->port < 1024));
		} else if (f->protocol == IP_PROTO_TCP) {
			expect_reply(f->is_direct, f->protocol, f->seen, f->port, TCP_RST);
			f->seen = 0;
		}
		for (f = flows; f < flows + N; f++) {
			if (f->seen == 0)
				continue;
			expect_reply(f->is_direct, f->protocol, f->seen, f->port, TCP_ACK);
			ck_assert_uint_eq(receive(f->is_direct, f->protocol, f->port, TCP_ACK), f->seen);
		}
	}
}

// Returns the one's complement sum of a frame's bytes behind its IP header.
static uint32_t sum_l4(const struct frame *f)
{
	uint32_t sum = 0;
	for (uint32_t off = l4_off(); off < f->n; off += 2)
		sum += port_at(f, off);
	return sum % UINT16_MAX;
}

START_TEST(errors_about_a_remapped_flow_have_the_port_that_their_receiver_knows)
{
	const uint32_t quoted_ports = 2 * l4_off() - ETH_BYTES + 8;
	load(false);
	for (uint16_t is_direct = 0, port = 2000; is_direct < 2; is_direct++, port++) {
		(void)open_from(false, IP_PROTO_UDP, 1);
		(void)open_from(!is_direct, IP_PROTO_UDP, port);
		const uint16_t seen = open_from(is_direct, IP_PROTO_UDP, port);
		struct frame f = error_about(packet(IP_PROTO_UDP, own, PORT, client, port), address(3), own);
		uint32_t sum = sum_l4(&f);
		(void)run_with(is_direct ? FILTER_INGRESS : FILTER_DELIVER, &f, &(struct __sk_buff){ 0 });
		ck_assert(seen != port && port_at(&f, quoted_ports + 2) == seen && sum_l4(&f) == sum);
		f = error_about(packet(IP_PROTO_UDP, client, seen, own, PORT), own, client);
		sum = sum_l4(&f);
		ck_assert((run_with(FILTER_EGRESS, &f, &(struct __sk_buff){ 0 }) == TC_ACT_UNSPEC) == is_direct);
		ck_assert(port_at(&f, quoted_ports) == port && sum_l4(&f) == sum);
	}
}

START_TEST(a_new_remap_waits_while_the_next_agent_takes_over)
{
	load(false);
	(void)open_from(false, IP_PROTO_TCP, 2000);
	struct frame syn = with_numbers(packet(IP_PROTO_TCP, client, 2000, own, PORT), TCP_SYN, 0);
	fetch_records(NULL);
	ck_assert_int_eq(run_with(FILTER_INGRESS, &syn, &(struct __sk_buff){ 0 }), TC_ACT_SHOT);
	ck_assert_uint_eq(open_from(true, IP_PROTO_TCP, 2001), 2001);
}

START_TEST(a_connection_that_the_worker_has_forgotten_keeps_its_record_across_a_restart)
{
	load(false);
	const struct shared_tuple t = tuple_from(IP_PROTO_TCP, 2000);
	(void)open_from(false, IP_PROTO_TCP, 2000);
	record_table_end_permit(&filter_set.replies.records, &t, true);
	restart(NULL, 0);
	restart(NULL, 0);
	expect_reply(false, IP_PROTO_TCP, 2000, 2000, TCP_ACK);
}

START_TEST(the_records_outlast_a_lost_flow_table)
{
	load(false);
	(void)open_from(false, IP_PROTO_TCP, 2000);
	struct filter_set earlier = filter_set;
	load(false);
	struct filter_set next = filter_set;
	next.replies.has_no_flows = true;
	filter_set = earlier;
	fetch_records(&next);
	filter_set_fini(&filter_set);
	filter_set = next;
	expect_reply(false, IP_PROTO_TCP, 2000, 2000, TCP_ACK);
}
END_TEST

START_TEST(a_pods_reply_to_a_remapped_direct_connection_leaves_from_the_machine)
{
	load(false);
	ck_assert_int_eq(reply_tables_expect_aliases(&filter_set.replies, NULL), 0);
	(void)open_from(false, IP_PROTO_TCP, 2000);
	const uint16_t seen = receive(true, IP_PROTO_TCP, 2000, TCP_SYN);
	struct frame f = with_numbers(packet(IP_PROTO_TCP, address(50), 80, client, seen), TCP_SYN | TCP_ACK, ISN + 2);
	ck_assert_int_eq(run_with(FILTER_EGRESS, &f, &(struct __sk_buff){ .ingress_ifindex = 1 }), TC_ACT_UNSPEC);
	const uint32_t n = is_ip6 ? 16 : 4;
	ck_assert_mem_eq(f.bytes + l4_off() - n - n, own.bytes + 16 - n, n);
	ck_assert(port_at(&f, l4_off()) == PORT && port_at(&f, l4_off() + 2) == 2000);
}

START_TEST(the_filters_load_without_a_cache_that_the_kernel_refuses)
{
	const struct shared_settings settings = { .n_cache_sets = UINT32_MAX };
	client = address(2);
	vip = address(256);
	ck_assert_int_eq(filter_set_init(&filter_set, &mux_filters, &settings, 0, NULL), 0);
	ck_assert(filter_set.cache_refusal != 0 && filter_set.cache.n_sets == 0);
	ck_assert(filter_set_put(&filter_set, ADDRESS_SET_VIPS, &vip, 128) && takes_address(vip));
	filter_set_fini(&filter_set);
}

int main(void)
{
	const TTest *const tests[] = {
		a_mux_takes_its_vips_and_ports_but_never_the_machines_address,
		a_vip_on_an_address_of_the_machine_takes_only_what_it_serves,
		a_port_that_is_not_taken_over_stays_with_a_listening_service_except_for_the_vips_connections,
		a_service_of_the_machine_comes_before_a_whole_vip_but_not_before_an_endpoint,
		a_frame_to_the_mac_address_of_a_bonds_member_gets_that_of_the_bond,
		a_vip_becomes_a_prefix_and_back,
		an_agent_leaves_the_machine_its_own_tunnels,
		a_stray_segment_takes_no_connection_from_the_other_side,
		direct_and_delivered_flows_from_one_port_keep_their_own_replies,
		errors_about_a_remapped_flow_have_the_port_that_their_receiver_knows,
		a_new_remap_waits_while_the_next_agent_takes_over,
		a_connection_that_the_worker_has_forgotten_keeps_its_record_across_a_restart,
		the_records_outlast_a_lost_flow_table,
		a_pods_reply_to_a_remapped_direct_connection_leaves_from_the_machine,
		random_bytes_to_and_from_the_machine_pass_unchanged,
		a_pods_reply_belongs_to_the_delivery_that_it_acknowledges,
		a_datagram_of_the_machine_itself_is_not_taken_for_a_pods_reply,
		a_pod_may_send_first_after_a_restart,
	};
	const TTest *const of_limits[] = {
		all_vips_of_a_cluster_fit_and_are_pruned,
		a_flood_evicts_no_connection_of_a_full_table,
		connections_that_have_ended_evict_no_idle_one,
		tables_grow_only_when_they_begin_to_fill_and_then_hold_their_limits,
		a_first_burst_of_datagrams_loses_no_flow_before_the_tables_grow,
		a_restart_restores_more_connections_than_the_small_tables_hold,
		a_table_that_the_kernel_refuses_is_an_error_and_costs_no_connection,
		the_filters_load_without_a_cache_that_the_kernel_refuses,
	};
	if (!netns_enter())
		return SKIPPED_EXIT;
	int status = suite_run("shared-filters, limits", of_limits, sizeof of_limits / sizeof *of_limits);
	status |= suite_run("shared-filters, IPv4", tests, sizeof tests / sizeof *tests);
	status |= suite_run("shared-filters, ARP", &the_kernel_claims_no_hidden_vip_and_asks_in_its_own_name, 1);
	is_ip6 = true;
	return suite_run("shared-filters, IPv6", tests, sizeof tests / sizeof *tests) | status;
}
