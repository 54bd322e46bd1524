// A flow that is known here and is not the client's connection: its SYN came to this host's VM and to another one, or it has used its port
// here before. Its packets come here.
#include "hostagent/core/chain/chain.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

// Every bucket of tcp 80: owners 10.1.1.11 (vm1, here), then 10.1.2.11 (host2).
#define CLIENT "198.51.100.7"
#define VIP "203.0.113.10"
#define MUX "10.0.0.31"
#define HOST2 "10.0.0.22"
#define ISN 0xfffffff0u // of vm1; it wraps
#define OTHER_ISN 77000u // of the VM on host2

static struct agent_fixture f;
static uint32_t client_seq; // only its FIN moves it on

static void set_up(void)
{
	static const char *const web[] = { "10.1.2.11", "10.1.1.11", NULL };
	client_seq = 1;
	fixture_init(&f, 64);
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, fixture_keys());
	fixture_change(&f, fixture_history(VIP, IP_PROTO_TCP, 80, web));
}

static struct test_frame numbered(struct test_frame frame, uint32_t seq, uint32_t ack)
{
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&frame) + ETH_BYTES + IP4_BYTES);
	tcp->seq = be32_from(seq);
	tcp->ack = be32_from(ack);
	test_fix_checksums(&frame);
	return frame;
}

static struct test_frame marked(struct test_frame frame, uint16_t mark)
{
	((struct ip4_header *)(test_data(&frame) + ETH_BYTES))->id = be16_from(mark);
	test_fix_checksums(&frame);
	return frame;
}

static struct test_frame from_client(const char *dip, uint8_t flags, uint32_t ack)
{
	struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = 80 };
	struct test_frame inner = numbered(test_tcp(&t, flags, NULL, (flags & TCP_SYN) ? 0 : 20), client_seq, ack);
	client_seq += (flags & TCP_FIN) != 0;
	return marked(fixture_encapsulate(MUX, dip, &inner), 0);
}

// What becomes of it: "vm0", "10.1.2.11" (sent on there), "drop chain_skew".
static const char *fate_of(struct test_frame frame)
{
	static char text[400];
	const char *wrong = NULL;
	struct agent_packet p = fixture_inbound(&f, &frame);
	fixture_text(&p, text, sizeof text);
	if (p.verdict == AGENT_DROP)
		return text;
	ck_assert_msg(test_checksums_ok(p.frame, p.len, &wrong), "wrong %s checksum", wrong);
	if (p.verdict == AGENT_TO_VM) {
		text_format(text, sizeof text, "vm%u", p.port);
		return text;
	}
	const uint8_t *d = (const uint8_t *)&((const struct ip4_header *)(p.frame + ETH_BYTES))->dst;
	text_format(text, sizeof text, "%u.%u.%u.%u", d[0], d[1], d[2], d[3]);
	return text;
}

static void client_sends(uint8_t flags, uint32_t ack, const char *want)
{
	const char *got = fate_of(from_client("10.1.1.11", flags, ack));
	ck_assert_msg(strcmp(got, want) == 0, "flags %x ack %u: want %s, got %s", flags, ack, want, got);
}

static void vm_sends(uint8_t flags, uint32_t seq)
{
	struct test_tuple t = vm_tuple("10.1.1.11", 8080, CLIENT, 40000);
	struct test_frame frame = numbered(test_tcp(&t, flags, NULL, 0), seq, 2);
	struct agent_packet p = fixture_outbound(&f, 0, &frame);
	const char *wrong = NULL;
	ck_assert_int_eq(p.verdict, AGENT_TO_UPLINK);
	ck_assert_msg(test_checksums_ok(p.frame, p.len, &wrong), "wrong %s checksum", wrong);
}

static enum flow_state state(void)
{
	ck_assert_uint_eq(f.agent.flows.n_flows, 1);
	return flow_entry_state(&f.agent.flows.entries[0]);
}

static void vm_answers(uint8_t flags)
{
	client_sends(TCP_SYN, 0, "vm0");
	if (flags != 0)
		vm_sends(flags, ISN);
}

