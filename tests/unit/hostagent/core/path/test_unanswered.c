// A client that always asks from the same UDP port: when its flow stays with its VM, and when it goes to another one.
#include <stdio.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/packet/icmp.h"
#include "hostagent/core/chain/chain.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/conntrack/unanswered.h"
#include "common/packet/ethernet.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT "198.51.100.7"
#define VIP "203.0.113.10"
#define DIP "10.1.1.11"
#define OTHER "10.1.2.11" // of host2
#define PORT 40000

static struct agent_fixture f;
static bool is_ip6;

static const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

// Who gets new flows: of each generation the DIPs.
static void set_generations(const char *first, const char *second)
{
	char texts[2][64];
	const char *const lists[] = { first, second };
	for (uint32_t i = 0; i < 2; i++) {
		const char *next = strchr(lists[i], ' ');
		snprintf(texts[i], sizeof texts[i], "%s%s%s", addr(next == NULL ? lists[i] : DIP), next == NULL ? "" : " ",
		         next == NULL ? "" : addr(next + 1));
	}
	const char *const generations[] = { texts[0], texts[1], NULL };
	fixture_change(&f, fixture_history(addr(VIP), IP_PROTO_UDP, 53, generations));
}

static void set_up(bool is_of_ip6)
{
	is_ip6 = is_of_ip6;
	fixture_init(&f, 64);
	if (is_ip6)
		fixture_add_ip6(&f);
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, fixture_keys());
}

static struct agent_packet client_asks(uint16_t port)
{
	static struct test_frame frame;
	struct test_tuple t = { .src = addr(CLIENT), .dst = addr(VIP), .src_port = port, .dst_port = 53 };
	struct test_frame inner = test_udp(&t, "a question of many bytes", 24);
	frame = fixture_encapsulate(addr("10.0.0.31"), addr(DIP), &inner);
	return fixture_inbound(&f, &frame);
}

static struct test_tuple answer_to(uint16_t port)
{
	struct test_tuple t = vm_tuple(DIP, 5353, CLIENT, port);
	t.src = addr(DIP);
	t.dst = addr(CLIENT);
	return t;
}

static void vm_answers(uint16_t port)
{
	struct test_tuple t = answer_to(port);
	struct test_frame frame = test_udp(&t, "an answer of many bytes", 23);
	ck_assert_int_eq(fixture_outbound(&f, 0, &frame).verdict, AGENT_TO_UPLINK);
}

static struct addr_ref ref(const char *ip4)
{
	return is_ip6 ? agent_lookup_handle(&f.agent, test_ip6(fixture_ip6(ip4))) : test_ref4(ip4);
}

static struct snat_order service(void)
{
	return (struct snat_order){
		.kind = SNAT_ORDER_HEALTH, .vip = ref(VIP), .dip = ref(DIP), .first_port = 53, .protocol = IP_PROTO_UDP
	};
}

static void order_health(enum service_health health)
{
	struct snat_order order = service();
	order.health = (uint8_t)health;
	agent_snat_order(&f.agent, &order);
}

static void probe_says(enum service_health health)
{
	order_health(health);
	agent_expire_flows(&f.agent, f.agent.now, 10000);
}

static void expect_here(uint16_t port)
{
	char got[400];
	struct agent_packet p = client_asks(port);
	ck_assert_msg(p.verdict == AGENT_TO_VM && p.port == 0, "want the VM, got %s", fixture_text(&p, got, sizeof got));
	ck_assert(test_checksums_ok(p.frame, p.len, NULL));
}

// To host2, which is asked whether it knows the flow.
static void expect_other(uint16_t port)
{
	char got[400];
	struct agent_packet p = client_asks(port);
	fixture_text(&p, got, sizeof got);
	ck_assert_msg(p.verdict == AGENT_TO_UPLINK && strstr(got, addr(OTHER)) != NULL, "want host2, got %s", got);
}

static void begin_answered(bool is_of_ip6)
{
	set_up(is_of_ip6);
	expect_here(PORT);
	vm_answers(PORT);
}

