// Where the filters send frames, and how they mark them for each other. BPF_PROG_TEST_RUN shows neither, so these tests
// need the native build. Each runs for both families.
#include "tests/support/suite.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "tests/unit/hostagent/bpf/agent_rig.h"
#include "tests/unit/common/bpf/memory.h"

#define CLIENT "198.51.100.7"
#define VM "10.1.1.11"
#define POD "10.244.0.5"

static const struct mac own_mac, next_hop = { { SHARED_NEXT_HOP } }, group = { { 0x33, 0x33, 0, 0, 0, 1 } };
static struct rig mux, agent;
static struct rig *const both[] = { &mux, &agent };
static struct test_frame out;
static bool is_ip6;

static const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static struct shared_addr shared(const char *ip4)
{
	const struct ip_addr a = test_addr(addr(ip4));
	return shared_addr_of(&a);
}

static struct test_frame with_macs(struct test_frame f, const struct mac *src, const struct mac *dst)
{
	memcpy(test_data(&f), dst, MAC_BYTES);
	memcpy(test_data(&f) + MAC_BYTES, src, MAC_BYTES);
	return f;
}

static struct test_frame incoming(struct test_frame f)
{
	return with_macs(f, &TEST_MAC_A, &own_mac);
}

static struct test_frame outgoing(struct test_frame f)
{
	return with_macs(f, &own_mac, &TEST_MAC_A);
}

static struct test_frame datagram(const char *src, uint16_t src_port, const char *dst, uint16_t dst_port)
{
	return test_udp(&(struct test_tuple){ src, dst, src_port, .dst_port = dst_port }, NULL, 16);
}

static struct test_frame request_to(const char *dst)
{
	return incoming(datagram(addr(CLIENT), 999, addr(dst), 53));
}

static struct test_frame reply_from(const char *src)
{
	return outgoing(datagram(addr(src), 53, addr(CLIENT), 999));
}

// ARP or Neighbor Discovery.
static struct test_frame neighbor_message(const char *about, bool is_answer)
{
	const struct test_tuple t = { .src = "fe80::1", .dst = "ff02::1" };
	if (is_ip6)
		return test_icmp(&t, ICMP6_NEIGHBOR_SOLICITATION + is_answer, 0, 0, 0, test_ip6(addr(about)), IP6_ADDR_BYTES);
	if (is_answer)
		return test_arp(2, &TEST_MAC_A, about, NULL, CLIENT, &group);
	return test_arp(1, &TEST_MAC_A, CLIENT, NULL, about, &group);
}

static int run_with(struct rig *r, enum filter_id filter, struct test_frame frame, struct __sk_buff context)
{
	out = frame;
	// NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): it takes unnamed padding for a field
	return rig_filter(r, filter, &out, context);
}

static int run_plain(struct rig *r, enum filter_id filter, struct test_frame frame)
{
	return run_with(r, filter, frame, (struct __sk_buff){ 0 });
}

// An interface, with these bits. 0: the frame goes on to the next filter.
enum { INTO = 1 << 16, ROUTED = 1 << 17 };

static uint32_t target_of(struct rig *r, enum filter_id filter, struct test_frame frame)
{
	const int verdict = run_plain(r, filter, frame);
	const struct native_target *t = &r->last.target;
	ck_assert_int_eq(verdict, t->ifindex != 0 ? TC_ACT_REDIRECT : TC_ACT_UNSPEC);
	return t->ifindex | t->is_ingress * INTO | t->is_routed * ROUTED;
}

static bool is_copied(struct rig *r, enum filter_id filter, struct test_frame frame)
{
	ck_assert_uint_eq(target_of(r, filter, frame), 0);
	return r->n_clones == 1 && r->clone_target.ifindex == RIG_PORT_PEER;
}

static void assert_out(struct test_frame expected)
{
	rig_assert_equal(&expected, &out, &expected);
}

static void put_route(struct rig *r, struct shared_route route)
{
	rig_update_map(r, "routes", &(struct shared_prefix){ 120, shared(CLIENT) }, &route);
}

// ---- Both programs ----

