// What the filters may and may not carry for a VM. test_agent_filters.c and test_first_packets.c compare the bytes.
#include "common/base/memory.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "tests/unit/hostagent/bpf/twin_agents.h"

#define CLIENT "198.51.100.1"
#define FLOATING "203.0.113.90"
#define NEIGHBOR "10.1.2.11" // another host's VM

static const struct __sk_buff usual;
static const struct __sk_buff on_other_link = { .ifindex = RIG_OTHER_LINK };

static void change(struct change of_plain, struct change of_cached)
{
	fixture_change(&plain, of_plain);
	fixture_change(&cached, of_cached);
	agent_cache_review(&cached.agent);
	pass_second();
}

#define CHANGE(expression) change(expression, expression)

static struct test_frame datagram(const char *src, uint16_t src_port, const char *dst, uint16_t dst_port)
{
	struct test_tuple t = vm_tuple(addr(src), src_port, addr(dst), dst_port);
	t.src_mac = &FIXTURE_VM1_MAC;
	return test_udp(&t, NULL, 20);
}

static struct test_frame tunneled(struct test_frame inner)
{
	return fixture_encapsulate(addr(MUX), backend(), &inner);
}

// Sends the frame until its flow may have an entry. Returns true if the filters carry it then.
static bool ends_up_carried(struct test_frame frame, bool is_reply)
{
	for (int i = 0; i < 8 * CACHE_HOT_PACKETS; i++)
		ck_assert(send_to_both(frame, is_reply));
	const unsigned n_carried = totals.n_carried;
	ck_assert(send_to_both(frame, is_reply));
	return totals.n_carried > n_carried;
}

static bool carries(struct test_frame frame, bool is_reply)
{
	rig.action = is_reply ? CACHE_REPLY : CACHE_UNWRAP;
	return rig_carries(&rig, frame, 0);
}

static struct change floating_ip(bool is_direct)
{
	struct vip_config *vip = test_empty_vip(addr(FLOATING));
	vip->vm.dip = test_addr(backend());
	vip->vm.is_direct = is_direct;
	return test_put_valid_vip(vip);
}

static void end_with_equal_counters(void)
{
	agent_rig_sweep(&rig, &cached);
	const struct agent_counters *a = &plain.agent.counters;
	const struct agent_counters *b = &cached.agent.counters;
	ck_assert(a->whole_inbound_packets == b->whole_inbound_packets && a->inbound_bytes == b->inbound_bytes);
	ck_assert(a->whole_outbound_packets == b->whole_outbound_packets && a->outbound_bytes == b->outbound_bytes);
	ck_assert(a->inbound_plain_packets == b->inbound_plain_packets);
	ck_assert(a->outbound_plain_packets == b->outbound_plain_packets);
	ck_assert_uint_eq(cached.agent.n_cached[0][FLOW_INBOUND] + cached.agent.n_cached[0][FLOW_REPLY], totals.n_carried);
	end_without_comparing();
}

// Opens a connection whose packets the filters carry.
static struct talk open_connection(void)
{
	struct talk t = { 1, 1000, IP_PROTO_TCP, .script = "SsADd" };
	begin();
	warm_both_ports();
	while (*t.script != '\0')
		ck_assert(step(&t));
	ck_assert_uint_eq(totals.n_left, 0);
	return t;
}

START_TEST(a_carried_packet_goes_to_the_vm_as_from_its_gateway)
{
	struct talk t = open_connection();
	struct test_frame frame = make(&t, false, TCP_ACK, 10);
	rig.action = CACHE_UNWRAP;
	ck_assert(rig_run(&rig, &frame, 0) && rig.last.target.ifindex == RIG_VM_LINK && !rig.last.target.is_ingress);
	ck_assert_mem_eq(test_data(&frame), &FIXTURE_VM1_MAC, MAC_BYTES);
	ck_assert_mem_eq(test_data(&frame) + MAC_BYTES, &FIXTURE_GATEWAY_MAC, MAC_BYTES);
	end_without_comparing();
}

