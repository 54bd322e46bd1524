// The records of an agent's filters, and what the worker makes of them. These tests need the native build's clock.
#include <stdcountof.h>

#include "common/base/memory.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/unanswered.h"
#include "hostagent/core/path/explain/connection_scan.h"
#include "tests/unit/hostagent/bpf/twin_agents.h"

enum { SMALL_SLOTS = RECORD_SMALL_BLOCKS * RECORD_SLOTS, N_QUESTIONS = 100, DELAY_US = 32000 };

static void pass_us(uint64_t us)
{
	rig_advance(&rig, us);
	for (int i = 0; i < 2; i++) {
		struct agent_fixture *f = i == 0 ? &plain : &cached;
		agent_set_now(&f->agent, mono_from_us(f->agent.now.us + us));
		agent_expire_flows(&f->agent, f->agent.now, us);
	}
	do
		agent_cache_update(&cached.agent);
	while (cached.agent.news.at != 0);
}

static void pass_sweep_of_flows(void)
{
	for (uint32_t i = 0; i <= FLOW_SWEEP_US / RECORD_SYNC_PERIOD_US; i++)
		pass_us(RECORD_SYNC_PERIOD_US);
}

static void begin_warm(void)
{
	begin();
	warm_both_ports();
	record_sync_catch_up(&cached.agent);
}

static struct traffic_counts traffic_of(const struct agent_fixture *f, uint8_t protocol)
{
	const struct traffic_key key = { .vip = test_addr(addr(VIP)),
		                             .dip = test_addr(addr(MACHINE)),
		                             .port = protocol == IP_PROTO_TCP ? 80 : 53,
		                             .protocol = protocol };
	return fixture_traffic(f, &key);
}

// ---- The worker's part ----

START_TEST(a_handshake_takes_as_long_as_it_did_whenever_the_worker_reads_of_it)
{
	static const char *const scripts[] = { "Ss.ADdFfA", "S.sA", "Ss.A....FfA", "Ss.........A", "D.d", "D.........d" };
	begin_warm();
	for (uint16_t i = 0; i < 60; i++) {
		struct talk t = { 1, 1000 + i, .script = scripts[i % 6] };
		t.protocol = *t.script == 'S' ? IP_PROTO_TCP : IP_PROTO_UDP;
		while (*t.script != '\0') {
			for (; *t.script == '.'; t.script++)
				pass_us(DELAY_US);
			ck_assert(step(&t));
		}
	}
	record_sync_catch_up(&cached.agent);
	ck_assert_uint_eq(totals.n_left, 0);
	ck_assert_uint_eq(traffic_of(&cached, IP_PROTO_TCP).handshake_us, 120ull * DELAY_US);
	ck_assert_uint_eq(traffic_of(&cached, IP_PROTO_UDP).handshake_us, 100ull * DELAY_US);
	end();
}

START_TEST(the_worker_reads_a_flow_once_for_all_its_packets_and_keeps_no_entry_for_one_that_is_over)
{
	struct talk t = { 1, 1000, IP_PROTO_TCP, .script = "SsA" };
	begin_warm();
	const uint64_t n_read = cached.agent.news.n_read;
	const uint32_t n_flows = cached.agent.flows.n_flows;
	ck_assert(step(&t) && step(&t) && step(&t));
	for (uint16_t i = 0; i < 1000; i++) {
		t.script = "Dd";
		ck_assert(step(&t) && step(&t));
		run_whole((struct talk){ 2, 1000 + i, IP_PROTO_TCP, .script = i % 2 == 0 ? "SsADdfFa" : "SsADdR" });
	}
	pass_us(RECORD_SYNC_PERIOD_US);
	ck_assert_uint_eq(cached.agent.news.n_read - n_read, 1001);
	ck_assert_uint_eq(cached.agent.flows.n_flows - n_flows, 1);
	ck_assert(totals.n_left == 0 && flow_cache_totals(rig.cache)->n_of_flows == 0);
	end();
}

START_TEST(a_client_that_resets_its_connections_and_keeps_its_port_has_each_of_them_counted)
{
	begin_warm();
	for (uint32_t i = 0; i < 5; i++)
		run_whole((struct talk){ 1, 1000, IP_PROTO_TCP, { 9000 * i, 7000 * i }, "SsADdR" });
	ck_assert_uint_eq(traffic_of(&plain, IP_PROTO_TCP).outcomes[TRAFFIC_COMPLETED], 5);
	end();
}

static void reuse_port(uint16_t port, uint32_t n_connections)
{
	for (uint32_t i = 0; i < n_connections; i++)
		run_whole((struct talk){ 1, port, IP_PROTO_TCP, { 9000 * i, 7000 * i }, "SsADdfFa" });
}