START_TEST(a_program_gets_a_copy_of_neighbor_messages_about_its_addresses_except_its_own)
{
	for (int i = 0; i < 2; i++) {
		ck_assert(is_copied(both[i], FILTER_INGRESS, incoming(neighbor_message(VM, false))));
		ck_assert(is_copied(both[i], FILTER_INGRESS, incoming(neighbor_message(VM, true))));
		ck_assert(is_copied(both[i], FILTER_EGRESS, outgoing(neighbor_message(VM, false))));
		ck_assert(!is_copied(both[i], FILTER_EGRESS, outgoing(neighbor_message(VM, true))));
		ck_assert(!is_copied(both[i], FILTER_INGRESS, incoming(neighbor_message(MACHINE, false))));
		ck_assert_uint_eq(target_of(both[i], FILTER_EGRESS, request_to(VM)), INTO | RIG_UPLINK);
	}
}

START_TEST(only_a_server_may_speak_for_a_member_of_a_network)
{
	const struct test_frame frames[] = { incoming(reply_from(POD)), incoming(neighbor_message(POD, true)) };
	for (int i = 0; i < 2; i++) {
		rig_put(both[i], ADDRESS_SET_NETWORKS, addr(POD));
		for (int k = 0; k < 2; k++)
			ck_assert_int_eq(run_plain(both[i], FILTER_INGRESS, frames[k]), TC_ACT_SHOT);
		rig_put(both[i], ADDRESS_SET_SERVERS, "200:0:1::"); // TEST_MAC_A
		for (int k = 0; k < 2; k++)
			ck_assert_int_eq(run_plain(both[i], FILTER_INGRESS, frames[k]), TC_ACT_UNSPEC);
		const struct shared_impostors seen = filter_set_read_impostors(&both[i]->filter_set);
		ck_assert_uint_eq(seen.n_frames, 2);
		ck_assert_mem_eq(seen.mac, &TEST_MAC_A, MAC_BYTES);
	}
}

START_TEST(a_vlans_frame_passes_and_a_priority_tag_is_removed)
{
	const struct __sk_buff of_vlan = { .vlan_present = true, .vlan_tci = 5 };
	const struct __sk_buff with_priority = { .vlan_present = true, .vlan_tci = 0x6000 };
	for (int i = 0; i < 2; i++) {
		ck_assert_int_eq(run_with(both[i], FILTER_INGRESS, request_to(VM), of_vlan), TC_ACT_UNSPEC);
		ck_assert_int_eq(run_with(both[i], FILTER_EGRESS, request_to(VM), of_vlan), TC_ACT_UNSPEC);
		ck_assert_int_eq(run_with(both[i], FILTER_INGRESS, request_to(VM), with_priority), TC_ACT_REDIRECT);
		ck_assert(!both[i]->last.skb.vlan_present);
	}
}

START_TEST(a_proxy_decides_as_its_filter)
{
	for (int i = 0; i < 2; i++) {
		for (enum filter_id filter = FILTER_INGRESS; filter <= FILTER_EGRESS; filter++) {
			struct test_frame f = request_to(VM);
			struct native_frame frame = { .skb.len = f.len, .data = test_data(&f), .capacity = f.len };
			const int verdict = native_run_fd(both[i]->filters, both[i]->filter_set.proxy_fds[filter], &frame);
			ck_assert_int_eq(verdict, run_plain(both[i], filter, request_to(VM)));
			ck_assert_uint_eq(frame.target.ifindex, both[i]->last.target.ifindex);
		}
	}
}

START_TEST(a_programs_frames_reach_the_wire_the_machine_or_both)
{
	const struct test_frame announcement = with_macs(neighbor_message(VM, true), &own_mac, &group);
	for (int i = 0; i < 2; i++) {
		ck_assert_uint_eq(target_of(both[i], FILTER_SEND, reply_from(VM)), RIG_UPLINK);
		ck_assert_uint_eq(both[i]->last.skb.tc_index, both[i] == &agent ? RIG_SENT : 0);
		ck_assert_uint_eq(target_of(both[i], FILTER_SEND, request_to(VM)), INTO | RIG_UPLINK);
		ck_assert_uint_eq(target_of(both[i], FILTER_SEND, outgoing(request_to(MACHINE))), INTO | RIG_UPLINK);
		ck_assert_uint_eq(target_of(both[i], FILTER_SEND, announcement), RIG_UPLINK);
		ck_assert(both[i]->n_clones == 1 && both[i]->clone_target.is_ingress);
	}
}

