// What tests/golden/agent-walls.golden cannot show: counters, limits, time, large frames, and a restart.
#include "hostagent/core/path/filter/filter.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define VM "10.1.1.11"
#define PEER "10.1.2.11"
#define N_FLOWS 32768

static struct agent_fixture f;
static struct refusal_log refusals[2];

static void begin(const char *rules)
{
	fixture_init(&f, N_FLOWS);
	f.agent.refusals = memset(refusals, 0, sizeof refusals);
	fixture_change(&f, test_put_group("shop", "a", rules));
	fixture_change(&f, test_put_group("shop", "b", ""));
	fixture_change(&f, test_put_policy(VM, "shop", "a b"));
}

static enum drop_reason comes(uint16_t from, uint16_t to)
{
	struct test_frame frame =
		test_udp(&(struct test_tuple){ .src = PEER, .dst = VM, .src_port = from, .dst_port = to }, NULL, 8);
	return fixture_inbound(&f, &frame).reason;
}

// 1,000 bytes of IP.
static enum drop_reason leaves(uint16_t vm, uint16_t from, uint16_t to)
{
	const struct test_tuple t = vm_tuple(vm == 0 ? VM : "10.1.1.12", from, PEER, to);
	struct test_frame frame = test_udp(&t, NULL, 972);
	return fixture_outbound(&f, vm, &frame).reason;
}

static void pass_us(uint64_t us)
{
	agent_set_now(&f.agent, mono_add_us(f.agent.now, us));
}

START_TEST(refusals_count_for_each_group_and_outlast_changes)
{
	struct refusal last[REFUSALS_KEPT];
	begin("");
	ck_assert_int_eq(comes(1, 53), DROP_GROUP_IN);
	ck_assert_int_eq(leaves(0, 1, 123), DROP_GROUP_OUT);
	fixture_change(&f, test_put_group("shop", "a", "in tcp 1 from anywhere"));
	pass_us(2000000);
	ck_assert_int_eq(comes(2, 53), DROP_GROUP_IN);
	for (uint32_t i = 0; i < 2; i++)
		ck_assert(f.config->walls->tallies[i]->refusals.n_in == 2 && f.config->walls->tallies[i]->refusals.n_out == 1);
	ck_assert_uint_eq(refusal_log_read(&refusals[0], f.agent.now, last), 2);
	ck_assert(last[0].port == 53 && last[0].n_packets == 2 && last[0].direction == RULE_IN && last[0].age_ms == 0);
	ck_assert(last[1].port == 123 && last[1].age_ms == 2000 && strcmp(last[1].reason, "group_out") == 0);
	for (uint16_t port = 1001; port <= 1100; port++)
		(void)comes(1, port);
	ck_assert_uint_eq(refusal_log_read(&refusals[0], f.agent.now, last), REFUSALS_KEPT / 2 + 1);
	ck_assert(last[0].port == 1100 && last[REFUSALS_KEPT / 2].port == 123);
	fixture_fini(&f);
}
END_TEST

// Each tenant's groups are numbered from 0.
START_TEST(connections_that_a_rule_has_cut_off_do_not_hide_other_refusals)
{
	struct refusal last[REFUSALS_KEPT];
	begin("");
	ck_assert_int_eq(leaves(0, 1, 123), DROP_GROUP_OUT);
	for (uint16_t i = 1; i <= 100; i++) {
		char client[IP_ADDR_TEXT_BYTES];
		text_format(client, sizeof client, "198.51.100.%u", i);
		const struct test_tuple t = vm_tuple(VM, 9000, client, 35000 + i);
		struct test_frame frame = test_tcp(&t, TCP_FIN | TCP_ACK, nullptr, 0);
		ck_assert_int_eq(fixture_outbound(&f, 0, &frame).reason, DROP_GROUP_OUT);
	}
	ck_assert_uint_eq(refusal_log_read(&refusals[0], f.agent.now, last), REFUSALS_KEPT / 2 + 1);
	ck_assert_uint_eq(last[REFUSALS_KEPT / 2].port, 123);
	for (uint16_t port = 1; port <= 8; port++)
		ck_assert_int_eq(comes(1, port), DROP_GROUP_IN);
	ck_assert_uint_eq(refusal_log_read(&refusals[0], f.agent.now, last), REFUSALS_KEPT);
	ck_assert_uint_eq(last[REFUSALS_KEPT - 1].port, 35093);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_group_of_another_tenant_is_none_of_ones_own)
{
	begin("in udp 53 from group a");
	fixture_change(&f, test_put_group("other", "a", ""));
	fixture_change(&f, test_put_group("other", "b", ""));
	fixture_change(&f, test_put_policy(PEER, "other", "a b"));
	ck_assert_int_eq(comes(1, 53), DROP_GROUP_IN);
	fixture_change(&f, test_put_policy(PEER, "shop", "a"));
	ck_assert_int_eq(comes(1, 53), DROP_NONE);
	fixture_fini(&f);
}
END_TEST