// The worker reads a port's first two connections, and leaves its young third one for later. The following ones fill
// the tuple's sets, so the last one gets the slot of the second, which the third still names as its predecessor. The
// last but one gets the lowest slot, so the worker finds it before the last one.
START_TEST(a_port_that_is_reused_quickly_keeps_its_open_connection)
{
	begin_warm();
	for (uint16_t port = 1000; port < 1020; port++) {
		struct talk third = { 1, port, IP_PROTO_TCP, { 500000, 600000 }, "SsA" };
		const uint32_t n_open = count_open(&cached);
		for (uint32_t i = 1; i <= 2; i++) {
			run_whole((struct talk){ 1, port, IP_PROTO_TCP, { 200000 * i, 200000 * i }, "SsADdfFa" });
			rig_advance(&rig, DELAY_US); // so the holds end in this order
		}
		ck_assert(step(&third) && step(&third) && step(&third));
		cached.agent.news.began.us -= RECORD_SYNC_PERIOD_US;
		record_sync_poll(&cached.agent);
		third.script = "fFa";
		run_whole(third);
		reuse_port(port, 2 * RECORD_WAYS - 2);
		run_whole((struct talk){ 1, port, IP_PROTO_TCP, { 700000, 800000 }, "SsA" });
		record_sync_catch_up(&cached.agent);
		ck_assert_uint_eq(count_open(&cached), n_open + 1);
	}
	end();
}

// Some records are still unread after the change, since there are so many.
START_TEST(a_connection_to_an_earlier_port_of_the_dip_does_not_end_the_next_one_from_its_client)
{
	const uint16_t n_others = RECORD_SYNC_AT_ONCE * 3 / 2;
	struct vip_config *vip = fixture_service(addr(VIP), addr(MACHINE));
	begin_warm();
	const uint32_t n_open = count_open(&cached);
	for (uint16_t port = 1000; port < 1020; port++)
		reuse_port(port, 1);
	for (uint16_t port = 1; port <= n_others; port++)
		run_whole((struct talk){ 2, port, IP_PROTO_TCP, .script = "S" });
	vip->endpoints[0].dips[0].port = 8081;
	fixture_change(&cached, test_put_valid_vip(vip));
	agent_cache_review(&cached.agent);
	rig.action = CACHE_UNWRAP;
	for (uint16_t port = 1000; port < 1020; port++) {
		struct test_frame syn = make(&(struct talk){ 1, port, IP_PROTO_TCP, .seq = { 500000 } }, false, TCP_SYN, 0);
		ck_assert(rig_run(&rig, &syn, 0) || agent_rig_receive(&rig, &cached, &syn, false));
	}
	for (int i = 0; i < 4; i++)
		record_sync_catch_up(&cached.agent);
	ck_assert_uint_eq(count_open(&cached), n_open + n_others + 20);
	end_without_comparing();
}

START_TEST(a_connection_goes_on_after_a_forged_reset_although_the_worker_had_no_entry_for_it)
{
	struct talk t = { 1, 1000, IP_PROTO_TCP, .script = "SsARdDdD" };
	begin_warm();
	const uint32_t n_open = count_open(&cached);
	while (*t.script != '\0') {
		ck_assert(step(&t));
		if (t.script[-1] == 'R')
			record_sync_catch_up(&cached.agent);
	}
	ck_assert(count_open(&cached) == n_open + 1 && totals.n_left == 2);
	end();
}

START_TEST(a_connection_that_completes_an_earlier_syn_cookie_returns_to_the_filters)
{
	struct talk t = { 1, 1000, IP_PROTO_TCP, { 100, 7000 }, "SsADdDdDd" };
	begin_warm();
	memset(&plain.agent.strays, 0, sizeof plain.agent.strays);
	memset(&cached.agent.strays, 0, sizeof cached.agent.strays);
	const uint32_t n_open = count_open(&cached);
	ck_assert(step(&t) && step(&t));
	record_sync_catch_up(&cached.agent);
	run_whole((struct talk){ 1, 1000, IP_PROTO_TCP, { 100, 7000 + (1 << 24) }, "Ss" });
	while (*t.script != '\0')
		ck_assert(step(&t));
	const uint32_t n_left = totals.n_left;
	t.script = "DdDd";
	run_whole(t);
	ck_assert_uint_eq(totals.n_left, n_left);
	ck_assert_uint_eq(count_open(&cached), n_open + 1);
	end();
}

START_TEST(the_filters_stop_carrying_a_flow_that_the_worker_ends)
{
	struct talk t = { 1, 1000, IP_PROTO_TCP, .script = "SsA" };
	begin_warm();
	ck_assert(step(&t) && step(&t) && step(&t));
	record_sync_catch_up(&cached.agent);
	agent_flows_end(&cached.agent, agent_machine_dip(&cached.agent, is_ip6));
	ck_assert(!rig_carries(&rig, make(&t, false, TCP_ACK, 10), 0));
	rig.action = CACHE_REPLY;
	ck_assert(!rig_carries(&rig, make(&t, true, TCP_ACK, 10), 0));
	end_without_comparing();
}