START_TEST(a_client_of_an_unhealthy_vm_goes_to_another_with_its_next_packet)
{
	for (int i = 0; i < 2; i++) {
		begin_answered(i == 1);
		probe_says(SERVICE_DOUBTED);
		expect_here(PORT);
		probe_says(SERVICE_ILL);
		expect_here(PORT); // the managers have not said yet where to
		set_generations(DIP, OTHER);
		expect_other(PORT);
		ck_assert_uint_eq(f.agent.counters.flows_left_lost, 1);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_vm_that_answers_though_its_probe_fails_keeps_its_clients)
{
	begin_answered(false);
	probe_says(SERVICE_DOUBTED);
	expect_here(PORT);
	vm_answers(PORT);
	probe_says(SERVICE_ILL);
	set_generations(DIP, OTHER);
	for (int i = 0; i < 100; i++) {
		expect_here(PORT);
		vm_answers(PORT);
		fixture_pass(&f, 1);
	}
	fixture_fini(&f);
}
END_TEST

START_TEST(who_is_well_again_keeps_the_clients_that_were_silent)
{
	begin_answered(false);
	probe_says(SERVICE_DOUBTED);
	probe_says(SERVICE_ILL);
	probe_says(SERVICE_WELL);
	set_generations(OTHER, DIP);
	expect_here(PORT);
	vm_answers(PORT);
	ck_assert_int_eq(flow_entry_state(&f.agent.flows.entries[0]), FLOW_UDP);
	fixture_fini(&f);
}
END_TEST

START_TEST(what_is_never_answered_leaves_a_drained_vm_and_no_other)
{
	enum { N = 16 };
	set_up(false);
	for (uint32_t i = 0; i < N; i++)
		expect_here((uint16_t)(PORT + i));
	set_generations(DIP, "10.1.1.11 10.1.2.11"); // some of their buckets are host2's by now
	uint32_t n_elsewhere = 0;
	for (uint32_t i = 0; i < N; i++)
		n_elsewhere += chain_owner_of(&f.agent, &f.agent.flows.entries[i]) == CHAIN_ELSEWHERE;
	ck_assert_uint_gt(n_elsewhere, 0);
	for (uint32_t second = 0; second < 100; second++) {
		for (uint32_t i = 0; i < N; i++)
			expect_here((uint16_t)(PORT + i));
		fixture_pass(&f, 1);
	}
	set_generations(DIP, OTHER);
	fixture_pass(&f, 1); // a sweep
	for (uint32_t i = 0; i < N; i++)
		expect_other((uint16_t)(PORT + i));
	ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_that_no_longer_answers_loses_its_client_after_half_a_minute)
{
	begin_answered(true);
	set_generations(DIP, OTHER); // drained, say
	for (int i = 0; i < 100; i++) {
		fixture_pass(&f, 1);
		expect_here(PORT);
		vm_answers(PORT);
	}
	fixture_pass(&f, 1);
	expect_here(PORT);
	fixture_pass(&f, 29);
	expect_here(PORT);
	fixture_pass(&f, 1);
	expect_other(PORT);
	ck_assert_uint_eq(f.agent.counters.flows_left_silent, 1);
	fixture_fini(&f);
}
END_TEST

// Syslog over DTLS is answered once. Its bucket is another DIP's by now, which does not know its keys.
START_TEST(silence_alone_is_no_reason_to_leave_a_vm_that_gets_new_flows)
{
	enum { N = 16 };
	set_up(false);
	for (uint32_t i = 0; i < N; i++) {
		expect_here((uint16_t)(PORT + i));
		vm_answers((uint16_t)(PORT + i));
	}
	set_generations(DIP, "10.1.1.11 10.1.2.11");
	for (uint32_t second = 0; second < 100; second++) {
		fixture_pass(&f, 1);
		for (uint32_t i = 0; i < N; i++)
			expect_here((uint16_t)(PORT + i));
	}
	fixture_fini(&f);
}
END_TEST

// ESP, to the endpoint for all protocols.
START_TEST(what_has_no_ports_moves_likewise)
{
	static const uint8_t payload[40] = { 0 };
	set_up(false);
	struct vip_config *vip = vip_config_clone(store_vip(&f.store, 0));
	vip->endpoints = memory_resize(vip->endpoints, vip->n_endpoints + 1, sizeof *vip->endpoints);
	struct endpoint *e = &vip->endpoints[vip->n_endpoints++];
	*e = (struct endpoint){ .name = "rest", .protocol = IP_PROTO_ANY, .n_dips = 1 };
	e->dips = memory_array(1, sizeof *e->dips);
	e->dips[0] = (struct endpoint_dip){ .dip = test_addr(DIP), .weight = 1 };
	fixture_change(&f, test_put_vip(vip));
	struct test_tuple t = { .src = CLIENT, .dst = VIP };
	struct test_frame inner = test_ip_proto(&t, 50, payload, sizeof payload);
	struct test_frame frame = fixture_encapsulate("10.0.0.31", DIP, &inner);
	struct test_frame next = frame;
	ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_VM);
	struct snat_order order = {
		.kind = SNAT_ORDER_HEALTH, .vip = ref(VIP), .dip = ref(DIP), .protocol = IP_PROTO_ANY, .health = SERVICE_ILL
	};
	agent_snat_order(&f.agent, &order);
	agent_expire_flows(&f.agent, f.agent.now, 10000);
	static const char *const generations[] = { DIP, OTHER, NULL };
	fixture_change(&f, fixture_history(VIP, IP_PROTO_ANY, 0, generations));
	ck_assert_int_eq(fixture_inbound(&f, &next).verdict, AGENT_TO_UPLINK);
	ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(where_the_bucket_is_the_vms_own_its_client_stays)
{
	begin_answered(false);
	probe_says(SERVICE_DOUBTED);
	probe_says(SERVICE_ILL); // and so are all others
	set_generations(OTHER, DIP);
	for (int i = 0; i < 100; i++) {
		fixture_pass(&f, 1);
		expect_here(PORT);
	}
	fixture_fini(&f);
}
END_TEST

static void vm_refuses(uint8_t code)
{
	struct test_tuple t = { .src = addr(CLIENT), .dst = addr(DIP), .src_port = PORT, .dst_port = 5353 };
	struct test_frame about = test_udp(&t, "a question", 10);
	struct test_tuple back = answer_to(0);
	struct test_frame error =
		test_icmp_error(&back, is_ip6 ? ICMP6_UNREACHABLE : ICMP_UNREACHABLE, code, &about, UINT32_MAX);
	ck_assert_int_eq(fixture_outbound(&f, 0, &error).verdict, AGENT_TO_UPLINK);
}

START_TEST(a_vm_that_refuses_a_packet_loses_its_client)
{
	for (int i = 0; i < 2; i++) {
		begin_answered(i == 1);
		vm_refuses(is_ip6 ? ICMP6_PORT_UNREACHABLE : ICMP_PORT_UNREACHABLE);
		expect_here(PORT); // there is no other
		set_generations(DIP, OTHER);
		vm_refuses(is_ip6 ? ICMP6_ADMIN_PROHIBITED : ICMP_FRAGMENTATION_NEEDED);
		expect_here(PORT);
		vm_refuses(is_ip6 ? ICMP6_PORT_UNREACHABLE : ICMP_PORT_UNREACHABLE);
		expect_other(PORT);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_vm_without_an_interface_loses_its_client_after_one_packet)
{
	begin_answered(false);
	set_generations(DIP, OTHER);
	f.agent.port_is_open[0] = false;
	ck_assert_int_eq(client_asks(PORT).reason, DROP_VM_NOT_READY);
	expect_other(PORT);
	fixture_fini(&f);
}
END_TEST

// The interface may vanish here before the new host has claimed the VM.
START_TEST(a_vm_that_migrates_keeps_its_client)
{
	begin_answered(false);
	set_generations(DIP, OTHER);
	const struct ip_addr dip = test_addr(DIP);
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &dip), .dip = *store_lookup_dip(&f.store, &dip) };
	c.dip.move = (struct dip_move){
		.number = 1 << MOVE_SWITCH_BITS, .other_host = "host2", .other_interface = "vm9", .is_incoming = true
	};
	fixture_change(&f, c);
	f.agent.port_is_open[0] = false;
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(client_asks(PORT).reason, DROP_VM_NOT_READY);
	ck_assert_int_eq(flow_entry_state(&f.agent.flows.entries[0]), FLOW_UDP);
	fixture_fini(&f);
}
END_TEST

