// RST-on-idle: the VM is asked for its numbers, and each end gets a RST with the one that it expects.
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/hostagent/fixture.h"

#define CLIENT "198.51.100.7"
#define TCP_S 600u
#define VM_SEQ 1111u // what the client expects
#define VM_ACK 2222u // what the VM expects

static struct agent_fixture f;

static const char *of_family(const char *ip4, bool is_ip6)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static struct agent_packet client_sends(uint8_t flags, bool is_ip6)
{
	static struct test_frame frame;
	struct test_tuple t = {
		.src = of_family(CLIENT, is_ip6), .dst = of_family("203.0.113.10", is_ip6), .src_port = 40000, .dst_port = 80
	};
	struct test_frame inner = test_tcp(&t, flags, NULL, 0);
	frame = fixture_encapsulate(of_family("10.0.0.31", is_ip6), of_family("10.1.1.11", is_ip6), &inner);
	return fixture_inbound(&f, &frame);
}

static struct agent_packet vm_sends(uint8_t flags, uint32_t n_bytes, bool is_ip6)
{
	static struct test_frame frame;
	struct test_tuple t = vm_tuple("10.1.1.11", 8080, of_family(CLIENT, is_ip6), 40000);
	t.src = of_family(t.src, is_ip6);
	frame = test_tcp(&t, flags, NULL, n_bytes);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&frame) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES));
	tcp->seq = be32_from(VM_SEQ);
	tcp->ack = be32_from(VM_ACK);
	test_fix_checksums(&frame);
	return fixture_outbound(&f, 0, &frame);
}

static void begin(bool wants_reset, bool is_ip6)
{
	fixture_init(&f, 64);
	if (is_ip6)
		fixture_add_ip6(&f);
	for (uint32_t i = 0; i < f.store.vips.n; i++) {
		struct vip_config *vip = vip_config_clone(store_vip(&f.store, i));
		vip->idle_tcp_s = TCP_S;
		vip->idle_resets = wants_reset;
		fixture_change(&f, test_put_vip(vip));
	}
	client_sends(TCP_SYN, is_ip6);
	vm_sends(TCP_SYN | TCP_ACK, 0, is_ip6);
	client_sends(TCP_ACK, is_ip6);
	ck_assert_uint_eq(f.agent.flows.entries[0].state, FLOW_ESTABLISHED);
}

static void expect_frame(const char *want)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	struct agent_packet p;
	char got[512];
	ck_assert_msg(agent_next_idle_frame(&f.agent, frame, &p), "no frame, want %s", want);
	fixture_text(&p, got, sizeof got);
	ck_assert_msg(strstr(got, want) != NULL, "got %s, want %s", got, want);
	ck_assert_ptr_null(strstr(got, "bad"));
}

static void expect_no_frame(void)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	struct agent_packet p;
	ck_assert(!agent_next_idle_frame(&f.agent, frame, &p));
}

static void expect_state(enum flow_state want)
{
	enum flow_state got = f.agent.flows.n_flows == 0 ? FLOW_FREE : flow_entry_state(&f.agent.flows.entries[0]);
	ck_assert_msg(got == want, "%s, want %s", flow_state_name(got), flow_state_name(want));
}

static void fall_silent(void)
{
	fixture_pass(&f, TCP_S - 1);
	expect_no_frame();
	fixture_pass(&f, 1);
	expect_state(FLOW_ASKED);
}

static void expect_resets(bool is_ip6)
{
	char want[200], got[512];
	begin(true, is_ip6);
	fall_silent();
	snprintf(want, sizeof want, is_ip6 ? "[%s]:40000 > [%s]:8080 tcp A" : "%s:40000 > %s:8080 tcp A",
	         of_family(CLIENT, is_ip6), of_family("10.1.1.11", is_ip6));
	expect_frame(want);
	expect_no_frame();
	struct agent_packet p = vm_sends(TCP_ACK, 0, is_ip6);
	snprintf(want, sizeof want, is_ip6 ? "[%s]:40000 > [%s]:8080 tcp R seq %u" : "%s:40000 > %s:8080 tcp R seq %u",
	         of_family(CLIENT, is_ip6), of_family("10.1.1.11", is_ip6), VM_ACK);
	ck_assert_msg(strstr(fixture_text(&p, got, sizeof got), want) != NULL, "got %s, want %s", got, want);
	ck_assert_int_eq(p.verdict, AGENT_TO_VM);
	snprintf(want, sizeof want, is_ip6 ? "[%s]:80 > [%s]:40000 tcp R seq %u" : "%s:80 > %s:40000 tcp R seq %u",
	         of_family("203.0.113.10", is_ip6), of_family(CLIENT, is_ip6), VM_SEQ);
	expect_frame(want);
	expect_no_frame();
	ck_assert_uint_eq(f.agent.counters.idle_resets, 1);
	expect_state(FLOW_RESET);
	fixture_pass(&f, 10);
	expect_state(FLOW_FREE);
	fixture_fini(&f);
}