// ---- One client port to two VIPs ----

#define SECOND_VIP "203.0.113.71"

static void add_second_vip(void)
{
	fixture_change(&plain, test_put_vip(fixture_service(addr(SECOND_VIP), backend())));
	fixture_change(&cached, test_put_vip(fixture_service(addr(SECOND_VIP), backend())));
	agent_cache_review(&cached.agent);
}

static struct test_frame make_for_second_vip(uint8_t flags)
{
	return make_for_vip(SECOND_VIP, &(struct talk){ 1, 1000, .protocol = IP_PROTO_TCP }, false, flags, 0);
}

static uint16_t client_port_of(struct test_frame *delivered)
{
	const uint8_t *tcp = test_data(delivered) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES);
	return be16_to(((const struct tcp_header *)tcp)->src_port);
}

// Opens a connection from port 1000 to the first VIP. Returns the client port that the machine would be shown for a
// connection from the same port to the second VIP.
static uint16_t begin_with_two_vips(void)
{
	begin_warm();
	add_second_vip();
	run_whole((struct talk){ 1, 1000, IP_PROTO_TCP, .script = "SsA" });
	record_sync_catch_up(&cached.agent);
	struct test_frame syn = make_for_second_vip(TCP_SYN);
	struct test_frame rst = make_for_second_vip(TCP_RST);
	ck_assert(agent_rig_process(&plain, &syn, false) && agent_rig_process(&plain, &rst, false));
	ck_assert_uint_ne(client_port_of(&syn), 1000);
	return client_port_of(&syn);
}

static void open_by_filters(struct talk *t)
{
	const uint32_t n_left = totals.n_left;
	t->script = "SsA";
	ck_assert(step(t) && step(t) && step(t));
	ck_assert_uint_eq(totals.n_left, n_left);
}

static void assert_goes_on(struct talk *t)
{
	record_sync_catch_up(&cached.agent);
	t->script = "Dd";
	ck_assert(step(t) && step(t));
}

START_TEST(the_machine_is_not_shown_the_port_of_a_connection_that_the_worker_has_yet_to_read)
{
	struct talk unread = { 1, begin_with_two_vips(), .protocol = IP_PROTO_TCP };
	struct test_frame syn = make_for_second_vip(TCP_SYN);
	open_by_filters(&unread);
	ck_assert(agent_rig_receive(&rig, &cached, &syn, false));
	ck_assert(client_port_of(&syn) != unread.port && client_port_of(&syn) != 1000);
	assert_goes_on(&unread);
	end_without_comparing();
}

START_TEST(a_connection_that_overtakes_a_syn_of_the_worker_keeps_its_port)
{
	struct talk quicker = { 1, begin_with_two_vips(), .protocol = IP_PROTO_TCP };
	struct test_frame syn = make_for_second_vip(TCP_SYN);
	struct test_frame repeated = syn;
	ck_assert(agent_rig_process(&cached, &syn, false) && client_port_of(&syn) == quicker.port);
	open_by_filters(&quicker);
	rig_deliver(&rig, syn);
	assert_goes_on(&quicker);
	ck_assert(agent_rig_receive(&rig, &cached, &repeated, false));
	ck_assert_uint_ne(client_port_of(&repeated), quicker.port);
	end_without_comparing();
}

// ---- Questions to a busy port ----

static uint64_t count_unlisted(void)
{
	return cached.agent.news.unlisted[is_ip6].n;
}

// Client 2 makes the port busy, and client 1 then asks from the ports 1 to N_QUESTIONS.
static void begin_with_questions(void)
{
	begin_warm();
	for (uint16_t port = 1; port <= (uint16_t)N_QUESTIONS; port++)
		run_whole((struct talk){ 2, port, IP_PROTO_UDP, .script = "DdD" });
	for (uint16_t port = 1; port <= (uint16_t)N_QUESTIONS; port++)
		run_whole((struct talk){ 1, port, IP_PROTO_UDP, .script = "Dd" });
	assert_alike();
	ck_assert_uint_eq(count_unlisted(), N_QUESTIONS);
}

START_TEST(a_single_question_counts_as_open_until_it_expires_and_then_begins_anew)
{
	begin_with_questions();
	pass_us(280000000);
	pass_sweep_of_flows();
	ck_assert_uint_eq(count_unlisted(), N_QUESTIONS);
	pass_us(20000000);
	pass_sweep_of_flows();
	ck_assert_uint_eq(count_open(&cached), 0);
	run_whole((struct talk){ 1, 1, IP_PROTO_UDP, .script = "Dd" });
	end();
}