// Asserts that the frame is carried only from the VM's interface, and only with the VM's MAC address.
static void assert_only_vm_may_send(struct test_frame frame)
{
	const uint64_t n_carried = rig_count_carried(&rig);
	struct test_frame copies[3] = { frame, frame, frame };
	memcpy(test_data(&copies[0]) + MAC_BYTES, &FIXTURE_VM2_MAC, MAC_BYTES);
	ck_assert(!carries(copies[0], true));
	(void)rig_filter(&rig, FILTER_FROM_VM, &copies[1], on_other_link);
	ck_assert(rig.last.target.ifindex == RIG_OTHER_LINK && rig.last.target.is_ingress);
	rig_hand_back(&rig, &copies[1]);
	rig.serves_vm = false;
	ck_assert(!carries(copies[2], true));
	rig.serves_vm = true;
	ck_assert_uint_eq(rig_count_carried(&rig), n_carried);
	ck_assert(carries(frame, true));
}

START_TEST(no_other_vm_and_not_the_machine_can_send_by_a_vms_permit_or_entry)
{
	struct talk t = open_connection();
	struct test_frame reset = make(&t, true, TCP_RST, 0);
	(void)rig_filter(&rig, FILTER_FROM_VM, &reset, on_other_link);
	rig.action = CACHE_REPLY;
	rig_hand_back(&rig, &reset);
	ck_assert_msg(carries(make(&t, false, TCP_ACK, 10), false), "a stranger's RST has changed the record");
	assert_only_vm_may_send(make(&t, true, TCP_ACK, 10));
	ck_assert(ends_up_carried(datagram(VM, 7000, NEIGHBOR, 7001), true));
	assert_only_vm_may_send(datagram(VM, 7000, NEIGHBOR, 7001));
	end_without_comparing();
}

START_TEST(a_floating_ip_and_the_dip_itself_are_carried_in_both_directions)
{
	begin();
	CHANGE(floating_ip(false));
	ck_assert(ends_up_carried(tunneled(datagram(CLIENT, 4000, FLOATING, 7000)), false));
	ck_assert(ends_up_carried(datagram(VM, 7000, CLIENT, 4000), true));
	ck_assert(ends_up_carried(datagram(NEIGHBOR, 4000, VM, 7000), false));
	ck_assert(ends_up_carried(datagram(VM, 7000, NEIGHBOR, 4000), true));
	end_with_equal_counters();
}

START_TEST(only_a_direct_vip_is_carried_without_a_tunnel)
{
	begin();
	rig_put(&rig, ADDRESS_SET_ADDRESSES, addr(FLOATING));
	CHANGE(floating_ip(false));
	ck_assert(ends_up_carried(tunneled(datagram(CLIENT, 4000, FLOATING, 7000)), false));
	ck_assert(!send_to_both(datagram(CLIENT, 4000, FLOATING, 7000), false));
	ck_assert(ends_up_carried(datagram(NEIGHBOR, 4000, VM, 7000), false));
	ck_assert(!carries(tunneled(datagram(NEIGHBOR, 4000, VM, 7000)), false));
	CHANGE(floating_ip(true));
	ck_assert(ends_up_carried(datagram(CLIENT, 4000, FLOATING, 7000), false));
	end_with_equal_counters();
}

static void give_snat(void)
{
	for (int i = 0; i < 2; i++) {
		struct agent_fixture *f = i == 0 ? &plain : &cached;
		fixture_add_snat(f, NULL);
		fixture_add_snat6(f, NULL);
		fixture_lease(f, addr("203.0.113.20"), backend(), 1024, 8, 1);
	}
	agent_cache_review(&cached.agent);
}

