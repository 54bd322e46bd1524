// When a mux's filters forward a packet without a tunnel, and when they let another mux's packet pass.
#include "tests/support/suite.h"

#include "tests/unit/common/bpf/peers.h"
#include "tests/unit/mux/bpf/mux_rig.h"

enum { MS = 1 << 20 }; // as the filters count
enum { NEEDS_TUNNEL = 0xa720 }; // as in common/bpf/lib/hooks.h
enum path { TUNNEL, BY_MAC, WORKER };

static const struct site {
	const char *client;
	const char *vip;
	const char *server;
	const char *own;
} sites[] = { { "198.51.100.7", "203.0.113.10", "10.1.1.1", MUX_ADDRESS },
	          { "2001:db8:c::7", "2001:db8::10", "2001:db8:1::1", MUX_ADDRESS6 } };

static const struct mac server_mac = { { 2, 0, 0, 0, 0, 0x51 } }, router_mac = { { 2, 0, 0, 0, 0, 1 } };
static const struct site *site;
static struct rig rig;
static struct fixture *mux;
static struct mux_cache *cache;
static const struct mac *next_hop; // to which the kernel routes a tunnel
static struct test_frame out;
static struct test_frame probe; // the last one; its length is 0 if the last packet caused none

static uint32_t ip_bytes(void)
{
	return site == sites ? IP4_BYTES : IP6_BYTES;
}

static struct test_frame segment(uint8_t flags)
{
	const struct test_tuple t = { .src = site->client, .dst = site->vip, .src_port = 40000, .dst_port = 80 };
	return peers_sent_by(test_tcp(&t, flags, nullptr, 20), &router_mac);
}

static struct test_frame datagram(void)
{
	const struct test_tuple t = { .src = site->client, .dst = site->vip, .src_port = 40000, .dst_port = 80 };
	return peers_sent_by(test_udp(&t, nullptr, 20), &router_mac);
}

// Returns the echo of a probe, or its confirmation.
static struct test_frame notice(const char *from, const struct mac *sender, uint8_t inner_ttl)
{
	const struct test_frame inner = peers_with_ttl(segment(TCP_ACK), inner_ttl);
	const struct test_frame f = test_ipip(&(struct test_tuple){ .src = from, .dst = site->own }, &inner);
	return peers_sent_by(peers_with_ttl(f, MAC_PROBE_TTL), sender);
}

static void keep_probe(void *user, const struct native_frame *frame, struct native_target target)
{
	probe = (struct test_frame){ .offset = TEST_HEADROOM, .len = frame->skb.len };
	memcpy(test_data(&probe), frame->data, probe.len);
	ck_assert(target.ifindex == RIG_UPLINK && !target.is_ingress);
}

static int run_program(int fd, struct test_frame f, struct native_frame *frame)
{
	out = f;
	probe.len = 0;
	frame->skb.len = out.len;
	frame->skb.ifindex = frame->skb.ingress_ifindex = RIG_UPLINK;
	frame->data = test_data(&out);
	frame->capacity = TEST_FRAME_BYTES;
	frame->on_clone = keep_probe;
	const int verdict = native_run_fd(rig.filters, fd, frame);
	out.len = frame->skb.len;
	return verdict;
}

static int receive(struct test_frame f)
{
	rig.last = (struct native_frame){};
	return run_program(rig.filter_set.filters[FILTER_INGRESS].fd, f, &rig.last);
}

static enum path path_with(struct test_frame f, struct __sk_buff context)
{
	struct native_frame frame = { .skb = context };
	ck_assert_int_eq(run_program(rig.filter_set.filters[FILTER_INGRESS].fd, f, &frame), TC_ACT_REDIRECT);
	if (frame.target.ifindex == RIG_PORT_PEER) {
		rig_hand_back(&rig, &out);
		return WORKER;
	}
	if (frame.target.is_routed) {
		memcpy(frame.data, next_hop, MAC_BYTES);
		ck_assert_int_eq(native_run(rig.filters, FILTER_EGRESS, &frame), TC_ACT_UNSPEC);
	}
	if (out.len != f.len)
		return TUNNEL;
	rig_assert_untouched(&out, &f);
	ck_assert_mem_eq(test_data(&out), &server_mac, MAC_BYTES);
	return BY_MAC;
}

static enum path path_of(struct test_frame f)
{
	return path_with(f, (struct __sk_buff){});
}

static void pass_time(uint32_t ms)
{
	rig_advance(&rig, (uint64_t)ms * MS / 1000);
	mux_cache_update(cache);
}

static void begin(void)
{
	rig_load(&rig, NATIVE_MUX, MUX_ADDRESS, MUX_ADDRESS6);
	mux = mux_rig_create(&rig);
	mux_rig_add_vip(mux, site->vip, site->server);
	cache = mux_rig_start(&rig, mux);
	rig_warm(&rig, segment(TCP_ACK));
	rig_warm(&rig, datagram());
	peers_set_one(&rig.filter_set.macs, peers_node("server", sites[0].server, sites[1].server, server_mac));
	next_hop = &server_mac;
}

