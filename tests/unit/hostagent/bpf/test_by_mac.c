// How an agent's filters deliver a packet: in one pass or two, and from a mux with or without a tunnel.
#include "tests/unit/common/bpf/peers.h"
#include "tests/unit/hostagent/bpf/served_flows.h"

enum { BY_MAC = 0xa740, NEEDS_TUNNEL = 0xa720 }; // as in common/bpf/lib/hooks.h
enum { PORT = 40000, UNKNOWN_PORT = 40001 };

static const struct mac mux_mac = { { 2, 0, 0, 0, 0, 0x31 } }, other_mac = { { 2, 0, 0, 0, 0, 0x32 } };
static struct test_frame out;

static struct test_frame segment(uint8_t flags, uint16_t port)
{
	const struct test_tuple t = { addr(CLIENT), addr(VIP), port, .dst_port = 80 };
	return peers_sent_by(packet(IP_PROTO_TCP, flags, t), &mux_mac);
}

static int receive_with(struct test_frame frame, uint32_t tc_index)
{
	out = frame;
	return rig_filter(&rig, FILTER_INGRESS, &out, (struct __sk_buff){ .tc_index = tc_index });
}

static struct test_frame in_tunnel(struct test_frame inner)
{
	return peers_sent_by(fixture_encapsulate(addr(MUX), addr(MACHINE), &inner), &mux_mac);
}

static bool is_left_alone(struct test_frame frame)
{
	const bool has_passed = receive_with(frame, 0) == TC_ACT_UNSPEC;
	return has_passed && out.len == frame.len && memcmp(test_data(&out), test_data(&frame), frame.len) == 0;
}

// Asserts that the last frame has gone to the worker in the tunnel that the mux would have used, and hands it back.
static void assert_punted_in_tunnel(struct test_frame original)
{
	struct capture_headers h;
	const struct ip_addr ends[] = { test_addr(addr(MUX)), test_addr(addr(MACHINE)) };
	const uint32_t n_bytes = original.len - ETH_BYTES;
	ck_assert(rig.verdict == TC_ACT_REDIRECT && rig.last.target.ifindex == RIG_PORT_PEER);
	capture_read_headers(test_data(&out), out.len, &h);
	ck_assert(h.n == 2 && test_checksums_ok(test_data(&out), out.len, nullptr));
	ck_assert(memcmp(h.ends[0].src, &ends[0], sizeof *ends) == 0);
	ck_assert(memcmp(h.ends[0].dst, &ends[1], sizeof *ends) == 0);
	ck_assert_mem_eq(test_data(&out) + out.len - n_bytes, test_data(&original) + ETH_BYTES, n_bytes);
	rig.action = CACHE_UNWRAP;
	rig_hand_back(&rig, &out);
}

static void begin_without_entries(void)
{
	begin();
	peers_set_one(&rig.filter_set.macs, peers_node("mux", MUX, fixture_ip6(MUX), mux_mac));
}

static void begin_with_connection(void)
{
	begin_without_entries();
	for (uint16_t port = 1; port <= CACHE_HOT_PACKETS; port++)
		open_flow(IP_PROTO_TCP, VIP, (uint16_t)(port + 2000));
	open_flow(IP_PROTO_TCP, VIP, PORT);
}

START_TEST(a_segment_without_a_tunnel_is_delivered_and_counted_like_one_in_a_tunnel)
{
	begin_with_connection();
	ck_assert_int_eq(receive_with(in_tunnel(segment(TCP_ACK, PORT)), 0), TC_ACT_UNSPEC);
	struct test_frame delivered = out;
	const uint64_t n_carried = rig_count_carried(&rig);
	ck_assert_int_eq(receive_with(segment(TCP_ACK, PORT), 0), TC_ACT_UNSPEC);
	rig_assert_equal(&delivered, &out, &delivered);
	ck_assert(rig.last.skb.tc_index == RIG_HANDED_OVER && rig_count_carried(&rig) == n_carried + 1);
	end();
}

static bool is_delivered(struct test_frame frame)
{
	const uint64_t n_carried = rig_count_carried(&rig);
	if (receive_with(frame, 0) == TC_ACT_REDIRECT && rig.last.target.ifindex == RIG_PORT_PEER)
		rig_hand_back(&rig, &out);
	return rig_count_carried(&rig) != n_carried;
}

START_TEST(a_changed_byte_gets_no_segment_further_than_its_tunnel_would)
{
	const struct test_frame usual = segment(TCP_ACK, PORT);
	const uint32_t flags = usual.len - sizeof(struct tcp_header) + offsetof(struct tcp_header, flags);
	uint32_t n_delivered = 0;
	begin_with_connection();
	for (uint32_t i = 8 * ETH_BYTES; i < 8 * usual.len; i++) {
		struct test_frame changed = usual;
		struct test_frame tunnel = in_tunnel(usual);
		const uint8_t bit = (uint8_t)(1 << i % 8);
		if (i / 8 == flags && (bit & (TCP_FIN | TCP_RST)) != 0) // these would end the connection
			continue;
		test_data(&changed)[i / 8] ^= bit;
		test_data(&tunnel)[tunnel.len - usual.len + i / 8] ^= bit;
		if (!is_delivered(changed))
			continue;
		struct test_frame by_mac = out;
		n_delivered++;
		ck_assert_msg(is_delivered(tunnel), "bit %u", i);
		rig_assert_equal(&out, &by_mac, &changed);
	}
	ck_assert_uint_gt(n_delivered, 100);
	end();
}