static uint64_t count_in_list(struct connections_request request)
{
	struct connection_scan scan = { .request = request };
	while (!connection_scan_slice(&cached.agent, &scan))
		continue;
	return scan.reply.n_kernel_only;
}

START_TEST(the_machine_is_not_shown_the_port_of_a_single_question)
{
	begin_with_questions();
	add_second_vip();
	struct test_frame first = make_for_vip(SECOND_VIP, &(struct talk){ 1, 1, .protocol = IP_PROTO_UDP }, false, 0, 10);
	struct test_frame next = make_for_vip(SECOND_VIP, &(struct talk){ 1, 2, .protocol = IP_PROTO_UDP }, false, 0, 10);
	ck_assert(agent_rig_receive(&rig, &cached, &first, false));
	const uint16_t predicted = client_port_of(&first) + 1; // each port of a VIP first tries the same offset
	run_whole((struct talk){ 1, predicted, IP_PROTO_UDP, .script = "Dd" });
	record_sync_catch_up(&cached.agent);
	ck_assert(agent_rig_receive(&rig, &cached, &next, false));
	ck_assert_uint_ne(client_port_of(&next), predicted);
	end_without_comparing();
}

START_TEST(a_list_of_connections_counts_the_single_questions_of_its_endpoints)
{
	begin_with_questions();
	ck_assert_uint_eq(count_in_list((struct connections_request){ .vip.port = 53, .dip.port = 5353 }), N_QUESTIONS);
	ck_assert_uint_eq(count_in_list((struct connections_request){ .protocol = IP_PROTO_TCP }), 0);
	ck_assert_uint_eq(count_in_list((struct connections_request){ .is_restricted = true }), 0);
	end();
}

START_TEST(a_single_question_gets_an_entry_with_a_further_packet_and_so_survives_a_drain)
{
	begin_with_questions();
	run_whole((struct talk){ 1, 1, IP_PROTO_UDP, .script = "D" });
	run_whole((struct talk){ 1, 2, IP_PROTO_UDP, .script = "d" });
	for (int i = 0; i < 2; i++) {
		fixture_change(i == 0 ? &plain : &cached, fixture_cluster());
		const char *const owners[] = { addr(MACHINE), addr("10.1.2.11"), NULL };
		fixture_change(i == 0 ? &plain : &cached, fixture_history(addr(VIP), IP_PROTO_UDP, 53, owners));
	}
	agent_cache_review(&cached.agent);
	ck_assert(step(&(struct talk){ 1, 3, IP_PROTO_UDP, .script = "D" }));
	ck_assert(step(&(struct talk){ 1, 4, IP_PROTO_UDP, .script = "d" }));
	ck_assert(count_unlisted() == N_QUESTIONS - 4 && totals.n_left == 2);
	end();
}

START_TEST(a_single_question_keeps_its_backend_after_that_is_removed)
{
	begin_with_questions();
	for (int i = 0; i < 2; i++) {
		struct agent_fixture *f = i == 0 ? &plain : &cached;
		fixture_change(f, fixture_cluster());
		const char *const owners[] = { addr("10.1.2.11"), addr(MACHINE), NULL };
		fixture_change(f, fixture_history(addr(VIP), IP_PROTO_UDP, 53, owners));
		fixture_change(f, test_put_valid_vip(fixture_service(addr(VIP), addr("10.1.2.11"))));
	}
	agent_cache_review(&cached.agent);
	pass_second();
	struct talk t = { 1, 1, IP_PROTO_UDP, .script = "Dd" };
	ck_assert(step(&t) && step(&t));
	ck_assert_uint_eq(count_unlisted(), N_QUESTIONS - 1);
	end();
}

static void change_dns_port(void)
{
	for (int i = 0; i < 2; i++) {
		struct vip_config *vip = fixture_service(addr(VIP), addr(MACHINE));
		vip->endpoints[1].dips[0].port = 5354;
		fixture_change(i == 0 ? &plain : &cached, test_put_valid_vip(vip));
	}
	agent_cache_review(&cached.agent);
}

// The flow table is emptied, so only the questions tell of the earlier port.
START_TEST(a_single_question_keeps_its_port_after_the_endpoint_gets_another)
{
	begin_with_questions();
	for (uint32_t i = 0; i < cached.agent.flows.high_water; i++)
		if (cached.agent.flows.entries[i].state != FLOW_FREE)
			agent_flow_remove(&cached.agent, &cached.agent.flows.entries[i]);
	change_dns_port();
	pass_second();
	for (uint16_t port = 1; port <= (uint16_t)N_QUESTIONS; port++) {
		struct talk t = { 1, port, IP_PROTO_UDP, .script = "Dd" };
		ck_assert(step(&t) && step(&t));
	}
	ck_assert_uint_eq(count_unlisted(), 0);
	end_without_comparing();
}