START_TEST(a_routed_frame_leaves_by_the_interface_and_gateway_of_its_route)
{
	const struct test_frame frame = with_macs(reply_from(VIP), &own_mac, &next_hop);
	const struct shared_addr gateway = shared("10.9.0.1");
	for (int i = 0; i < 2; i++) {
		const struct bpf_redir_neigh *hop = &both[i]->last.target.next_hop;
		ck_assert_uint_eq(target_of(both[i], FILTER_SEND, frame), ROUTED | RIG_UPLINK);
		put_route(both[i], (struct shared_route){ .exit = RIG_OTHER_LINK });
		ck_assert_uint_eq(target_of(both[i], FILTER_SEND, frame), ROUTED | RIG_OTHER_LINK);
		ck_assert_uint_eq(hop->nh_family, 0);
		put_route(both[i], (struct shared_route){ .exit = RIG_OTHER_LINK, .has_gateway = true, .gateway = gateway });
		ck_assert_uint_eq(target_of(both[i], FILTER_SEND, frame), ROUTED | RIG_OTHER_LINK);
		ck_assert_uint_eq(is_ip6 ? hop->ipv6_nh[3] : hop->ipv4_nh, gateway.words[3]);
	}
}

START_TEST(a_delivered_packet_passes_both_programs_and_loses_its_flags)
{
	ck_assert_uint_eq(target_of(&agent, FILTER_DELIVER, request_to(VIP)), INTO | RIG_UPLINK);
	const struct __sk_buff delivered = agent.last.skb;
	ck_assert_int_eq(run_with(&agent, FILTER_INGRESS, out, delivered), TC_ACT_UNSPEC);
	ck_assert_uint_eq(agent.last.skb.tc_index, RIG_HANDED_OVER);
	for (int i = 0; i < 2; i++) { // by tcx, and by tc
		ck_assert_int_eq(run_with(&mux, FILTER_INGRESS, out, agent.last.skb), TC_ACT_UNSPEC);
		ck_assert_uint_eq(mux.last.skb.cb[0], RIG_HANDED_OVER); // an agent of 0.7.0 reads it
		ck_assert_int_eq(run_with(&agent, FILTER_INGRESS, out, mux.last.skb), TC_ACT_UNSPEC);
		ck_assert(agent.last.skb.tc_index == RIG_HANDED_OVER && agent.last.skb.cb[0] == 0);
	}
}

START_TEST(a_mark_ends_when_its_packet_turns_round)
{
	for (int i = 0; i < 2; i++) {
		(void)run_with(both[i], FILTER_INGRESS, request_to(VM), (struct __sk_buff){ .tc_index = RIG_SENT });
		ck_assert(both[i]->last.skb.tc_index == 0 && both[i]->last.target.ifindex == RIG_PORT_PEER);
		(void)run_with(both[i], FILTER_EGRESS, reply_from(POD), (struct __sk_buff){ .tc_index = RIG_DELIVERED });
		ck_assert_uint_eq(both[i]->last.skb.tc_index, 0);
	}
}

// ---- A pool's interface ----

enum { POOL_LINK = 2 };

// The rig's frames arrive at RIG_UPLINK, so that index stands for the link.
static void place_vip(struct rig *r, struct shared_placement placement)
{
	rig_update_map(r, "pool_links", &(uint32_t){ RIG_UPLINK }, &(struct shared_link){ .bit = POOL_LINK });
	rig_update_map(r, "placements", &(struct shared_prefix){ 128, shared(VIP) }, &placement);
	put_route(r, (struct shared_route){ 0 });
}

static void put_link_route(struct rig *r, uint32_t links, struct shared_route route)
{
	rig_update_map(r, "link_routes", &(struct shared_link_prefix){ SHARED_LINKS_MAX + 128, links, shared(CLIENT) },
	               &route);
}