static void end(void)
{
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
}

// Returns true if one of a few packets causes a probe. They all need their tunnel.
static bool is_probed(void)
{
	for (int i = 0; i < 5; i++) {
		ck_assert_int_eq(path_of(segment(TCP_ACK)), TUNNEL);
		if (probe.len != 0)
			return true;
	}
	return false;
}

static int answer(void)
{
	return receive(notice(site->server, &server_mac, MAC_PROBE_TTL));
}

static void open_path(void)
{
	ck_assert(is_probed());
	ck_assert_int_eq(answer(), TC_ACT_REDIRECT);
}

static struct vip_arrivals count_paths(void)
{
	struct vip_arrivals a = { .vip = test_addr(site->vip) };
	mac_peers_count_paths(&rig.filter_set.macs, rig.machine.now_ns + rig.filter_set.macs.clock_offset_ns, &a);
	return a;
}

START_TEST(a_path_opens_with_the_echo_of_a_probe_which_the_mux_confirms)
{
	begin();
	ck_assert_int_eq(answer(), TC_ACT_SHOT); // nobody has asked for it
	ck_assert(is_probed());
	struct test_frame wanted = peers_with_ttl(segment(TCP_ACK), MAC_PROBE_TTL);
	rig_assert_equal(&wanted, &probe, &wanted);
	ck_assert_mem_eq(test_data(&probe), &server_mac, MAC_BYTES);
	wanted = segment(TCP_ACK);
	ck_assert_mem_eq(test_data(&out) + ETH_BYTES + ip_bytes(), test_data(&wanted) + ETH_BYTES, wanted.len - ETH_BYTES);
	(void)receive(notice(site->server, &router_mac, MAC_PROBE_TTL));
	ck_assert_int_eq(path_of(segment(TCP_ACK)), TUNNEL);

	ck_assert_int_eq(answer(), TC_ACT_REDIRECT);
	struct capture_headers h;
	const struct ip_addr server = test_addr(site->server);
	capture_read_headers(test_data(&out), out.len, &h);
	ck_assert_mem_eq(h.ends[0].dst, &server, sizeof server);
	ck_assert_mem_eq(test_data(&out), &server_mac, MAC_BYTES);
	ck_assert_int_eq(path_of(segment(TCP_ACK)), BY_MAC);
	ck_assert_uint_eq(count_paths().n_mac_servers, 1);
	end();
}

START_TEST(the_counters_have_only_the_outer_headers_that_were_sent)
{
	begin();
	open_path();
	pass_time(500);
	const struct mux_counters *c = &mux->worker.counters;
	const struct mux_counters before = *c;
	ck_assert(path_of(segment(TCP_ACK)) == BY_MAC && path_of(segment(TCP_SYN)) == TUNNEL);
	pass_time(400);
	ck_assert_uint_eq(c->mac_forwarded_packets - before.mac_forwarded_packets, 1);
	ck_assert_uint_eq(c->forwarded_packets - before.forwarded_packets, 2);
	ck_assert_uint_eq(c->forwarded_bytes - before.forwarded_bytes, 2 * segment(TCP_ACK).len + ip_bytes());
	end();
}

START_TEST(a_packet_that_could_open_a_flow_or_pass_for_a_probe_keeps_its_tunnel)
{
	const struct test_tuple own_call = { .src = site->own, .dst = site->vip, .src_port = 40000, .dst_port = 80 };
	begin();
	open_path();
	ck_assert_int_eq(path_of(segment(TCP_SYN)), TUNNEL);
	ck_assert_int_eq(path_of(datagram()), TUNNEL);
	ck_assert_int_eq(path_of(peers_with_ttl(segment(TCP_ACK), MAC_PROBE_TTL)), TUNNEL);
	ck_assert_int_eq(path_of(peers_sent_by(test_tcp(&own_call, TCP_ACK, nullptr, 0), &router_mac)), TUNNEL);
	ck_assert_int_eq(path_with(segment(TCP_ACK), (struct __sk_buff){ .mark = 7 }), TUNNEL);
	ck_assert_int_eq(path_with(segment(TCP_ACK), (struct __sk_buff){ .tc_index = NEEDS_TUNNEL }), TUNNEL);
	ck_assert_int_eq(path_of(segment(TCP_FIN | TCP_ACK)), BY_MAC);
	end();
}

START_TEST(a_path_whose_probe_gets_no_echo_falls_back_and_is_tried_again)
{
	begin();
	open_path();
	pass_time(MAC_PROBE_MS);
	ck_assert(path_of(segment(TCP_ACK)) == BY_MAC && probe.len != 0);
	for (int i = 1; i < MAC_QUICK_PROBES; i++) {
		pass_time(MAC_ECHO_MS);
		ck_assert(is_probed());
	}
	ck_assert(count_paths().n_mac_servers == 0 && count_paths().n_unanswered_servers == 1);
	pass_time(MAC_RETRY_MS / 2);
	ck_assert(!is_probed());
	pass_time(MAC_RETRY_MS / 2);
	open_path();
	ck_assert_int_eq(path_of(segment(TCP_ACK)), BY_MAC);
	end();
}