START_TEST(a_question_that_is_unread_when_its_port_changes_gets_an_entry)
{
	begin_with_questions();
	run_whole((struct talk){ 1, 1000, IP_PROTO_UDP, .script = "Dd" });
	change_dns_port();
	ck_assert_uint_eq(count_unlisted(), N_QUESTIONS);
	end();
}

START_TEST(logged_connections_stay_in_the_kernel)
{
	begin_with_questions();
	struct vip_config *vip = fixture_service(addr(VIP), backend());
	vip->logs_connections = true;
	fixture_start_log(&cached);
	fixture_change(&cached, test_put_vip(vip));
	const uint32_t n_left = totals.n_left;
	struct talk question = { 3, 1, IP_PROTO_UDP, .script = "DdDd" };
	struct talk lasting = { 3, 1, IP_PROTO_TCP, .script = "SsADdFfA" };
	ck_assert(step(&question) && step(&question));
	record_sync_catch_up(&cached.agent);
	ck_assert_str_eq(fixture_take_events(&cached), "begin new, end answered");
	run_whole((struct talk){ 3, 2, IP_PROTO_TCP, .script = "SsADdR" });
	record_sync_catch_up(&cached.agent);
	ck_assert_str_eq(fixture_take_events(&cached), "begin new, end reset_by_remote");
	ck_assert(step(&lasting) && step(&lasting) && step(&lasting));
	record_sync_catch_up(&cached.agent);
	run_whole(lasting);
	record_sync_catch_up(&cached.agent);
	run_whole(question);
	record_sync_catch_up(&cached.agent);
	ck_assert_str_eq(fixture_take_events(&cached), "begin new, end closed, begin midstream");
	ck_assert_uint_eq(totals.n_left, n_left);
	end();
}
END_TEST

START_TEST(a_deny_ends_single_questions)
{
	begin_with_questions();
	deny("198.51.100.1");
	pass_second();
	pass_second();
	ck_assert(!step(&(struct talk){ 1, 1, IP_PROTO_UDP, .script = "D" }));
	pass_sweep_of_flows();
	ck_assert_uint_eq(count_unlisted(), 0);
	end();
}

START_TEST(a_single_question_does_not_tie_its_client_to_a_service_that_has_failed)
{
	begin_with_questions();
	const struct ip_addr vip = test_addr(addr(VIP));
	unanswered_on_health(&cached.agent, &(struct snat_order){ .vip = agent_lookup_ref(&cached.agent, &vip),
	                                                          .dip = agent_machine_dip(&cached.agent, is_ip6),
	                                                          .first_port = 53,
	                                                          .protocol = IP_PROTO_UDP,
	                                                          .health = SERVICE_ILL });
	pass_sweep_of_flows();
	ck_assert_uint_eq(count_unlisted(), 0);
	end_without_comparing();
}

START_TEST(a_stopping_agent_puts_recent_questions_and_unread_flows_into_its_flow_table)
{
	begin_with_questions();
	run_whole((struct talk){ 1, 1000, IP_PROTO_TCP, .script = "SsA" });
	for (uint32_t at = 0; (at = record_sync_save(&cached.agent, at)) != 0;)
		continue;
	ck_assert_uint_eq(cached.agent.flows.n_flows, plain.agent.flows.n_flows);
	end();
}

// ---- The next agent ----

static bool fetch_report(struct rig *earlier, uint64_t index, struct cache_report *ret_report)
{
	struct cache_request q = { .ether_type = be16_from(CACHE_REQUEST_TYPE), CACHE_REPORT_FORMAT, index };
	struct native_frame frame = { .skb.len = sizeof q, .data = (uint8_t *)&q, .capacity = sizeof q };
	(void)native_run(earlier->filters, FILTER_SEND, &frame);
	*ret_report = q.report;
	return q.format != 0;
}

START_TEST(the_next_agent_gets_each_flow_in_the_state_that_it_has_reached)
{
	static const char *const scripts[] = { "S", "Ss", "SsAD", "SsAF", "SsAf", "SsAFfA", "D", "Dd" };
	begin_warm();
	for (uint16_t i = 0; i < 8; i++)
		run_whole((struct talk){ 1, 1000 + i, i < 6 ? IP_PROTO_TCP : IP_PROTO_UDP, { 5, 77 }, scripts[i] });
	agent_rig_stop(&rig, &cached);
	struct rig earlier = rig;
	rig_load(&rig, NATIVE_AGENT, MACHINE, fixture_ip6(MACHINE));
	struct cache_report report;
	for (uint64_t i = 0; fetch_report(&earlier, i, &report); i++)
		reply_tables_restore_report(&rig.filter_set.replies, &report);
	rig_unload(&earlier);
	agent_rig_start(&rig, &cached);
	for (uint32_t i = 0; i < plain.agent.flows.high_water; i++) {
		const struct flow_entry *e = &plain.agent.flows.entries[i];
		const struct flow_tuple tuple = flow_entry_tuple(&plain.agent.flows, e);
		const struct flow_entry *twin = flow_of_tuple(&cached.agent, &tuple, FLOW_REPLY);
		ck_assert(twin != NULL && twin->state == e->state && twin->vm_isn == e->vm_isn);
	}
	ck_assert_uint_eq(cached.agent.counters.inbound_bytes, plain.agent.counters.inbound_bytes);
	end_without_comparing();
}