START_TEST(forbidden_flows_end_in_half_a_second_however_often_the_walls_change)
{
	begin("in udp 53-54 from anywhere");
	for (uint16_t port = 1; port <= 20000; port++)
		ck_assert_int_eq(comes(port, 53 + port % 2), DROP_NONE);
	for (uint32_t us = 0; us <= REVIEW_US; us += 10000) {
		const uint32_t n_before = f.agent.flows.n_flows;
		fixture_change(&f, test_put_group("shop", "a", "in udp 53 from anywhere"));
		(void)agent_review_flows(&f.agent);
		ck_assert_uint_lt(n_before - f.agent.flows.n_flows, 500); // no long pause
		pass_us(10000);
	}
	ck_assert_uint_eq(f.agent.counters.flows_forbidden, 10000);
	ck_assert(leaves(0, 53, 2) == DROP_NONE && leaves(0, 54, 1) == DROP_GROUP_OUT);
	fixture_fini(&f);
}
END_TEST

START_TEST(the_next_process_knows_who_began_a_connection)
{
	struct flow_table next;
	begin("out udp to anywhere");
	fixture_add_snat(&f, NULL);
	ck_assert_int_eq(leaves(0, 4000, 9), DROP_NONE);
	ck_assert_int_eq(
		flow_table_attach(&next, f.block, flow_table_bytes(N_FLOWS), N_FLOWS, TEST_OWNER, f.handles, f.agent.now, NULL),
		0);
	agent_use_flows(&f.agent, &next);
	agent_snat_order(&f.agent, &(struct snat_order){ .kind = SNAT_ORDER_REBUILD });
	fixture_pass(&f, 1);
	ck_assert_int_eq(comes(9, 4000), DROP_NONE);
	fixture_pass(&f, 310);
	ck_assert_int_eq(comes(9, 4000), DROP_GROUP_IN);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_large_frame_passes_whole_or_is_refused_as_its_packets)
{
	begin("in tcp 22 from anywhere");
	for (uint16_t port = 22; port <= 23; port++) {
		struct test_frame frame = test_tcp(
			&(struct test_tuple){ .src = PEER, .dst = VM, .src_port = 40000, .dst_port = port }, TCP_ACK, NULL, 1000);
		struct agent_packet p = { .frame = test_data(&frame), .len = frame.len | AGENT_LARGE, .segment_bytes = 100 };
		agent_inbound(&f.agent, &p, 1);
		ck_assert_int_eq(p.verdict, port == 22 ? AGENT_TO_VM : AGENT_DROP);
	}
	ck_assert_uint_eq(f.agent.counters.inbound_plain_packets, 10);
	ck_assert_uint_eq(f.agent.counters.drops[DROP_GROUP_IN], 10);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_dip_sends_as_much_as_its_own_limit_or_the_clusters_allows)
{
	struct change own = test_put_policy(VM, "", "");
	struct change all = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	uint32_t n[2] = { 0 };
	own.policy->egress_pps = 100000;
	own.policy->egress_bps = 8 * 2000000;
	all.settings.egress_pps = 1000;
	fixture_init(&f, N_FLOWS);
	fixture_change(&f, own);
	fixture_change(&f, all);
	for (uint32_t i = 0; i < 10000; i++, pass_us(100))
		for (uint16_t vm = 0; vm < 2; vm++)
			n[vm] += leaves(vm, 1, 9) == DROP_NONE;
	ck_assert_uint_eq(n[0], 2200); // a second, and the burst
	ck_assert_uint_eq(n[1], 1100);
	ck_assert_uint_eq(f.agent.counters.drops[DROP_OVER_DIP_BPS], 10000 - n[0]);
	ck_assert_uint_eq(f.agent.counters.drops[DROP_OVER_DIP_PPS], 10000 - n[1]);
	fixture_fini(&f);
}
END_TEST