START_TEST(both_ends_of_a_silent_connection_get_a_rst_with_the_number_that_each_expects)
{
	expect_resets(false);
	expect_resets(true);
}
END_TEST

START_TEST(a_vip_that_does_not_want_it_forgets_silently)
{
	begin(false, false);
	fixture_pass(&f, TCP_S);
	expect_no_frame();
	expect_state(FLOW_FREE);
	fixture_fini(&f);
}
END_TEST

START_TEST(who_speaks_after_all_goes_on)
{
	begin(true, false);
	fall_silent();
	ck_assert_int_eq(vm_sends(TCP_ACK, 5, false).verdict, AGENT_TO_UPLINK); // data, and no answer
	expect_state(FLOW_ESTABLISHED);
	expect_no_frame(); // nobody is asked any more
	fall_silent();
	ck_assert_int_eq(client_sends(TCP_ACK, false).verdict, AGENT_TO_VM);
	expect_state(FLOW_ESTABLISHED);
	fall_silent();
	ck_assert_int_eq(vm_sends(TCP_FIN | TCP_ACK, 0, false).verdict, AGENT_TO_UPLINK);
	expect_state(FLOW_FIN_OUT);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_that_does_not_answer_is_forgotten)
{
	begin(true, false);
	fall_silent();
	expect_frame("tcp A");
	fixture_pass(&f, 9);
	expect_state(FLOW_ASKED);
	fixture_pass(&f, 1);
	expect_state(FLOW_FREE);
	expect_no_frame();
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_that_is_gone_is_not_asked)
{
	begin(true, false);
	f.agent.port_is_open[0] = false;
	fixture_pass(&f, TCP_S);
	expect_no_frame();
	expect_state(FLOW_FREE);
	fixture_fini(&f);
}
END_TEST

START_TEST(more_than_can_be_asked_at_once_wait_for_their_turn)
{
	fixture_init(&f, 2 * IDLE_WORDS_MAX);
	struct vip_config *vip = vip_config_clone(store_vip(&f.store, 0));
	vip->idle_resets = true;
	be32 addr = ip_addr_to_v4(&vip->vip);
	fixture_change(&f, test_put_vip(vip));
	for (uint32_t i = 0; i < IDLE_WORDS_MAX + 10; i++) {
		struct flow_tuple t = { .remote = test_ref4(CLIENT),
			                    .vip = addr_ref_of_ip4(addr),
			                    .dip = test_ref4("10.1.1.11"),
			                    .remote_port = be16_from((uint16_t)(1000 + i)),
			                    .vip_port = be16_from(80),
			                    .dip_port = be16_from(8080),
			                    .protocol = IP_PROTO_TCP };
		ck_assert_ptr_nonnull(flow_table_insert(&f.agent.flows, &t, FLOW_ESTABLISHED));
	}
	struct flow_table flows = f.agent.flows;
	agent_use_flows(&f.agent, &flows); // counts them
	fixture_pass(&f, 7440);
	uint32_t n = 0;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	for (struct agent_packet p; agent_next_idle_frame(&f.agent, frame, &p);)
		n++;
	ck_assert_uint_eq(n, IDLE_WORDS_MAX);
	ck_assert_uint_eq(f.agent.flows.n_flows, IDLE_WORDS_MAX + 10);
	fixture_pass(&f, 1);
	for (struct agent_packet p; agent_next_idle_frame(&f.agent, frame, &p);)
		n++;
	ck_assert_uint_eq(n, IDLE_WORDS_MAX + 10);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_flow_of_the_machine_stays_while_its_socket_answers)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	struct agent_packet p;
	begin(false, false);
	f.config->machine_port = 0;
	for (int i = 0; i < 3; i++) {
		fall_silent();
		ck_assert(agent_next_idle_frame(&f.agent, frame, &p) && p.verdict == AGENT_TO_VM);
		ck_assert_mem_eq(p.frame + MAC_BYTES, &f.agent.settings.uplink_mac, MAC_BYTES);
		p = vm_sends(TCP_ACK, 0, false);
		ck_assert(p.verdict == AGENT_DROP && p.reason == DROP_NONE);
		expect_state(FLOW_ESTABLISHED);
	}
	fall_silent();
	fixture_pass(&f, flow_state_timeout_s(FLOW_ASKED));
	expect_state(FLOW_FREE);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent idle resets", a_flow_of_the_machine_stays_while_its_socket_answers,
           both_ends_of_a_silent_connection_get_a_rst_with_the_number_that_each_expects,
           a_vip_that_does_not_want_it_forgets_silently, who_speaks_after_all_goes_on,
           a_vm_that_does_not_answer_is_forgotten, a_vm_that_is_gone_is_not_asked,
           more_than_can_be_asked_at_once_wait_for_their_turn)