START_TEST(a_route_by_a_gateway_and_a_former_peer_get_neither_packets_nor_probes)
{
	begin();
	open_path();
	next_hop = &router_mac;
	filter_set_renew_hops(&rig.filter_set);
	pass_time(MAC_PROBE_MS);
	ck_assert(!is_probed());
	next_hop = &server_mac;
	filter_set_renew_hops(&rig.filter_set);
	ck_assert(path_of(segment(TCP_ACK)) == TUNNEL && path_of(segment(TCP_ACK)) == TUNNEL);
	ck_assert_int_eq(path_of(segment(TCP_ACK)), BY_MAC);
	peers_set_one(&rig.filter_set.macs, peers_node("server", sites[0].server, sites[1].server, (struct mac){}));
	ck_assert(!is_probed());
	end();
}

START_TEST(xdp_forwards_like_tc_and_leaves_the_probes_to_it)
{
	struct native_frame frame = {};
	struct test_frame f = segment(TCP_ACK);
	begin();
	open_path();
	ck_assert_int_eq(run_program(rig.filter_set.xdp_fd, f, &frame), XDP_TX);
	rig_assert_untouched(&out, &f);
	ck_assert_mem_eq(test_data(&out), &server_mac, MAC_BYTES);
	ck_assert_int_eq(run_program(rig.filter_set.xdp_fd, peers_sent_by(f, &server_mac), &frame), XDP_PASS);
	pass_time(MAC_PROBE_MS);
	ck_assert_int_eq(run_program(rig.filter_set.xdp_fd, f, &frame), XDP_PASS);
	ck_assert(path_of(f) == BY_MAC && probe.len != 0);
	ck_assert_int_eq(run_program(rig.filter_set.xdp_fd, f, &frame), XDP_TX);
	end();
}

// Returns true if a segment from the peer's machine goes on to this machine's agent.
static bool skips_mux(void)
{
	return receive(peers_sent_by(segment(TCP_ACK), &server_mac)) == TC_ACT_UNSPEC;
}

static void confirm(const char *from, const struct mac *sender)
{
	(void)receive(notice(from, sender, 0));
}

START_TEST(another_muxs_packets_pass_only_while_it_confirms_its_path)
{
	begin();
	ck_assert(!skips_mux());
	ck_assert_int_eq(receive(peers_sent_by(peers_with_ttl(segment(TCP_ACK), MAC_PROBE_TTL), &server_mac)),
	                 TC_ACT_UNSPEC);
	confirm(site->server, &router_mac);
	confirm(site->client, &server_mac);
	ck_assert(!skips_mux());
	confirm(site->server, &server_mac);
	ck_assert(skips_mux());
	ck_assert_int_eq(path_of(segment(TCP_ACK)), TUNNEL); // from the router
	ck_assert_int_eq(path_of(peers_sent_by(datagram(), &server_mac)), TUNNEL);
	pass_time(MAC_CONFIRMED_MS);
	ck_assert(!skips_mux());
	end();
}

START_TEST(a_client_on_another_muxs_machine_never_skips_this_mux)
{
	const struct test_frame its_probe = peers_sent_by(peers_with_ttl(segment(TCP_ACK), MAC_PROBE_TTL), &server_mac);
	begin();
	confirm(site->server, &server_mac);
	ck_assert_int_eq(path_of(peers_sent_by(segment(TCP_SYN), &server_mac)), TUNNEL);
	ck_assert(!skips_mux());
	ck_assert_int_eq(receive(its_probe), TC_ACT_SHOT);
	confirm(site->server, &server_mac);
	ck_assert(!skips_mux());
	pass_time(MAC_IDLE_MS);
	confirm(site->server, &server_mac);
	ck_assert(skips_mux());
	end();
}

int main(void)
{
	const TTest *const tests[] = { a_path_opens_with_the_echo_of_a_probe_which_the_mux_confirms,
		                           the_counters_have_only_the_outer_headers_that_were_sent,
		                           a_packet_that_could_open_a_flow_or_pass_for_a_probe_keeps_its_tunnel,
		                           a_path_whose_probe_gets_no_echo_falls_back_and_is_tried_again,
		                           a_route_by_a_gateway_and_a_former_peer_get_neither_packets_nor_probes,
		                           xdp_forwards_like_tc_and_leaves_the_probes_to_it,
		                           another_muxs_packets_pass_only_while_it_confirms_its_path,
		                           a_client_on_another_muxs_machine_never_skips_this_mux };
	site = &sites[0];
	const int status = suite_run("MAC paths, IPv4", tests, countof(tests));
	site = &sites[1];
	return suite_run("MAC paths, IPv6", tests, countof(tests)) | status;
}