START_TEST(a_pools_interface_admits_only_the_vips_that_are_announced_there)
{
	const struct test_frame query = incoming(neighbor_message(VIP, false));
	place_vip(&mux, (struct shared_placement){ .links = POOL_LINK });
	ck_assert_uint_eq(target_of(&mux, FILTER_OTHER_INGRESS, request_to(VIP)), INTO | RIG_UPLINK);
	ck_assert_mem_eq(test_data(&out) + MAC_BYTES, &next_hop, MAC_BYTES);
	ck_assert_uint_eq(target_of(&mux, FILTER_OTHER_INGRESS, request_to(MACHINE)), 0);
	ck_assert(is_copied(&mux, FILTER_OTHER_INGRESS, query));
	ck_assert_mem_eq(test_data(&out) + MAC_BYTES, &TEST_MAC_A, MAC_BYTES);
	place_vip(&mux, (struct shared_placement){ .links = SHARED_UPLINK_BIT });
	ck_assert_int_eq(run_plain(&mux, FILTER_OTHER_INGRESS, request_to(VIP)), TC_ACT_SHOT);
	ck_assert(!is_copied(&mux, FILTER_OTHER_INGRESS, query));
	place_vip(&mux, (struct shared_placement){ .links = SHARED_UPLINK_BIT, .is_routed = true });
	ck_assert_uint_eq(target_of(&mux, FILTER_OTHER_INGRESS, request_to(VIP)), 0);
}

START_TEST(a_vips_packets_leave_by_its_pools_interface)
{
	for (int i = 0; i < 2; i++) {
		place_vip(both[i], (struct shared_placement){ .links = POOL_LINK });
		put_link_route(both[i], POOL_LINK, (struct shared_route){ .exit = RIG_OTHER_LINK });
		struct test_frame reply = with_macs(reply_from(VIP), &own_mac, &next_hop);
		ck_assert_uint_eq(target_of(both[i], FILTER_SEND, reply), ROUTED | RIG_OTHER_LINK);
		reply = with_macs(reply_from(VM), &own_mac, &next_hop);
		ck_assert_uint_eq(target_of(both[i], FILTER_SEND, reply), ROUTED | RIG_UPLINK);
	}
}

START_TEST(the_machine_gets_its_own_replies_at_the_address_from_which_it_called)
{
	const char *hairpin = is_ip6 ? RIG_HAIRPIN6 : RIG_HAIRPIN;
	const char *const callers[] = { addr(CLIENT), addr(MACHINE) };
	place_vip(&agent, (struct shared_placement){ .links = POOL_LINK });
	put_link_route(&agent, 0, (struct shared_route){ .arrival = RIG_OTHER_LINK });
	for (uint16_t i = 0; i < 2; i++)
		ck_assert_int_eq(run_plain(&agent, FILTER_DELIVER, datagram(callers[i], 900 + i, callers[1], 53)), TC_ACT_OK);
	for (uint16_t i = 0; i < 2; i++) {
		ck_assert_int_eq(run_plain(&agent, FILTER_REPLY, datagram(callers[1], 53, hairpin, 900 + i)), TC_ACT_OK);
		assert_out(datagram(callers[1], 53, callers[i], 900 + i));
	}
}

// ---- The agent ----

START_TEST(a_client_behind_another_interface_is_served_there)
{
	put_route(&agent, (struct shared_route){ .arrival = RIG_OTHER_LINK, .arrival_mac = { 2, 3, 4 } });
	ck_assert_uint_eq(target_of(&agent, FILTER_DELIVER, request_to(MACHINE)), INTO | RIG_OTHER_LINK);
	ck_assert_uint_eq(load16(test_data(&out) + 4), 4);
	agent.last.skb.ifindex = RIG_OTHER_LINK;
	(void)run_with(&agent, FILTER_OTHER_INGRESS, out, agent.last.skb);
	ck_assert_uint_eq(agent.last.skb.tc_index, RIG_HANDED_OVER);
	ck_assert_uint_eq(target_of(&agent, FILTER_OTHER_EGRESS, incoming(reply_from(MACHINE))), RIG_MACHINE_PEER);
	ck_assert_mem_eq(test_data(&out) + MAC_BYTES, &own_mac, MAC_BYTES);
	const struct __sk_buff sent = { .tc_index = RIG_SENT };
	ck_assert_int_eq(run_with(&agent, FILTER_OTHER_EGRESS, reply_from(MACHINE), sent), TC_ACT_UNSPEC);
	ck_assert_uint_eq(target_of(&agent, FILTER_OTHER_INGRESS, request_to(MACHINE)), 0); // now it asks directly
	ck_assert_uint_eq(agent.last.skb.tc_index, RIG_HANDED_OVER);
	struct test_frame remapped = out;
	(void)run_with(&agent, FILTER_OTHER_INGRESS, remapped, agent.last.skb); // the filter runs twice
	ck_assert_mem_eq(test_data(&out), test_data(&remapped), out.len);
	ck_assert_uint_eq(target_of(&agent, FILTER_OTHER_EGRESS, reply_from(MACHINE)), RIG_MACHINE_PEER);
}