START_TEST(what_acknowledges_another_vm_is_sent_on_and_what_acknowledges_this_one_is_not)
{
	static const struct {
		const char *what;
		uint8_t answer; // of the VM to the SYN; 0: none yet
		uint8_t flags; // of what the client sends then
		uint32_t ack;
		const char *want;
		enum flow_state state; // then
	} rows[] = {
		{ "its ACK", TCP_SYN | TCP_ACK, TCP_ACK, ISN + 1, "vm0", FLOW_ESTABLISHED },
		{ "its data, the ACK was lost", TCP_SYN | TCP_ACK, TCP_ACK | TCP_PSH, ISN + 1, "vm0", FLOW_ESTABLISHED },
		{ "its FIN", TCP_SYN | TCP_ACK, TCP_ACK | TCP_FIN, ISN + 1, "vm0", FLOW_FIN_IN },
		{ "it gives up", TCP_SYN | TCP_ACK, TCP_ACK | TCP_RST, ISN + 1, "vm0", FLOW_RESET_IN },
		{ "its SYN again", TCP_SYN | TCP_ACK, TCP_SYN, 0, "vm0", FLOW_SYN_ACK },
		{ "a RST without ACK", TCP_SYN | TCP_ACK, TCP_RST, 0, "vm0", FLOW_RESET_IN },
		{ "early data are acknowledged", TCP_SYN | TCP_ACK, TCP_ACK, ISN + 0xffff, "vm0", FLOW_ESTABLISHED },
		{ "too much for early data", TCP_SYN | TCP_ACK, TCP_ACK, ISN + 0x10000, "10.1.2.11", FLOW_SYN_ACK },
		{ "before it began", TCP_SYN | TCP_ACK, TCP_ACK, ISN - 1, "10.1.2.11", FLOW_SYN_ACK },
		{ "another's ACK", TCP_SYN | TCP_ACK, TCP_ACK, OTHER_ISN + 1, "10.1.2.11", FLOW_SYN_ACK },
		{ "another's data", TCP_SYN | TCP_ACK, TCP_ACK | TCP_PSH, OTHER_ISN + 1, "10.1.2.11", FLOW_SYN_ACK },
		{ "another's FIN", TCP_SYN | TCP_ACK, TCP_ACK | TCP_FIN, OTHER_ISN + 1, "10.1.2.11", FLOW_SYN_ACK },
		{ "another's abort", TCP_SYN | TCP_ACK, TCP_ACK | TCP_RST, OTHER_ISN + 1, "10.1.2.11", FLOW_SYN_ACK },
		{ "a simultaneous open", TCP_SYN, TCP_ACK, ISN + 1, "vm0", FLOW_ESTABLISHED },
		{ "the VM has not answered", 0, TCP_ACK, OTHER_ISN + 1, "10.1.2.11", FLOW_SYN },
		{ "nor to this", 0, TCP_SYN, 0, "vm0", FLOW_SYN },
		{ "the VM has refused", TCP_RST | TCP_ACK, TCP_ACK, OTHER_ISN + 1, "10.1.2.11", FLOW_REFUSED },
		{ "and may be asked again", TCP_RST | TCP_ACK, TCP_SYN, 0, "vm0", FLOW_SYN },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		set_up();
		vm_answers(rows[i].answer);
		const char *got = fate_of(from_client("10.1.1.11", rows[i].flags, rows[i].ack));
		ck_assert_msg(strcmp(got, rows[i].want) == 0, "%s: want %s, got %s", rows[i].what, rows[i].want, got);
		ck_assert_msg(state() == rows[i].state, "%s: state %s", rows[i].what, flow_state_name(state()));
		ck_assert_uint_eq(f.agent.counters.handshakes_split, strcmp(rows[i].want, "vm0") != 0);
		ck_assert_uint_eq(f.agent.counters.chain_forwarded, strcmp(rows[i].want, "vm0") != 0);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(the_handshake_that_is_not_this_vms_leaves_its_own_as_it_is)
{
	set_up();
	vm_answers(TCP_SYN | TCP_ACK);
	uint32_t seen_s = f.agent.flows.entries[0].seen_s;
	agent_set_now(&f.agent, mono_add_us(f.agent.now, 9000000));
	for (int i = 0; i < 3; i++)
		client_sends(TCP_ACK, OTHER_ISN + 1, "10.1.2.11");
	ck_assert_uint_eq(f.agent.flows.entries[0].seen_s, seen_s);
	vm_sends(TCP_SYN | TCP_ACK, ISN); // it repeats its own
	client_sends(TCP_ACK, OTHER_ISN + 1, "10.1.2.11");
	client_sends(TCP_ACK, ISN + 1, "vm0");
	client_sends(TCP_ACK | TCP_PSH, OTHER_ISN + 1, "vm0"); // from here on the numbers are the VM's business
	vm_sends(TCP_ACK | TCP_PSH, ISN + 1);
	vm_sends(TCP_ACK | TCP_RST, ISN + 1);
	ck_assert_int_eq(state(), FLOW_RESET);
	client_sends(TCP_ACK, OTHER_ISN + 1, "10.1.2.11"); // the client may have used its port again
	fixture_fini(&f);
}
END_TEST

// With SYN cookies, the VM may answer each copy of the SYN with another number.
START_TEST(the_client_may_acknowledge_any_answer_of_the_vm)
{
	for (uint32_t chosen = 0; chosen < 3; chosen++) {
		set_up();
		for (uint32_t i = 0; i < 3; i++) {
			client_sends(TCP_SYN, 0, "vm0");
			vm_sends(TCP_SYN | TCP_ACK, ISN + i * 1000000);
		}
		client_sends(TCP_ACK, OTHER_ISN + 1, "10.1.2.11");
		client_sends(TCP_ACK, ISN + chosen * 1000000 + 1, "vm0");
		ck_assert_int_eq(state(), FLOW_ESTABLISHED);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_vm_that_has_refused_may_answer_again)
{
	set_up();
	vm_answers(TCP_SYN | TCP_ACK);
	vm_sends(TCP_SYN | TCP_ACK, ISN + 1000000);
	vm_sends(TCP_RST | TCP_ACK, ISN + 1000001);
	ck_assert_int_eq(state(), FLOW_REFUSED);
	client_sends(TCP_ACK, ISN + 1, "10.1.2.11");
	vm_sends(TCP_SYN | TCP_ACK, ISN);
	client_sends(TCP_ACK, ISN + 1, "vm0");
	fixture_fini(&f);
}
END_TEST

START_TEST(an_answer_without_a_flow_is_adopted_with_its_number)
{
	set_up();
	vm_sends(TCP_SYN | TCP_ACK, ISN);
	ck_assert_uint_eq(f.agent.counters.flows_adopted, 1);
	client_sends(TCP_ACK, OTHER_ISN + 1, "10.1.2.11");
	client_sends(TCP_ACK, ISN + 1, "vm0");
	fixture_fini(&f);
}
END_TEST

START_TEST(who_has_the_connection_takes_it_from_the_chain_and_reports_it)
{
	set_up();
	vm_answers(TCP_SYN | TCP_ACK);
	ck_assert_uint_eq(agent_pins_begin(&f.agent, 1700000000000000), 0);
	ck_assert_str_eq(fate_of(marked(from_client("10.1.1.11", TCP_ACK, ISN + 1), CHAIN_MARK | 1)), "vm0");
	ck_assert_int_eq(state(), FLOW_ESTABLISHED);
	ck_assert_uint_eq(f.agent.counters.chain_delivered, 1);
	ck_assert_uint_eq(agent_pins_begin(&f.agent, 1700000000000000), 1);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_half_open_one_is_passed_by_also_in_the_middle_of_a_chain)
{
	set_up();
	vm_answers(TCP_SYN | TCP_ACK);
	ck_assert_str_eq(fate_of(marked(from_client("10.1.1.11", TCP_ACK, OTHER_ISN + 1), CHAIN_MARK | 7)),
	                 "drop chain_skew");
	ck_assert_uint_eq(agent_pins_begin(&f.agent, 1700000000000000), 0);
	fixture_fini(&f);
}
END_TEST

// It is as with any packet that nobody knows: dropped for some seconds, then its VM's.
START_TEST(when_nobody_else_has_it_the_vm_decides)
{
	static const struct {
		uint32_t ms;
		const char *want;
	} rows[] = { { 0, "drop chain_skew" }, { 4900, "drop chain_skew" }, { 5100, "vm0" } };
	set_up();
	vm_answers(TCP_SYN | TCP_ACK);
	memset(&f.agent.strays, 0, sizeof f.agent.strays);
	struct mono_time began = f.agent.now;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		agent_set_now(&f.agent, mono_add_us(began, rows[i].ms * 1000u));
		struct test_frame frame = from_client("10.1.1.11", TCP_ACK, OTHER_ISN + 1);
		ck_assert_str_eq(fate_of(marked(frame, CHAIN_MARK | CHAIN_MARK_ADOPT)), rows[i].want);
	}
	ck_assert_int_eq(state(), FLOW_ESTABLISHED);
	fixture_fini(&f);
}
END_TEST

START_TEST(it_is_the_flows_own_vm_that_decides_whichever_dip_the_mux_chose)
{
	static const char *const web[] = { "10.1.1.12", "10.1.1.11", NULL };
	fixture_init(&f, 64);
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, fixture_keys());
	fixture_change(&f, fixture_history(VIP, IP_PROTO_TCP, 80, web));
	vm_answers(TCP_SYN | TCP_ACK);
	ck_assert_str_eq(fate_of(from_client("10.1.1.12", TCP_ACK, OTHER_ISN + 1)), "vm0");
	ck_assert_int_eq(state(), FLOW_ESTABLISHED);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_new_process_of_the_agent_still_knows_the_vms_number)
{
	struct flow_table again;
	set_up();
	vm_answers(TCP_SYN | TCP_ACK);
	ck_assert_int_eq(flow_table_attach(&again, f.block, flow_table_bytes(64), 64, TEST_OWNER, NULL, at_s(1001), NULL),
	                 0);
	agent_use_flows(&f.agent, &again);
	client_sends(TCP_ACK, OTHER_ISN + 1, "10.1.2.11");
	client_sends(TCP_ACK, ISN + 1, "vm0");
	fixture_fini(&f);
}
END_TEST

// ---- An earlier connection from the same port

static const struct {
	uint8_t of_vm; // flags, after the handshake; 0: nothing
	uint8_t of_client; // likewise, after that
	enum flow_state state;
	const char *of_last_ack; // it makes no detour if the client has shown where its bytes end
} ends[] = { { TCP_ACK | TCP_FIN, TCP_ACK | TCP_FIN, FLOW_CLOSED, "vm0" },
	         { TCP_ACK | TCP_RST, 0, FLOW_RESET, "10.1.2.11" },
	         { 0, TCP_RST, FLOW_RESET_IN, "vm0" } };

static void end_connection(size_t i)
{
	vm_answers(TCP_SYN | TCP_ACK);
	client_sends(TCP_ACK, ISN + 1, "vm0");
	if (ends[i].of_vm != 0)
		vm_sends(ends[i].of_vm, ISN + 1);
	if (ends[i].of_client != 0)
		client_sends(ends[i].of_client, ISN + 2, "vm0");
	ck_assert_int_eq(state(), ends[i].state);
}

static void pass_seconds(uint32_t s)
{
	agent_set_now(&f.agent, mono_add_us(f.agent.now, s * 1000000));
}

START_TEST(an_ended_flow_leaves_the_clients_next_connection_to_the_owner_that_has_it)
{
	for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
		set_up();
		end_connection(i);
		pass_seconds(1);
		client_sends(TCP_ACK, ISN + 2, ends[i].of_last_ack);
		pass_seconds(2);
		for (int k = 0; k < 3; k++)
			client_sends(TCP_ACK | TCP_PSH, OTHER_ISN + 1, "10.1.2.11");
		client_sends(TCP_RST, 0, "10.1.2.11");
		ck_assert_int_eq(state(), ends[i].state);
		client_sends(TCP_SYN, 0, "vm0");
		fixture_fini(&f);
	}
}
END_TEST