START_TEST(a_direct_flow_that_only_the_filters_have_seen_for_minutes_keeps_the_dip_beside_snat)
{
	const struct test_frame request = datagram(CLIENT, 4000, VM, 7000);
	const struct test_frame reply = datagram(VM, 7000, CLIENT, 4000);
	begin();
	ck_assert(ends_up_carried(request, false) && ends_up_carried(reply, true));
	for (uint32_t i = 0; i < DIRECT_SHORT_S + 10; i++) {
		ck_assert(send_to_both(request, false));
		pass_second();
	}
	give_snat();
	ck_assert(ends_up_carried(reply, true) && ends_up_carried(request, false));
	ck_assert_uint_eq(cached.agent.counters.snat_flows, 0);
	end_without_comparing();
}

START_TEST(snat_is_carried_until_the_vip_no_longer_lists_the_vm)
{
	begin();
	give_snat();
	struct test_frame first = datagram(VM, 7000, CLIENT, 4000);
	ck_assert(send_to_both(first, true) && agent_rig_process(&plain, &first, true));
	const uint16_t port = be16_to(load16(test_data(&first) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES)));
	const struct test_frame answer = tunneled(datagram(CLIENT, 4000, "203.0.113.20", port));
	rig_put(&rig, ADDRESS_SET_VIPS, addr("203.0.113.20"));
	ck_assert(ends_up_carried(answer, false) && ends_up_carried(datagram(VM, 7000, CLIENT, 4000), true));
	CHANGE(test_put_vip(fixture_service(addr("203.0.113.20"), addr(NEIGHBOR))));
	ck_assert(!carries(answer, false) && !carries(datagram(VM, 7000, CLIENT, 4000), true));
	end_without_comparing();
}

static void put_rules(const char *rules)
{
	CHANGE(test_put_group("shop", "g", rules));
	CHANGE(test_put_policy(backend(), "shop", "g"));
}

START_TEST(a_security_group_stops_what_the_filters_have_carried)
{
	struct talk t = open_connection();
	CHANGE(floating_ip(false));
	const struct test_frame in = tunneled(datagram(CLIENT, 4000, FLOATING, 7000));
	const struct test_frame out = datagram(VM, 7000, CLIENT, 4000);
	put_rules("in tcp 8080 from anywhere, in udp 7000 from anywhere");
	ck_assert(send_to_both(in, false) && ends_up_carried(out, true) && ends_up_carried(in, false));
	ck_assert(ends_up_carried(make(&t, false, TCP_ACK, 0), false));
	put_rules("in tcp 22 from anywhere");
	ck_assert(!carries(in, false) && !carries(out, true));
	ck_assert(!carries(make(&t, false, TCP_ACK, 0), false) && !carries(make(&t, true, TCP_ACK, 0), true));
	t.port++;
	ck_assert(!carries(make(&t, false, TCP_SYN, 0), false));
	end_without_comparing();
}

static void block(const char *rule)
{
	change(test_put_blocked(&plain.store.settings, rule), test_put_blocked(&cached.store.settings, rule));
}

START_TEST(a_rule_of_the_operator_stops_only_the_blocked_port_in_the_filters)
{
	for (int way = 0; way < 3; way++) {
		const struct test_frame blocked = datagram(VM, 7000, CLIENT, 19);
		const struct test_frame other = datagram(VM, 7000, CLIENT, 20);
		begin();
		if (way == 1)
			give_snat();
		if (way == 2)
			CHANGE(floating_ip(false));
		ck_assert(ends_up_carried(blocked, true) && ends_up_carried(other, true));
		block("out udp 19 to anywhere");
		ck_assert(!carries(blocked, true) && !send_to_both(blocked, true));
		ck_assert_uint_eq(cached.agent.counters.drops[DROP_BLOCKED], 1);
		ck_assert(ends_up_carried(other, true));
		end_without_comparing();
	}
}