START_TEST(probes_pass_groups_and_limits)
{
	struct change own = test_put_policy(VM, "shop", "a");
	const struct test_tuple t = vm_tuple(VM, 8080, FIXTURE_PROBE_ADDRESS, 40000);
	own.policy->egress_pps = 1;
	begin("");
	fixture_change(&f, own);
	for (uint32_t i = 0; i < 10; i++) {
		struct test_frame probe = test_tcp(
			&(struct test_tuple){ .src = FIXTURE_PROBE_ADDRESS, .dst = VM, .src_port = 40000, .dst_port = 8080 },
			TCP_SYN, NULL, 0);
		struct test_frame answer = test_tcp(&t, TCP_SYN | TCP_ACK, NULL, 0);
		ck_assert_int_eq(fixture_from_host(&f, &probe).verdict, AGENT_TO_VM);
		ck_assert_int_eq(fixture_outbound(&f, 0, &answer).verdict, AGENT_TO_TAP);
	}
	fixture_fini(&f);
}
END_TEST

// ---- closed VMs ----

#define CLIENT "198.51.100.7"
#define FLOATING "203.0.113.90"

static enum drop_reason tcp_comes(const char *src, uint16_t from, const char *dst, uint16_t to, uint8_t flags)
{
	const struct test_tuple t = { .src = src, .dst = dst, .src_port = from, .dst_port = to };
	struct test_frame frame = test_tcp(&t, flags, nullptr, 0);
	if (strcmp(dst, VM) != 0)
		frame = fixture_encapsulate("10.0.0.31", VM, &frame);
	return fixture_inbound(&f, &frame).reason;
}

static enum drop_reason tcp_leaves(uint16_t from, const char *dst, uint16_t to, uint8_t flags)
{
	const struct test_tuple t = vm_tuple(VM, from, dst, to);
	struct test_frame frame = test_tcp(&t, flags, nullptr, 0);
	return fixture_outbound(&f, 0, &frame).reason;
}

static void put_floating_ip(const char *rule)
{
	struct vip_config *vip = test_empty_vip(FLOATING);
	vip->vm.dip = test_addr(VM);
	if (rule != nullptr)
		test_add_open(vip, rule);
	fixture_change(&f, test_put_valid_vip(vip));
	fixture_pass(&f, 1);
}