START_TEST(a_syn_from_a_dead_end_counts_only_when_it_is_repeated)
{
	const int fd = bpf_object__find_map_fd_by_name(agent.filter_set.object, "unanswered");
	const struct test_tuple t = { addr(CLIENT), addr(MACHINE), 999, .dst_port = 80 };
	const struct test_frame syn = test_tcp(&t, TCP_SYN, NULL, 0);
	put_route(&agent, (struct shared_route){ .is_dead_end = true });
	for (uint32_t i = 0; i < 3; i++) {
		struct shared_unanswered seen;
		rig_deliver(&agent, syn);
		ck_assert_int_eq(bpf_map_lookup_elem(fd, &(uint32_t){ 0 }, &seen), 0);
		ck_assert_uint_eq(seen.n_syns, i);
	}
}

static uint32_t find_socket(void *user, const struct shared_tuple *flow)
{
	return flow->local_port == be16_from(80) ? *(const uint32_t *)user : 0;
}

START_TEST(a_delivered_syn_takes_no_tuple_from_an_open_socket)
{
	const struct test_tuple to = { addr(CLIENT), addr(MACHINE), 999, .dst_port = 80 };
	const struct test_tuple back = { to.dst, to.src, 80, .dst_port = 999 };
	const struct test_frame syn = test_tcp(&to, TCP_SYN, NULL, 0);
	const struct test_frame reply = outgoing(test_tcp(&back, TCP_ACK, NULL, 0));
	static uint32_t state = BPF_TCP_ESTABLISHED;
	agent.machine.find_socket = find_socket;
	agent.machine.user = &state;
	rig_deliver(&agent, syn);
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, reply), 0);
	state = BPF_TCP_TIME_WAIT;
	rig_deliver(&agent, syn);
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, reply), RIG_MACHINE_PEER);
}

// `user` lists the client ports of the machine's open connections, and ends with 0.
static uint32_t find_listed_socket(void *user, const struct shared_tuple *flow)
{
	for (const be16 *port = user; *port != 0; port++)
		if (flow->remote_port == *port)
			return BPF_TCP_ESTABLISHED;
	return 0;
}

// The filters have no record of a connection that began before they were loaded.
START_TEST(a_remapped_syn_takes_no_tuple_from_an_open_socket_without_a_record)
{
	const be16 port = be16_from(999);
	const struct test_tuple to = { addr(CLIENT), addr(MACHINE), be16_to(port), .dst_port = 80 };
	struct test_tuple remapped = to;
	static be16 open_ports[3];
	open_ports[0] = port;
	open_ports[1] = record_remap_port(port, 1);
	remapped.src_port = be16_to(record_remap_port(port, 2));
	agent.machine.find_socket = find_listed_socket;
	agent.machine.user = open_ports;
	ck_assert_int_ne(run_plain(&agent, FILTER_DELIVER, test_tcp(&to, TCP_SYN, NULL, 0)), TC_ACT_SHOT);
	assert_out(test_tcp(&remapped, TCP_SYN, NULL, 0));
}

START_TEST(the_agent_takes_a_shared_source_only_from_the_machine_itself)
{
	const struct __sk_buff from_wire = { .ingress_ifindex = RIG_UPLINK };
	rig_put(&agent, ADDRESS_SET_SOURCES, addr(VIP));
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, reply_from(VIP)), RIG_MACHINE_PEER);
	ck_assert_int_eq(run_with(&agent, FILTER_EGRESS, reply_from(VIP), from_wire), TC_ACT_UNSPEC);
}