START_TEST(a_closed_vm_stays_in_the_kernel)
{
	begin();
	CHANGE(test_put_closed(backend(), "shop"));
	CHANGE(test_put_closed(addr(NEIGHBOR), "shop"));
	warm_both_ports();
	run_whole((struct talk){ 1, 1000, IP_PROTO_TCP, .script = "SsADd" });
	ck_assert_uint_eq(totals.n_left, 0);
	ck_assert(send_to_both(datagram(NEIGHBOR, 4000, VM, 7000), false));
	ck_assert(ends_up_carried(datagram(VM, 7000, NEIGHBOR, 4000), true));
	ck_assert(ends_up_carried(datagram(NEIGHBOR, 4000, VM, 7000), false));
	for (int i = 0; i < 2; i++) {
		const struct change c = floating_ip(false);
		test_add_open(c.vip, "in udp 7001 from anywhere");
		fixture_change(i == 0 ? &plain : &cached, c);
	}
	agent_cache_review(&cached.agent);
	const struct test_frame in = tunneled(datagram(CLIENT, 4000, FLOATING, 7001));
	ck_assert(send_to_both(in, false) && ends_up_carried(datagram(VM, 7001, CLIENT, 4000), true));
	ck_assert(ends_up_carried(in, false));
	CHANGE(floating_ip(false));
	CHANGE(test_put_closed(addr(NEIGHBOR), "blog"));
	ck_assert(!carries(in, false) && !carries(datagram(NEIGHBOR, 4000, VM, 7000), false));
	end_without_comparing();
}

START_TEST(the_end_of_a_tracked_flow_closes_its_entry_under_the_floating_ip)
{
	begin();
	CHANGE(floating_ip(false));
	put_rules("in udp 7000 from anywhere");
	const struct test_frame in = tunneled(datagram(CLIENT, 4000, FLOATING, 7000));
	ck_assert(send_to_both(in, false) && send_to_both(datagram(VM, 7000, CLIENT, 4000), true));
	ck_assert(ends_up_carried(in, false));
	agent_flows_end(&cached.agent, reach_ref_of(&cached.agent, test_addr(backend()).bytes));
	ck_assert(!carries(in, false));
	end_without_comparing();
}

// The VM's replies must then leave with the VIP, and no longer with the floating IP.
START_TEST(a_flow_through_an_endpoint_takes_over_the_tuple_of_a_stateless_entry)
{
	for (int is_warm = 0; is_warm < 2; is_warm++) {
		begin();
		if (is_warm)
			warm_both_ports();
		CHANGE(floating_ip(false));
		ck_assert(ends_up_carried(datagram(VM, 5353, CLIENT, 4000), true));
		ck_assert(send_to_both(tunneled(datagram(CLIENT, 4000, VIP, 53)), false));
		ck_assert(send_to_both(datagram(VM, 5353, CLIENT, 4000), true));
		end_without_comparing();
	}
}

START_TEST(a_direct_connection_is_not_translated_by_the_record_of_an_earlier_one)
{
	begin();
	warm_both_ports();
	struct talk t = { 1, 1000, IP_PROTO_TCP, .script = "SsADdFfA" };
	run_whole(t);
	const struct test_tuple direct = { .src = addr(CLIENT), .dst = backend(), .src_port = 1000, .dst_port = 8080 };
	ck_assert(send_to_both(test_tcp(&direct, TCP_SYN, NULL, 0), false));
	ck_assert(send_to_both(make(&t, true, TCP_SYN | TCP_ACK, 0), true));
	ck_assert(send_to_both(test_tcp(&direct, TCP_ACK, NULL, 0), false));
	ck_assert(send_to_both(make(&t, true, TCP_ACK, 10), true));
	ck_assert(!carries(make(&t, false, TCP_SYN, 0), false)); // only the worker knows whether the tuple is free
	end_without_comparing();
}

START_TEST(a_flow_that_the_filters_have_opened_follows_an_answer_from_another_port)
{
	begin();
	warm_both_ports();
	const struct test_frame request = tunneled(datagram(CLIENT, 4000, VIP, 53));
	ck_assert(send_to_both(request, false) && totals.n_left == 0);
	ck_assert(send_to_both(datagram(VM, 40000, CLIENT, 4000), true));
	ck_assert(ends_up_carried(request, false));
	ck_assert_uint_eq(cached.agent.counters.flows_followed, 1);
	end_without_comparing();
}