START_TEST(a_packet_enters_the_machine_again_only_if_something_there_must_see_it)
{
	static const struct {
		enum shared_second_pass packets;
		int of_tunnel;
		int by_mac;
	} cases[] = { { SECOND_PASS_NONE, TC_ACT_UNSPEC, TC_ACT_UNSPEC },
		          { SECOND_PASS_TUNNELS, TC_ACT_REDIRECT, TC_ACT_UNSPEC },
		          { SECOND_PASS_ALL, TC_ACT_REDIRECT, TC_ACT_REDIRECT } };
	begin_with_connection();
	for (size_t i = 0; i < countof(cases); i++) {
		filter_set_put_second_pass(&rig.filter_set, cases[i].packets);
		ck_assert_int_eq(receive_with(in_tunnel(segment(TCP_ACK, PORT)), 0), cases[i].of_tunnel);
		ck_assert_int_eq(receive_with(segment(TCP_ACK, PORT), 0), cases[i].by_mac);
	}
	ck_assert(rig.last.target.ifindex == RIG_UPLINK && rig.last.target.is_ingress);
	end();
}

START_TEST(nothing_opens_a_flow_without_a_tunnel_and_only_a_mux_continues_one)
{
	const struct test_tuple query = { addr(CLIENT), addr(VIP), PORT, .dst_port = 53 };
	begin_with_connection();
	ck_assert(is_left_alone(segment(TCP_SYN, UNKNOWN_PORT)));
	ck_assert(is_left_alone(peers_sent_by(packet(IP_PROTO_UDP, 0, query), &mux_mac)));
	ck_assert(is_left_alone(peers_sent_by(segment(TCP_ACK, PORT), &other_mac)));
	ck_assert(is_left_alone(peers_sent_by(peers_with_ttl(segment(TCP_ACK, PORT), MAC_PROBE_TTL), &other_mac)));
	end();
}

static uint32_t find_open_socket(void *user, const struct shared_tuple *flow)
{
	return BPF_TCP_ESTABLISHED;
}

START_TEST(an_unknown_segment_goes_to_the_machines_mux_or_its_socket_or_else_to_the_worker)
{
	const struct test_frame unknown = segment(TCP_ACK, UNKNOWN_PORT);
	begin_with_connection();
	ck_assert_int_eq(receive_with(unknown, BY_MAC), TC_ACT_REDIRECT);
	ck_assert(rig.last.target.is_ingress && rig.last.skb.tc_index == NEEDS_TUNNEL && out.len == unknown.len);
	(void)receive_with(unknown, 0);
	assert_punted_in_tunnel(unknown);
	rig.machine.find_socket = find_open_socket;
	ck_assert(is_left_alone(unknown));
	end();
}

START_TEST(a_known_connection_that_the_worker_must_see_reaches_it_in_a_tunnel)
{
	const struct test_frame known = segment(TCP_ACK, PORT);
	const struct ip_addr ends[] = { test_addr(addr(MACHINE)), test_addr(addr(CLIENT)) };
	const struct shared_tuple tuple = { shared_addr_of(&ends[0]), shared_addr_of(&ends[1]), be16_from(8080),
		                                be16_from(PORT), IP_PROTO_TCP };
	begin_with_connection();
	record_sync_catch_up(&agent.agent);
	record_table_end_permit(&rig.filter_set.replies.records, &tuple, false);
	(void)receive_with(known, BY_MAC);
	assert_punted_in_tunnel(known);
	ck_assert(agent_rig_process(&agent, &out, false));
	end();
}

START_TEST(a_probe_gets_its_echo_once_the_port_has_an_entry_and_reaches_no_service)
{
	struct capture_headers h;
	const struct ip_addr mux = test_addr(addr(MUX));
	const struct test_frame probe = peers_with_ttl(segment(TCP_ACK, PORT), MAC_PROBE_TTL);
	begin_without_entries();
	ck_assert_int_eq(receive_with(probe, 0), TC_ACT_SHOT);
	end();
	begin_with_connection();
	ck_assert_int_eq(receive_with(probe, 0), TC_ACT_REDIRECT);
	ck_assert(rig.last.target.ifindex == RIG_UPLINK && !rig.last.target.is_ingress);
	capture_read_headers(test_data(&out), out.len, &h);
	ck_assert_mem_eq(h.ends[0].dst, &mux, sizeof mux);
	ck_assert_mem_eq(test_data(&out), &mux_mac, MAC_BYTES);
	const struct test_frame confirmation = peers_with_ttl(in_tunnel(segment(TCP_ACK, PORT)), MAC_PROBE_TTL);
	ck_assert_int_eq(receive_with(confirmation, 0), TC_ACT_SHOT);
	rig.machine.now_ns += 2 * CACHE_DEADLINE_US * 1000ull;
	ck_assert_int_eq(receive_with(probe, 0), TC_ACT_SHOT);
	end();
}

int main(void)
{
	const TTest *const tests[] = { a_segment_without_a_tunnel_is_delivered_and_counted_like_one_in_a_tunnel,
		                           a_changed_byte_gets_no_segment_further_than_its_tunnel_would,
		                           a_packet_enters_the_machine_again_only_if_something_there_must_see_it,
		                           nothing_opens_a_flow_without_a_tunnel_and_only_a_mux_continues_one,
		                           an_unknown_segment_goes_to_the_machines_mux_or_its_socket_or_else_to_the_worker,
		                           a_known_connection_that_the_worker_must_see_reaches_it_in_a_tunnel,
		                           a_probe_gets_its_echo_once_the_port_has_an_entry_and_reaches_no_service };
	const int status = suite_run("by MAC, IPv4", tests, countof(tests));
	is_ip6 = true;
	return suite_run("by MAC, IPv6", tests, countof(tests)) | status;
}