// ---- Limits ----

// Returns the interface to which the filter redirects the packet, or on which it has delivered it, or 0.
// It spares the rig's count of carried packets, which goes through all dirty records.
static uint32_t run_filter(struct talk *t, bool is_reply, uint8_t flags)
{
	struct test_frame f = make(t, is_reply, flags, 0);
	struct native_frame frame = { .skb.len = f.len, .data = test_data(&f), .capacity = f.len };
	memset(frame.data, 0, 2 * sizeof(struct mac));
	(void)native_run(rig.filters, is_reply ? FILTER_EGRESS : FILTER_INGRESS, &frame);
	return frame.skb.tc_index == RIG_HANDED_OVER ? RIG_UPLINK : frame.target.ifindex;
}

static bool passes_filter(struct talk *t, bool is_reply, uint8_t flags)
{
	return run_filter(t, is_reply, flags) == RIG_UPLINK;
}

static struct talk stranger(uint32_t i, uint8_t protocol)
{
	return (struct talk){ 10 + i / 60000, (uint16_t)(1 + i % 60000), .protocol = protocol };
}

START_TEST(a_flood_that_outruns_the_worker_overwrites_no_unread_record)
{
	uint32_t n_opened = 0;
	begin_warm();
	const uint64_t n_before = traffic_of(&cached, IP_PROTO_TCP).begun;
	for (uint32_t i = 0; i < SMALL_SLOTS + 1000; i++) {
		struct talk t = stranger(i, IP_PROTO_TCP);
		n_opened += passes_filter(&t, false, TCP_SYN);
	}
	ck_assert(n_opened > SMALL_SLOTS * 9 / 10 &&
	          record_table_is_crowded(cached.agent.records, record_tick(rig.machine.now_ns)));
	pass_us(RECORD_SYNC_PERIOD_US);
	ck_assert_uint_eq(traffic_of(&cached, IP_PROTO_TCP).begun - n_before, n_opened);
	end_without_comparing();
}

// Plays a script at the agent with filters alone. Returns false at the first packet that does not pass.
static bool play_with_filters(struct talk *t, const char *script)
{
	for (; *script != '\0'; script++) {
		const bool is_reply = *script >= 'a';
		const uint8_t syn = *script == 'S' || *script == 's' ? TCP_SYN : 0;
		struct test_frame frame = make(t, is_reply, *script == 'S' ? syn : syn | TCP_ACK, 0);
		rig.action = is_reply ? CACHE_REPLY : CACHE_UNWRAP;
		agent_rig_set_clock(&rig, &cached);
		if (!rig_run(&rig, &frame, 0) && !agent_rig_receive(&rig, &cached, &frame, is_reply))
			return false;
	}
	return true;
}

// Opens connections until one is refused, and lets the worker read its records after every `n_per_pass` of them.
// Checks that each accepted connection has a flow and goes on, and returns their number.
static uint32_t connect_until_refused(uint32_t max_dip_flows, uint32_t n_per_pass)
{
	static struct talk talks[1024 + 1];
	const uint32_t usual = max_flows;
	max_flows = countof(talks) - 1;
	begin_warm();
	max_flows = usual;
	cached.agent.settings.max_dip_flows = max_dip_flows;
	uint32_t n = 0;
	for (; n < countof(talks); n++) {
		talks[n] = stranger(n, IP_PROTO_TCP);
		if (!play_with_filters(&talks[n], "S"))
			break;
		ck_assert(play_with_filters(&talks[n], "sA"));
		if ((n + 1) % n_per_pass == 0)
			pass_us(RECORD_SYNC_PERIOD_US);
	}
	pass_us(RECORD_SYNC_PERIOD_US);
	pass_us(RECORD_SYNC_PERIOD_US);
	ck_assert_uint_eq(traffic_of(&cached, IP_PROTO_TCP).outcomes[TRAFFIC_COMPLETED], n);
	for (uint32_t i = 0; i < n; i++)
		ck_assert_msg(play_with_filters(&talks[i], "Aa"), "connection %u of %u hangs", i, n);
	end_without_comparing();
	return n;
}