static void list_both_vms(void)
{
	for (int i = 0; i < 2; i++) {
		struct vip_config *vip = test_empty_vip(addr(VIP));
		struct endpoint *e = test_add_endpoint(vip, IP_PROTO_TCP, 80, 0, backend(), 8080);
		e->dips = memory_resize(e->dips, 2, sizeof *e->dips);
		e->dips[e->n_dips++] =
			(struct endpoint_dip){ .dip = test_addr(addr("10.1.1.12")), .port = 8080, .weight = e->dips[0].weight };
		fixture_change(i == 0 ? &plain : &cached, test_put_valid_vip(vip));
	}
}

// The muxes send a connection's packets to its owner, which may have passed it to its neighbor.
START_TEST(a_packet_for_another_dip_sees_the_handshake_that_the_filters_have_carried)
{
	struct talk t = { 1, 1000, IP_PROTO_TCP, .script = "Ss" };
	begin();
	list_both_vms();
	warm_both_ports();
	ck_assert(step(&t));
	record_sync_catch_up(&cached.agent);
	ck_assert(step(&t) && totals.n_left == 0);
	struct test_frame ack = make(&t, false, TCP_ACK, 0);
	const uint32_t dst_offset = is_ip6 ? 24 : 16;
	const struct ip_addr other = test_addr(addr("10.1.1.12"));
	memcpy(test_data(&ack) + ETH_BYTES + dst_offset, other.bytes + (is_ip6 ? 0 : 12), is_ip6 ? 16 : 4);
	test_fix_checksums(&ack);
	ck_assert(send_to_both(ack, false));
	ck_assert_uint_eq(cached.agent.counters.handshakes_split, 0);
	end_without_comparing();
}

// A mux that is ahead of the agent may send a repeated SYN to the host's other DIP.
START_TEST(with_two_dips_of_an_endpoint_the_filters_open_only_the_flows_of_their_own_buckets)
{
	enum { N_SYNS = 200 };
	begin();
	CHANGE(fixture_cluster());
	list_both_vms();
	for (uint32_t port = 1; port <= N_SYNS; port++)
		run_whole((struct talk){ 1, (uint16_t)port, IP_PROTO_TCP, .script = "S" });
	ck_assert(totals.n_carried > N_SYNS / 4 && totals.n_left > N_SYNS / 4);
	end_without_comparing();
}

START_TEST(a_removed_dip_of_the_host_keeps_syns_with_the_worker_only_while_it_has_open_flows)
{
	begin();
	CHANGE(fixture_cluster());
	CHANGE(test_put_vip(fixture_service(addr(VIP), addr("10.1.1.12"))));
	struct talk old = { 1, 1000, .protocol = IP_PROTO_TCP };
	struct test_frame syn = make(&old, false, TCP_SYN, 0);
	const struct test_tuple to_vip = { addr(CLIENT), addr(VIP), 1000, .dst_port = 80 };
	const struct test_frame first = test_tcp(&to_vip, TCP_SYN, NULL, 0);
	struct test_frame tunnel = fixture_encapsulate(addr(MUX), addr("10.1.1.12"), &first);
	ck_assert_int_eq(fixture_inbound(&cached, &tunnel).verdict, AGENT_TO_VM);
	const char *const owners[] = { addr("10.1.1.12"), backend(), NULL };
	CHANGE(fixture_two_histories(addr(VIP), owners, owners));
	CHANGE(test_put_vip(fixture_service(addr(VIP), backend())));
	const struct addr_ref removed = reach_ref_of(&cached.agent, test_addr(addr("10.1.1.12")).bytes);
	ck_assert_uint_eq(agent_dip_flows(&cached.agent, removed), 1);
	for (uint16_t port = 1; port <= 2 * CACHE_HOT_PACKETS; port++)
		run_whole((struct talk){ 1, port, IP_PROTO_TCP, .script = "S" });
	ck_assert(!carries(syn, false));
	agent_flows_end(&cached.agent, removed);
	run_whole((struct talk){ 1, 2000, IP_PROTO_TCP, .script = "S" });
	pass_second();
	ck_assert(carries(syn, false));
	end_without_comparing();
}