START_TEST(later_fragments_of_a_reply_follow_the_first_one)
{
	struct test_frame first = reply_from(MACHINE), later = first;
	test_set_fragment(&first, 0, true);
	test_set_fragment(&later, 3, false);
	rig_deliver(&agent, request_to(MACHINE));
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, later), 0);
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, first), RIG_MACHINE_PEER);
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, later), RIG_MACHINE_PEER);
	first = outgoing(datagram(addr(MACHINE), 54, addr(CLIENT), 999)); // another datagram has that identification
	test_set_fragment(&first, 0, true);
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, first), 0);
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, later), 0);
}

START_TEST(the_machine_sees_itself_as_a_client_under_the_hairpin_address)
{
	const char *hairpin = is_ip6 ? RIG_HAIRPIN6 : RIG_HAIRPIN;
	const char *own = addr(MACHINE);
	ck_assert_int_eq(run_plain(&agent, FILTER_DELIVER, datagram(own, 999, own, 53)), TC_ACT_OK);
	assert_out(datagram(hairpin, 999, own, 53));
	const struct test_frame error = test_icmp_error(&(struct test_tuple){ own, .dst = hairpin }, 3, 0, &out, 48);
	ck_assert_int_eq(run_plain(&agent, FILTER_REPLY, datagram(own, 53, hairpin, 999)), TC_ACT_OK);
	assert_out(datagram(own, 53, own, 999));
	ck_assert_int_eq(run_plain(&agent, FILTER_REPLY, error), TC_ACT_OK);
	struct capture_headers h;
	capture_read_headers(test_data(&out), out.len, &h);
	ck_assert(h.n == 2 && test_checksums_ok(test_data(&out), out.len, NULL));
	ck_assert_mem_eq(h.ends[1].src, h.ends[1].dst, IP6_ADDR_BYTES);
	ck_assert_int_eq(run_plain(&agent, FILTER_REPLY, request_to(VM)), TC_ACT_SHOT);
}

START_TEST(a_pods_reply_gets_its_alias_back_only_on_the_interface_where_it_lost_it)
{
	ck_assert_int_eq(reply_tables_expect_aliases(&agent.filter_set.replies, NULL), 0);
	rig_deliver(&agent, request_to(VIP));
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, reply_from(POD)), RIG_MACHINE_PEER);
	assert_out(reply_from(VIP));
	const struct __sk_buff sent = { .tc_index = RIG_SENT };
	const struct __sk_buff sent_elsewhere = { .tc_index = RIG_SENT, .ifindex = RIG_OTHER_LINK };
	(void)run_with(&agent, FILTER_OTHER_EGRESS, reply_from(VIP), sent_elsewhere);
	assert_out(reply_from(VIP));
	(void)run_with(&agent, FILTER_EGRESS, reply_from(VIP), sent);
	assert_out(reply_from(POD));
	ck_assert_uint_eq(agent.last.skb.tc_index, RIG_HAS_ALIAS);
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, reply_from(VIP)), RIG_MACHINE_PEER); // ends the alias
	(void)run_with(&agent, FILTER_EGRESS, reply_from(VIP), sent);
	assert_out(reply_from(VIP));
}

static void open_flow_by_cache(struct agent_fixture *f)
{
	const struct test_frame inner = request_to(VIP);
	const struct test_frame request = incoming(fixture_encapsulate(addr(MUX), addr(MACHINE), &inner));
	fixture_init(f, 16);
	fixture_share(f);
	agent_rig_start(&agent, f);
	test_cache_show(agent.cache, request, CACHE_UNWRAP, CACHE_HOT_PACKETS);
	ck_assert_uint_eq(target_of(&agent, FILTER_INGRESS, request), 0);
	ck_assert_uint_eq(agent.last.skb.tc_index, RIG_HANDED_OVER);
	agent_rig_stop(&agent, f);
	fixture_fini(f);
}