// An agent that was started anew opens one port after the other, while packets come already.
START_TEST(a_vm_whose_port_is_not_open_yet_keeps_its_client)
{
	begin_answered(false);
	set_generations(DIP, OTHER);
	f.agent.port_is_open[0] = f.agent.port_was_open[0] = false;
	ck_assert_int_eq(client_asks(PORT).reason, DROP_VM_NOT_READY);
	f.agent.port_is_open[0] = true;
	expect_here(PORT);
	fixture_fini(&f);
}
END_TEST

static void expect_states(enum flow_state want)
{
	for (uint32_t i = 0; i < f.agent.flows.high_water; i++) {
		enum flow_state got = flow_entry_state(&f.agent.flows.entries[i]);
		ck_assert_msg(got == want, "flow %u: %s, want %s", i, flow_state_name(got), flow_state_name(want));
	}
}

// A large table takes some turns of the worker, in which the next word may come.
START_TEST(each_flow_hears_all_words_in_their_order_wherever_the_pass_is)
{
	enum { N = 50 };
	for (uint32_t n_between = 0; n_between <= N; n_between++) {
		set_up(false);
		for (uint32_t i = 0; i < N; i++) {
			expect_here((uint16_t)(PORT + i));
			vm_answers((uint16_t)(PORT + i));
		}
		order_health(SERVICE_DOUBTED);
		unanswered_go_on(&f.agent, n_between);
		order_health(SERVICE_ILL);
		unanswered_go_on(&f.agent, N);
		expect_states(FLOW_UDP_LOST);
		order_health(SERVICE_WELL);
		unanswered_go_on(&f.agent, n_between);
		order_health(SERVICE_DOUBTED);
		unanswered_go_on(&f.agent, N);
		expect_states(FLOW_UDP_IN); // nothing was heard of the VM since it was lost
		ck_assert_uint_eq(f.agent.unanswered.n_services, 0);
		fixture_fini(&f);
	}
}
END_TEST