START_TEST(a_vm_that_is_about_to_move_away_leaves_the_kernel_with_all_its_flows_in_the_table)
{
	struct talk t = open_connection();
	struct change dip = test_put_dip(backend(), "host1", "vm1");
	dip.dip = *store_lookup_dip(&cached.store, &dip.dip.dip);
	dip.dip.move =
		(struct dip_move){ .other_host = "host2", .other_interface = "vm9", .number = 1, .is_incoming = true };
	const uint32_t n_flows = cached.agent.flows.n_flows;
	fixture_change(&cached, dip);
	agent_cache_review(&cached.agent);
	ck_assert_uint_eq(cached.agent.flows.n_flows, n_flows + 1);
	ck_assert(!carries(make(&t, false, TCP_ACK, 0), false) && !carries(make(&t, true, TCP_ACK, 0), true));
	end_without_comparing();
}

START_TEST(a_vm_with_an_egress_limit_sends_through_the_worker)
{
	struct talk t = open_connection();
	struct change limits[2] = { test_put_policy(backend(), "shop", ""), test_put_policy(backend(), "shop", "") };
	limits[0].policy->egress_pps = limits[1].policy->egress_pps = 1000000;
	change(limits[0], limits[1]);
	ck_assert(!ends_up_carried(make(&t, true, TCP_ACK, 0), true));
	ck_assert(ends_up_carried(make(&t, false, TCP_ACK, 0), false));
	end_without_comparing();
}

START_TEST(a_port_that_closes_or_gets_another_interface_loses_its_permits)
{
	for (uint32_t index = 0; index <= RIG_OTHER_LINK; index += RIG_OTHER_LINK) {
		struct talk t = open_connection();
		cached.agent.links[0].index = index;
		agent_cache_review(&cached.agent);
		ck_assert(!carries(make(&t, false, TCP_ACK, 0), false) && !carries(make(&t, true, TCP_ACK, 0), true));
		end_without_comparing();
	}
}

START_TEST(large_frames_stay_with_the_worker_where_the_kernel_would_segment_them_badly)
{
	enum { WAS_TUNNELED = 0xa7e0 };
	struct talk t = open_connection();
	rig.action = CACHE_UNWRAP;
	ck_assert(rig_carries(&rig, make(&t, false, TCP_ACK, 1000), 100) && rig.last.skb.tc_index == WAS_TUNNELED);
	rig.action = CACHE_REPLY;
	ck_assert(rig_carries(&rig, make(&t, true, TCP_ACK, 1000), 48) &&
	          !rig_carries(&rig, make(&t, true, TCP_ACK, 1000), 47));
	struct test_frame forwarded = make(&t, true, TCP_ACK, 1000);
	static const struct __sk_buff was_tunneled = { .gso_size = 100, .tc_index = WAS_TUNNELED };
	(void)rig_filter(&rig, FILTER_FROM_VM, &forwarded, was_tunneled);
	ck_assert(rig.last.target.is_ingress);
	rig_hand_back(&rig, &forwarded);
	cached.agent.links[0].is_veth = false;
	agent_cache_review(&cached.agent);
	ck_assert(ends_up_carried(make(&t, false, TCP_ACK, 0), false));
	ck_assert_int_eq(rig_punt_reason(&rig, make(&t, false, TCP_ACK, 1000), 100), PUNT_LARGE_FRAME);
	end_without_comparing();
}