START_TEST(a_cached_reply_is_routed_again_only_if_routes_depend_on_its_source)
{
	static struct agent_fixture f;
	const struct test_frame reply = outgoing(datagram(addr(MACHINE), 5353, addr(CLIENT), 999));
	open_flow_by_cache(&f);
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, reply), ROUTED | RIG_UPLINK);
	rig_update_map(&agent, "ignores_source", &(uint32_t){ 0 }, &(uint32_t){ true });
	ck_assert_uint_eq(target_of(&agent, FILTER_EGRESS, reply), 0);
	assert_out(reply_from(VIP));
}

static struct cache_request ask_for_report(uint16_t format, uint64_t index)
{
	struct cache_request r = { .ether_type = be16_from(CACHE_REQUEST_TYPE), .format = format, .index = index };
	struct test_frame frame = { .len = sizeof r };
	memcpy(test_data(&frame), &r, sizeof r);
	ck_assert_uint_eq(target_of(&agent, FILTER_SEND, frame), RIG_PORT_PEER);
	memcpy(&r, test_data(&out), sizeof r);
	return r;
}

START_TEST(the_next_agent_gets_the_unread_reports_and_ends_the_reporting)
{
	static struct agent_fixture f;
	open_flow_by_cache(&f);
	ck_assert_uint_eq(ask_for_report(CACHE_REPORT_FORMAT, 0).report.traits, CACHE_OPENED);
	ck_assert_uint_eq(ask_for_report(CACHE_REPORT_FORMAT, 1).format, 0);
	ck_assert_uint_eq(ask_for_report(CACHE_REPORT_FORMAT, 0).report.traits, CACHE_OPENED); // for a third agent
	ck_assert_uint_eq(ask_for_report(CACHE_REPORT_FORMAT + 1, 0).format, 0);
	ck_assert(!agent.filter_set.cache.control->is_listening);
}

// Each test is a child process, which gets a copy of the filters.
static int run_family(const char *name)
{
	const TTest *const tests[] = {
		a_program_gets_a_copy_of_neighbor_messages_about_its_addresses_except_its_own,
		only_a_server_may_speak_for_a_member_of_a_network,
		a_vlans_frame_passes_and_a_priority_tag_is_removed,
		a_proxy_decides_as_its_filter,
		a_programs_frames_reach_the_wire_the_machine_or_both,
		a_routed_frame_leaves_by_the_interface_and_gateway_of_its_route,
		a_delivered_packet_passes_both_programs_and_loses_its_flags,
		a_mark_ends_when_its_packet_turns_round,
		a_pools_interface_admits_only_the_vips_that_are_announced_there,
		a_vips_packets_leave_by_its_pools_interface,
		the_machine_gets_its_own_replies_at_the_address_from_which_it_called,
		a_client_behind_another_interface_is_served_there,
		a_syn_from_a_dead_end_counts_only_when_it_is_repeated,
		a_delivered_syn_takes_no_tuple_from_an_open_socket,
		a_remapped_syn_takes_no_tuple_from_an_open_socket_without_a_record,
		the_agent_takes_a_shared_source_only_from_the_machine_itself,
		later_fragments_of_a_reply_follow_the_first_one,
		the_machine_sees_itself_as_a_client_under_the_hairpin_address,
		a_pods_reply_gets_its_alias_back_only_on_the_interface_where_it_lost_it,
		a_cached_reply_is_routed_again_only_if_routes_depend_on_its_source,
		the_next_agent_gets_the_unread_reports_and_ends_the_reporting,
	};
	for (int i = 0; i < 2; i++) {
		rig_load(both[i], both[i] == &mux ? NATIVE_MUX : NATIVE_AGENT, MACHINE, fixture_ip6(MACHINE));
		rig_put(both[i], ADDRESS_SET_VIPS, addr(VIP));
		rig_put(both[i], ADDRESS_SET_ADDRESSES, addr(VM));
	}
	const int status = suite_run(name, tests, sizeof tests / sizeof *tests);
	rig_unload(&mux);
	rig_unload(&agent);
	return status;
}

int main(void)
{
	const int status = run_family("redirects, IPv4");
	is_ip6 = true;
	return run_family("redirects, IPv6") | status;
}