START_TEST(the_filters_open_no_more_connections_than_the_flow_table_can_take)
{
	static const uint32_t n_per_pass[] = { 7, 100, 300, 600, 2000 };
	for (uint32_t i = 0; i < countof(n_per_pass); i++) {
		const uint32_t n = connect_until_refused(UINT32_MAX, n_per_pass[i]);
		ck_assert_msg(n >= 1000, "%u connections with %u in each pass", n, n_per_pass[i]);
	}
}

START_TEST(a_dip_at_its_limit_evicts_no_connection_whose_handshake_the_worker_has_yet_to_read)
{
	static const uint32_t n_per_pass[] = { 7, 100, 200, 2000 };
	for (uint32_t i = 0; i < countof(n_per_pass); i++)
		ck_assert_uint_ge(connect_until_refused(256, n_per_pass[i]), 240);
}

START_TEST(the_next_agent_hears_of_connections_before_a_flood_and_of_only_a_part_of_that)
{
	begin_warm();
	run_whole((struct talk){ 1, 1000, IP_PROTO_TCP, .script = "SsA" });
	for (uint32_t i = 0; i < 40000; i++) {
		struct talk t = stranger(i, IP_PROTO_TCP);
		(void)passes_filter(&t, false, TCP_SYN);
	}
	uint64_t n = 0;
	for (struct cache_report report; fetch_report(&rig, n, &report); n++)
		CHECK(n != 2 || report.tcp_flags == TCP_ACK);
	ck_assert_uint_eq(n, 32768);
	end_without_comparing();
}

START_TEST(a_flood_of_questions_evicts_no_connection_and_no_flow_of_a_calm_port)
{
	struct talk idle[] = { { 1, 1000, IP_PROTO_TCP, .script = "SsA" }, { 1, 1000, IP_PROTO_UDP, .script = "Dd" } };
	begin_warm();
	run_whole(idle[0]);
	run_whole(idle[1]);
	for (uint32_t i = 1; i <= 3 * SMALL_SLOTS; i++) {
		struct talk t = stranger(i, IP_PROTO_UDP);
		CHECK(passes_filter(&t, false, 0) && passes_filter(&t, true, 0));
		if (i % 2048 == 0)
			pass_us(RECORD_SYNC_PERIOD_US);
	}
	ck_assert(passes_filter(&idle[0], true, TCP_ACK) && passes_filter(&idle[1], true, 0));
	ck_assert(count_unlisted() > SMALL_SLOTS * 9 / 10 && count_unlisted() < SMALL_SLOTS);
	ck_assert_uint_lt(cached.agent.flows.n_flows, 100);
	end_without_comparing();
}

// The flow's first packet gets its answer.
static void open_stranger(uint32_t i, uint8_t protocol)
{
	struct talk t = stranger(i, protocol);
	CHECK(passes_filter(&t, false, TCP_SYN) && passes_filter(&t, true, TCP_SYN | TCP_ACK));
}

// Counts the flows whose next answer would leave with the machine's address.
static uint32_t count_lost(uint32_t n, uint8_t protocol)
{
	uint32_t n_lost = 0;
	for (uint32_t i = 0; i < n; i++) {
		struct talk t = stranger(i, protocol);
		n_lost += run_filter(&t, true, TCP_SYN | TCP_ACK) == 0;
	}
	return n_lost;
}

// The table has no time to grow.
static void expect_late_answers_after_burst(uint8_t protocol)
{
	enum { N_LASTING = SMALL_SLOTS / 16, N = SMALL_SLOTS / 2 };
	begin_warm();
	for (uint32_t i = 0; i < N_LASTING; i++)
		(void)record_table_put(&rig.filter_set.replies.records, &(struct shared_tuple){ .remote.words[3] = i },
		                       HOLD_SETTLED);
	for (uint32_t i = 0; i < N; i++) {
		struct talk t = stranger(i, protocol);
		(void)passes_filter(&t, false, TCP_SYN);
		if (i % 2048 == 0)
			pass_us(RECORD_SYNC_PERIOD_US);
	}
	ck_assert_uint_eq(count_lost(N, protocol), 0);
	end_without_comparing();
}

START_TEST(a_slow_server_answers_a_burst_of_questions_as_the_vip)
{
	expect_late_answers_after_burst(IP_PROTO_UDP);
}

START_TEST(a_slow_server_answers_a_burst_of_syns_as_the_vip)
{
	expect_late_answers_after_burst(IP_PROTO_TCP);
}

// 1,000 flows begin in each second.
static void open_steadily(uint32_t n, uint8_t protocol)
{
	for (uint32_t i = 0; i < n; i++) {
		open_stranger(i, protocol);
		if (i % 100 != 0)
			continue;
		pass_us(RECORD_SYNC_PERIOD_US);
		CHECK(reply_tables_grow(&rig.filter_set.replies, record_tick(rig.machine.now_ns), NULL) == 0);
	}
}