START_TEST(a_forged_punt_sequence_number_changes_no_lane)
{
	begin();
	for (uint32_t lane = 0; lane < 2; lane++) { // at least one of them is not that of the frame's flow
		const struct punt_seq forged = { .mark = PUNT_SEQ_MARK, .lane = lane & 1, .number = 5 };
		struct test_frame frame = datagram(VM, 7000, NEIGHBOR, 7001);
		memcpy(test_data(&frame), &forged, sizeof forged);
		ck_assert_int_eq(rig_filter(&rig, FILTER_FROM_VM, &frame, usual), TC_ACT_SHOT);
		rig.action = CACHE_REPLY;
		rig_hand_back(&rig, &frame);
	}
	const struct cache_lane *lanes = rig.filter_set.cache.control->lanes;
	ck_assert(lanes[0].done == 0 || lanes[1].done == 0);
	end_without_comparing();
}

// Returns the traits of the first report that the filters give to a new agent, or 0 if they give none.
static uint16_t fetch_first_report(void)
{
	struct cache_request q = { .ether_type = be16_from(CACHE_REQUEST_TYPE),
		                       .format = CACHE_REPORT_FORMAT,
		                       .report.traits = CACHE_OF_VM };
	struct test_frame frame = { .offset = TEST_HEADROOM, .len = sizeof q };
	memcpy(test_data(&frame), &q, sizeof q);
	(void)rig_filter(&rig, FILTER_SEND, &frame, usual);
	memcpy(&q, test_data(&frame), sizeof q);
	return q.format != 0 ? q.report.traits : 0;
}

START_TEST(the_next_agent_gets_the_report_of_a_vms_flow)
{
	begin();
	warm_both_ports();
	agent_rig_sweep(&rig, &cached);
	run_whole((struct talk){ 1, 1000, IP_PROTO_TCP, .script = "SsA" });
	ck_assert_uint_eq(fetch_first_report(), CACHE_OPENED | CACHE_OF_VM);
	end_without_comparing();
}

int main(void)
{
	const TTest *const tests[] = { a_carried_packet_goes_to_the_vm_as_from_its_gateway,
		                           a_packet_for_another_dip_sees_the_handshake_that_the_filters_have_carried,
		                           no_other_vm_and_not_the_machine_can_send_by_a_vms_permit_or_entry,
		                           a_floating_ip_and_the_dip_itself_are_carried_in_both_directions,
		                           only_a_direct_vip_is_carried_without_a_tunnel,
		                           a_direct_flow_that_only_the_filters_have_seen_for_minutes_keeps_the_dip_beside_snat,
		                           snat_is_carried_until_the_vip_no_longer_lists_the_vm,
		                           a_security_group_stops_what_the_filters_have_carried,
		                           a_rule_of_the_operator_stops_only_the_blocked_port_in_the_filters,
		                           a_closed_vm_stays_in_the_kernel,
		                           the_end_of_a_tracked_flow_closes_its_entry_under_the_floating_ip,
		                           a_flow_through_an_endpoint_takes_over_the_tuple_of_a_stateless_entry,
		                           a_direct_connection_is_not_translated_by_the_record_of_an_earlier_one,
		                           a_flow_that_the_filters_have_opened_follows_an_answer_from_another_port,
		                           with_two_dips_of_an_endpoint_the_filters_open_only_the_flows_of_their_own_buckets,
		                           a_removed_dip_of_the_host_keeps_syns_with_the_worker_only_while_it_has_open_flows,
		                           a_vm_that_is_about_to_move_away_leaves_the_kernel_with_all_its_flows_in_the_table,
		                           a_vm_with_an_egress_limit_sends_through_the_worker,
		                           a_port_that_closes_or_gets_another_interface_loses_its_permits,
		                           large_frames_stay_with_the_worker_where_the_kernel_would_segment_them_badly,
		                           a_forged_punt_sequence_number_changes_no_lane,
		                           the_next_agent_gets_the_report_of_a_vms_flow };
	agent_rig_serves_vm = true;
	const int status = suite_run("VMs, IPv4", tests, sizeof tests / sizeof *tests);
	is_ip6 = true;
	return suite_run("VMs, IPv6", tests, sizeof tests / sizeof *tests) | status;
}