// More services than the pass over the table can keep in mind; one of them is the client's.
START_TEST(many_probes_that_fail_at_once_are_all_heard)
{
	begin_answered(false);
	for (uint32_t i = 0; i < 10 * UNANSWERED_SLOTS; i++) {
		struct snat_order other = { .kind = SNAT_ORDER_HEALTH,
			                        .vip = test_ref4(VIP),
			                        .dip = test_ref4(DIP),
			                        .first_port = (uint16_t)(1000 + i),
			                        .protocol = IP_PROTO_UDP,
			                        .health = SERVICE_ILL };
		agent_snat_order(&f.agent, &other);
		if (i == 5 * UNANSWERED_SLOTS)
			for (enum service_health health = SERVICE_DOUBTED; health <= SERVICE_ILL; health++)
				order_health(health);
	}
	agent_expire_flows(&f.agent, f.agent.now, 10000);
	set_generations(DIP, OTHER);
	expect_other(PORT);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent unanswered", a_vm_whose_port_is_not_open_yet_keeps_its_client,
           each_flow_hears_all_words_in_their_order_wherever_the_pass_is,
           silence_alone_is_no_reason_to_leave_a_vm_that_gets_new_flows, what_has_no_ports_moves_likewise,
           a_client_of_an_unhealthy_vm_goes_to_another_with_its_next_packet,
           a_vm_that_answers_though_its_probe_fails_keeps_its_clients,
           who_is_well_again_keeps_the_clients_that_were_silent,
           what_is_never_answered_leaves_a_drained_vm_and_no_other,
           a_vm_that_no_longer_answers_loses_its_client_after_half_a_minute,
           where_the_bucket_is_the_vms_own_its_client_stays, a_vm_that_refuses_a_packet_loses_its_client,
           a_vm_that_migrates_keeps_its_client, a_vm_without_an_interface_loses_its_client_after_one_packet,
           many_probes_that_fail_at_once_are_all_heard)