START_TEST(the_table_grows_before_it_evicts_a_question_whose_hold_has_ended)
{
	enum { N = SMALL_SLOTS * 3 / 4 };
	begin_warm();
	open_steadily(N, IP_PROTO_UDP);
	ck_assert(rig.filter_set.replies.has_grown);
	ck_assert_uint_eq(count_lost(N, IP_PROTO_UDP), 0);
	end_without_comparing();
}

START_TEST(handshakes_whose_hold_has_ended_do_not_make_the_table_grow)
{
	begin_warm();
	open_steadily(SMALL_SLOTS / 3, IP_PROTO_TCP);
	ck_assert(!rig.filter_set.replies.has_grown);
	end_without_comparing();
}

START_TEST(the_table_holds_the_default_limit_of_connections_among_any_number_of_loose_records)
{
	enum { N = 1 << 19 };
	struct record_table t = { .seed = 1, .n_large = 2 * N / RECORD_SLOTS };
	t.small = memory_aligned(128, (RECORD_SMALL_BLOCKS + t.n_large) * sizeof *t.small);
	t.large = t.small + RECORD_SMALL_BLOCKS;
	for (uint32_t i = 0; i < 4 * N; i++)
		(void)record_table_put(&t, &(struct shared_tuple){ .remote.words[3] = be32_from(i) },
		                       i % 4 == 0 ? HOLD_SETTLED : HOLD_LOOSE);
	uint32_t n_found = 0;
	for (uint32_t i = 0; i < 4 * N; i += 4)
		n_found += record_table_find(&t, &(struct shared_tuple){ .remote.words[3] = be32_from(i) }) != NO_RECORD;
	ck_assert_uint_eq(n_found, N);
	memory_free(t.small);
}

int main(void)
{
	const TTest *const tests[] = {
		a_handshake_takes_as_long_as_it_did_whenever_the_worker_reads_of_it,
		the_worker_reads_a_flow_once_for_all_its_packets_and_keeps_no_entry_for_one_that_is_over,
		a_client_that_resets_its_connections_and_keeps_its_port_has_each_of_them_counted,
		a_port_that_is_reused_quickly_keeps_its_open_connection,
		a_connection_to_an_earlier_port_of_the_dip_does_not_end_the_next_one_from_its_client,
		a_connection_goes_on_after_a_forged_reset_although_the_worker_had_no_entry_for_it,
		a_connection_that_completes_an_earlier_syn_cookie_returns_to_the_filters,
		the_filters_stop_carrying_a_flow_that_the_worker_ends,
		the_machine_is_not_shown_the_port_of_a_connection_that_the_worker_has_yet_to_read,
		a_connection_that_overtakes_a_syn_of_the_worker_keeps_its_port,
		a_single_question_counts_as_open_until_it_expires_and_then_begins_anew,
		the_machine_is_not_shown_the_port_of_a_single_question,
		a_list_of_connections_counts_the_single_questions_of_its_endpoints,
		a_single_question_gets_an_entry_with_a_further_packet_and_so_survives_a_drain,
		a_single_question_keeps_its_backend_after_that_is_removed,
		a_single_question_keeps_its_port_after_the_endpoint_gets_another,
		a_question_that_is_unread_when_its_port_changes_gets_an_entry,
		logged_connections_stay_in_the_kernel,
		a_deny_ends_single_questions,
		a_single_question_does_not_tie_its_client_to_a_service_that_has_failed,
		a_stopping_agent_puts_recent_questions_and_unread_flows_into_its_flow_table,
		the_next_agent_gets_each_flow_in_the_state_that_it_has_reached,
	};
	const TTest *const of_limits[] = {
		a_flood_that_outruns_the_worker_overwrites_no_unread_record,
		the_filters_open_no_more_connections_than_the_flow_table_can_take,
		a_dip_at_its_limit_evicts_no_connection_whose_handshake_the_worker_has_yet_to_read,
		the_next_agent_hears_of_connections_before_a_flood_and_of_only_a_part_of_that,
		a_flood_of_questions_evicts_no_connection_and_no_flow_of_a_calm_port,
		a_slow_server_answers_a_burst_of_questions_as_the_vip,
		a_slow_server_answers_a_burst_of_syns_as_the_vip,
		the_table_grows_before_it_evicts_a_question_whose_hold_has_ended,
		handshakes_whose_hold_has_ended_do_not_make_the_table_grow,
		the_table_holds_the_default_limit_of_connections_among_any_number_of_loose_records,
	};
	int status = suite_run("flow records, limits", of_limits, sizeof of_limits / sizeof *of_limits);
	status |= suite_run("flow records, IPv4", tests, sizeof tests / sizeof *tests);
	is_ip6 = true;
	return suite_run("flow records, IPv6", tests, sizeof tests / sizeof *tests) | status;
}