START_TEST(a_closed_vm_admits_its_tenant_its_endpoints_and_replies)
{
	struct refusal last[REFUSALS_KEPT];
	begin("");
	fixture_change(&f, test_put_closed(VM, "shop"));
	ck_assert_int_eq(comes(1, 53), DROP_VM_CLOSED);
	ck_assert_uint_eq(refusal_log_read(&refusals[0], f.agent.now, last), 1);
	ck_assert(last[0].direction == RULE_IN && last[0].port == 53 && strcmp(last[0].reason, "vm_closed") == 0);
	fixture_change(&f, test_put_closed(PEER, "other"));
	ck_assert_int_eq(comes(1, 53), DROP_VM_CLOSED);
	ck_assert(leaves(0, 4000, 9) == DROP_NONE && comes(9, 4000) == DROP_NONE);
	fixture_change(&f, test_put_policy(PEER, "shop", "a"));
	ck_assert_int_eq(comes(1, 53), DROP_NONE);
	ck_assert_int_eq(tcp_comes(CLIENT, 40000, "203.0.113.10", 80, TCP_SYN), DROP_NONE);
	ck_assert_int_eq(tcp_comes(CLIENT, 40001, VM, 8080, TCP_SYN), DROP_VM_CLOSED);

	const struct test_tuple local = vm_tuple("10.1.1.12", 4000, VM, 22);
	struct test_frame frame = test_tcp(&local, TCP_SYN, nullptr, 0);
	ck_assert_int_eq(fixture_outbound(&f, 1, &frame).reason, DROP_VM_CLOSED);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_floating_ip_opens_only_the_ports_that_it_names)
{
	begin("");
	fixture_change(&f, test_put_closed(VM, "shop"));
	put_floating_ip(nullptr);
	ck_assert_int_eq(tcp_comes(CLIENT, 40000, FLOATING, 22, TCP_SYN), DROP_VM_CLOSED);
	ck_assert_int_eq(tcp_leaves(40000, CLIENT, 443, TCP_SYN), DROP_NONE);
	ck_assert_int_eq(tcp_comes(CLIENT, 443, FLOATING, 40000, TCP_SYN | TCP_ACK), DROP_NONE);
	put_floating_ip("in tcp 22 from anywhere");
	ck_assert_int_eq(tcp_comes(CLIENT, 40000, FLOATING, 23, TCP_SYN), DROP_VM_CLOSED);
	ck_assert_int_eq(tcp_comes(CLIENT, 40000, FLOATING, 22, TCP_SYN), DROP_NONE);
	ck_assert_int_eq(tcp_leaves(22, CLIENT, 40000, TCP_SYN | TCP_ACK), DROP_NONE);
	ck_assert_int_eq(tcp_comes(CLIENT, 40000, FLOATING, 22, TCP_ACK), DROP_NONE);
	put_floating_ip(nullptr);
	ck_assert_int_eq(tcp_comes(CLIENT, 40000, FLOATING, 22, TCP_ACK), DROP_VM_CLOSED);
	put_floating_ip("in tcp 22 from anywhere");
	fixture_change(&f, test_put_policy(VM, "shop", "a"));
	ck_assert_int_eq(tcp_comes(CLIENT, 40002, FLOATING, 22, TCP_SYN), DROP_GROUP_IN);
	fixture_fini(&f);
}
END_TEST

START_TEST(closing_a_vm_ends_only_the_connections_of_strangers)
{
	fixture_init(&f, N_FLOWS);
	fixture_change(&f, test_put_policy(VM, "shop", ""));
	fixture_change(&f, test_put_policy(PEER, "shop", ""));
	fixture_change(&f, test_put_closed(VM, "shop"));
	ck_assert_int_eq(tcp_comes(CLIENT, 40000, VM, 22, TCP_ACK), DROP_VM_CLOSED);
	ck_assert_int_eq(tcp_comes(PEER, 40000, VM, 22, TCP_ACK), DROP_NONE);
	ck_assert_int_eq(tcp_comes(CLIENT, 443, VM, 40000, TCP_ACK), DROP_NONE); // as a keep-alive
	ck_assert(tcp_leaves(40000, CLIENT, 443, TCP_ACK) == DROP_NONE && f.agent.flows.n_flows == 2);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("walled", a_closed_vm_admits_its_tenant_its_endpoints_and_replies,
           a_floating_ip_opens_only_the_ports_that_it_names, closing_a_vm_ends_only_the_connections_of_strangers,
           refusals_count_for_each_group_and_outlast_changes,
           connections_that_a_rule_has_cut_off_do_not_hide_other_refusals,
           a_group_of_another_tenant_is_none_of_ones_own,
           forbidden_flows_end_in_half_a_second_however_often_the_walls_change,
           the_next_process_knows_who_began_a_connection, a_large_frame_passes_whole_or_is_refused_as_its_packets,
           a_dip_sends_as_much_as_its_own_limit_or_the_clusters_allows, probes_pass_groups_and_limits)