// The RST may have been forged, or the packet is repeated late.
START_TEST(what_nobody_else_has_comes_to_the_ended_flow_without_a_wait)
{
	for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
		set_up();
		end_connection(i);
		memset(&f.agent.strays, 0, sizeof f.agent.strays);
		pass_seconds(5);
		ck_assert_str_eq(fate_of(marked(from_client("10.1.1.11", TCP_ACK, ISN + 2), CHAIN_MARK | CHAIN_MARK_ADOPT)),
		                 "vm0");
		client_sends(TCP_ACK, ISN + 2, ends[i].of_last_ack);
		fixture_fini(&f);
	}
}
END_TEST

// Its DIP is no owner, or the only one. An earlier owner lets the packet take the chain (test_chained.c).
START_TEST(an_ended_flow_keeps_what_the_chain_would_not_bring_back)
{
	static const char *const histories[][3] = { { "10.1.2.12", "10.1.2.11" }, { "10.1.1.11" } };
	for (size_t i = 0; i < sizeof histories / sizeof *histories; i++) {
		set_up();
		end_connection(0);
		fixture_change(&f, fixture_history(VIP, IP_PROTO_TCP, 80, histories[i]));
		pass_seconds(5);
		client_sends(TCP_ACK, ISN + 2, "vm0");
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(an_ended_flow_asks_also_when_the_present_owner_is_its_neighbour)
{
	static const char *const web[] = { "10.1.1.11", "10.1.2.11", "10.1.1.12", NULL };
	set_up();
	end_connection(0);
	const struct ip_addr address = test_addr(VIP);
	struct vip_config *vip = vip_config_clone(store_lookup_vip(&f.store, &address));
	vip->endpoints[0].dips[0].dip = test_addr("10.1.1.12");
	fixture_change(&f, test_put_vip(vip));
	fixture_change(&f, fixture_history(VIP, IP_PROTO_TCP, 80, web));
	pass_seconds(5);
	ck_assert_str_eq(fate_of(from_client("10.1.1.12", TCP_ACK, ISN + 2)), "10.1.2.11");
	ck_assert_str_eq(fate_of(marked(from_client("10.1.1.12", TCP_ACK, ISN + 2), CHAIN_MARK | CHAIN_MARK_ADOPT)), "vm0");
	fixture_fini(&f);
}
END_TEST

// Only packets can be sent on.
START_TEST(a_large_frame_is_cut_when_its_flow_has_ended)
{
	set_up();
	end_connection(0);
	struct test_frame frame = from_client("10.1.1.11", TCP_ACK, OTHER_ISN + 1);
	struct agent_packet p = { .frame = test_data(&frame), .len = frame.len | AGENT_LARGE, .segment_bytes = 10 };
	agent_inbound(&f.agent, &p, 1);
	ck_assert_int_eq(p.verdict, AGENT_CUT);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent handshake", what_acknowledges_another_vm_is_sent_on_and_what_acknowledges_this_one_is_not,
           the_handshake_that_is_not_this_vms_leaves_its_own_as_it_is, the_client_may_acknowledge_any_answer_of_the_vm,
           a_vm_that_has_refused_may_answer_again, an_answer_without_a_flow_is_adopted_with_its_number,
           who_has_the_connection_takes_it_from_the_chain_and_reports_it,
           a_half_open_one_is_passed_by_also_in_the_middle_of_a_chain, when_nobody_else_has_it_the_vm_decides,
           it_is_the_flows_own_vm_that_decides_whichever_dip_the_mux_chose,
           a_new_process_of_the_agent_still_knows_the_vms_number,
           an_ended_flow_leaves_the_clients_next_connection_to_the_owner_that_has_it,
           what_nobody_else_has_comes_to_the_ended_flow_without_a_wait,
           an_ended_flow_keeps_what_the_chain_would_not_bring_back,
           an_ended_flow_asks_also_when_the_present_owner_is_its_neighbour,
           a_large_frame_is_cut_when_its_flow_has_ended)
