// Which flows an agent leaves to the kernel, when it takes them back, and what it counts of them.
#include "tests/support/suite.h"

#include "hostagent/core/path/cache/agent_cache.h"
#include "tests/unit/common/bpf/memory.h"
#include "tests/unit/hostagent/fixture.h"

#define VIP "203.0.113.70"
#define MACHINE "10.0.0.21"
#define CLIENT "198.51.100.7"

enum { MACHINE_PORT = 2 };

static struct agent_fixture f;
static struct cache_memory memory;
static bool is_ip6;
static uint8_t protocol = IP_PROTO_TCP;
static const char *client = CLIENT;

static const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static struct test_frame packet(const struct test_tuple *t, uint8_t flags)
{
	return protocol == IP_PROTO_TCP ? test_tcp(t, flags, NULL, is_ip6 ? 40 : 60) : test_udp(t, NULL, is_ip6 ? 52 : 72);
}

static struct test_frame request(uint8_t flags)
{
	const struct test_tuple t = {
		.src = addr(client), .dst = addr(VIP), .src_port = 40000, .dst_port = protocol == IP_PROTO_TCP ? 80 : 53
	};
	const struct test_frame inner = packet(&t, flags);
	return fixture_encapsulate(addr("10.0.0.31"), addr(MACHINE), &inner);
}

static struct test_frame reply(uint8_t flags)
{
	struct test_tuple t = vm_tuple(addr(MACHINE), protocol == IP_PROTO_TCP ? 8080 : 5353, addr(client), 40000);
	t.src_mac = &f.config->ports[MACHINE_PORT].mac;
	return packet(&t, flags);
}

static void send_request(uint8_t flags)
{
	struct test_frame frame = request(flags);
	ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_VM);
}

static void send_reply(uint8_t flags)
{
	struct test_frame frame = reply(flags);
	ck_assert_int_eq(fixture_outbound(&f, MACHINE_PORT, &frame).verdict, AGENT_TO_UPLINK);
}

static uint32_t n_open(void)
{
	return flow_cache_totals(f.agent.cache)->n_of_flows;
}

// Returns how many directions are cached afterwards.
static uint32_t warm(void)
{
	(void)test_cache_warm(f.agent.cache, request(TCP_ACK), CACHE_UNWRAP);
	(void)test_cache_warm(f.agent.cache, reply(TCP_ACK), CACHE_REPLY);
	return n_open();
}

static void pass(uint32_t n_seconds)
{
	fixture_pass(&f, n_seconds);
	flow_cache_begin_iteration(f.agent.cache, f.agent.now, NULL);
	agent_cache_update(&f.agent);
}

static void begin(void)
{
	fixture_init(&f, 64);
	fixture_share(&f);
	memory = test_cache_memory(64);
	ck_assert(agent_cache_create(&f.agent, &memory));
	ck_assert(agent_punts_create(&f.agent));
	pass(1);
}

static void begin_cached(void)
{
	begin();
	send_request(TCP_SYN);
	send_reply(TCP_SYN | TCP_ACK);
	send_request(TCP_ACK);
	ck_assert_uint_eq(warm(), 2);
}

static void end(void)
{
	flow_cache_destroy(f.agent.cache);
	f.agent.cache = NULL;
	test_cache_memory_free(&memory);
	struct agent_punts *punts = f.agent.punts;
	fixture_fini(&f);
	memory_free(punts);
}

static uint32_t change(struct change c)
{
	fixture_change(&f, c);
	flow_cache_review(f.agent.cache);
	return n_open();
}

static void put_idle_timeout(uint32_t seconds, bool wants_reset)
{
	struct vip_config *vip = fixture_service(addr(VIP), addr(MACHINE));
	vip->idle_tcp_s = seconds;
	vip->idle_resets = wants_reset;
	ck_assert_uint_eq(change(test_put_valid_vip(vip)), 2);
}

START_TEST(only_an_established_connection_is_cached_and_any_end_closes_both_entries)
{
	begin();
	ck_assert_uint_eq(warm(), 0);
	send_request(TCP_SYN);
	send_reply(TCP_SYN | TCP_ACK);
	ck_assert_uint_eq(warm(), 0);
	send_request(TCP_ACK);
	ck_assert_uint_eq(warm(), 2);
	send_reply(TCP_FIN | TCP_ACK);
	ck_assert(n_open() == 0 && warm() == 0);
	end();
}

START_TEST(the_first_answer_and_the_doubts_about_a_udp_flow_reach_the_agent)
{
	protocol = IP_PROTO_UDP;
	begin();
	send_request(0);
	ck_assert(warm() == 1 && test_cache_entry(&memory, CACHE_REPLY) == NULL);
	send_reply(0);
	ck_assert_uint_eq(warm(), 2);
	const struct flow_entry *e = &f.agent.flows.entries[0];
	agent_snat_order(&f.agent, &(struct snat_order){ .kind = SNAT_ORDER_HEALTH,
	                                                 .vip = e->vip,
	                                                 .dip = e->dip,
	                                                 .first_port = 53,
	                                                 .protocol = IP_PROTO_UDP,
	                                                 .health = SERVICE_DOUBTED });
	pass(1);
	ck_assert(n_open() == 0 && warm() == 0);
	end();
}

START_TEST(cached_packets_count_for_their_endpoint_and_keep_their_flow_alive)
{
	const struct traffic_key key = {
		.vip = test_addr(addr(VIP)), .dip = test_addr(addr(MACHINE)), .port = 80, .protocol = IP_PROTO_TCP
	};
	begin_cached();
	put_idle_timeout(30, false);
	for (int i = 0; i < 100; i++) {
		test_cache_carry(test_cache_entry(&memory, i % 10 < 7 ? CACHE_UNWRAP : CACHE_REPLY), 1);
		pass(1);
	}
	const struct agent_counters *c = &f.agent.counters;
	const struct traffic_counts traffic = fixture_traffic(&f, &key);
	ck_assert(c->cached_packets == 100 && c->inbound_packets == 72 && c->inbound_bytes == 7200);
	ck_assert(c->outbound_packets == 31 && c->outbound_bytes == 3100 && c->flows_expired == 0);
	ck_assert(traffic.packets_in == 72 && traffic.bytes_out == 3100);
	pass(45);
	ck_assert(c->flows_expired == 1 && n_open() == 0);
	end();
}

START_TEST(the_question_about_an_idle_connection_gets_its_answer)
{
	begin_cached();
	put_idle_timeout(30, true);
	while (flow_entry_state(&f.agent.flows.entries[0]) == FLOW_ESTABLISHED)
		pass(1);
	ck_assert(flow_entry_state(&f.agent.flows.entries[0]) == FLOW_ASKED && n_open() == 0);
	end();
}

START_TEST(a_change_closes_the_entries_of_a_flow_before_the_flow_itself_ends)
{
	begin_cached();
	ck_assert_uint_eq(change(test_delete(OBJECT_VIP, addr(VIP))), 0);
	ck_assert_uint_eq(f.agent.flows.n_flows, 1);
	end();
	begin_cached();
	ck_assert_uint_eq(change(test_put_group("shop", "web", "in tcp 8080 from anywhere")), 2);
	ck_assert_uint_eq(change(test_put_policy(addr(MACHINE), "shop", "web")), 2);
	ck_assert_uint_eq(change(test_put_group("shop", "web", "in tcp 22 from anywhere")), 0);
	end();
	begin_cached();
	fixture_add_access(&f, addr(VIP), 80, addr(CLIENT), false);
	flow_cache_review(f.agent.cache);
	ck_assert_uint_eq(n_open(), 0);
	end();
}

START_TEST(an_egress_limit_keeps_the_replies_with_the_agent)
{
	begin_cached();
	struct change policy = test_put_policy(addr(MACHINE), "shop", "");
	policy.policy->egress_pps = 1000;
	ck_assert(change(policy) == 1 && warm() == 1 && test_cache_entry(&memory, CACHE_REPLY) == NULL);
	end();
}

// The worker gets and processes a frame that stands for so many packets.
static void punt(struct test_frame frame, enum cache_action action, enum punt_reason of_punt_seq, uint32_t n_packets)
{
	struct test_frame with_ticket = test_cache_ticket(frame, action, of_punt_seq);
	agent_punts_on_frame(&f.agent, test_data(&with_ticket), with_ticket.len, action, n_packets);
	if (action == CACHE_REPLY)
		(void)fixture_outbound(&f, MACHINE_PORT, &frame);
	else
		(void)fixture_inbound(&f, &frame);
	agent_punts_flush(&f.agent);
}

static void assert_punts_of_endpoint(struct punt_counts wanted)
{
	const struct punt_counts counts = agent_punts_of_meter(&f.agent, 1);
	for (uint32_t reason = 0; reason < PUNT_END; reason++)
		ck_assert_msg(counts.packets[reason] == wanted.packets[reason], "reason %u has another count", reason);
}

START_TEST(punts_of_both_directions_count_for_their_endpoint_in_packets)
{
	begin();
	punt(request(TCP_SYN), CACHE_UNWRAP, PUNT_NO_ENTRY, 1);
	punt(reply(TCP_SYN | TCP_ACK), CACHE_REPLY, PUNT_FLOW_STATE, 1);
	punt(request(TCP_ACK), CACHE_UNWRAP, PUNT_LARGE_FRAME, 40);
	ck_assert_uint_eq(warm(), 2);
	test_cache_carry(test_cache_entry(&memory, CACHE_REPLY), 500);
	punt(reply(TCP_ACK), CACHE_REPLY, PUNT_NO_ENTRY, 1);
	struct change policy = test_put_policy(addr(MACHINE), "shop", "");
	policy.policy->egress_pps = 1000;
	(void)change(policy);
	punt(reply(TCP_ACK), CACHE_REPLY, PUNT_NO_ENTRY, 7);
	assert_punts_of_endpoint((struct punt_counts){ { [PUNT_NONE] = 500,
	                                                 [PUNT_NO_ENTRY] = 2,
	                                                 [PUNT_FLOW_STATE] = 1,
	                                                 [PUNT_LARGE_FRAME] = 40,
	                                                 [PUNT_RATE_LIMIT] = 7 } });
	const struct punt_counts total = agent_punts_total(&f.agent, 0);
	ck_assert_uint_eq(f.agent.counters.cached_packets + punt_counts_punted(&total), 550);
	end();
}

START_TEST(frames_for_vms_count_for_no_endpoint_of_the_machine_however_many_wait)
{
	enum { N_FRAMES = 5 * AGENT_BURST };
	begin_cached();
	const struct test_tuple to_vip = { .src = addr(CLIENT), .dst = addr(VIP), .src_port = 40000, .dst_port = 80 };
	const struct test_frame inner = packet(&to_vip, TCP_ACK);
	struct test_frame frame = fixture_encapsulate(addr("10.0.0.31"), addr("10.1.1.2"), &inner);
	for (int i = 0; i < N_FRAMES; i++)
		agent_punts_on_frame(&f.agent, test_data(&frame), frame.len, CACHE_UNWRAP, 1);
	agent_punts_flush(&f.agent);
	ck_assert_uint_eq(agent_punts_total(&f.agent, 0).packets[PUNT_VM], N_FRAMES);
	assert_punts_of_endpoint((struct punt_counts){ 0 });
	end();
}

START_TEST(a_machine_that_is_its_own_client_is_not_cached)
{
	client = MACHINE;
	protocol = IP_PROTO_UDP;
	begin();
	send_request(0);
	ck_assert(!test_cache_warm(f.agent.cache, request(0), CACHE_UNWRAP));
	end();
}

// Do the filters open the flows of the endpoint? The worker's review of its flows has ended by then.
static bool may_open(void)
{
	(void)warm();
	pass(2);
	flow_cache_review(f.agent.cache);
	const struct cache_entry *e = test_cache_entry(&memory, CACHE_SERVE);
	return e != NULL && e->may_open;
}

START_TEST(the_filters_open_no_flow_that_needs_more_than_a_list)
{
	begin();
	ck_assert(may_open());
	fixture_add_access(&f, addr(VIP), 80, addr("198.51.100.9"), false);
	ck_assert(may_open() && test_cache_entry(&memory, CACHE_SERVE)->list != 0);
	fixture_change(&f, test_put_group("shop", "web", "in tcp 22 from anywhere"));
	fixture_change(&f, test_put_policy(addr(MACHINE), "shop", "web"));
	ck_assert(!may_open());
	fixture_change(&f, test_put_group("shop", "web", "in tcp 8080 from anywhere"));
	ck_assert(may_open());
	f.agent.room.short_until_s = f.agent.flows.now_s + 10;
	ck_assert(!may_open());
	end();
}

START_TEST(a_datagram_for_an_earlier_port_of_the_machine_opens_no_second_flow)
{
	protocol = IP_PROTO_UDP;
	begin();
	send_request(0);
	ck_assert(may_open());
	struct vip_config *vip = fixture_service(addr(VIP), addr(MACHINE));
	vip->endpoints[1].dips[0].port = 5354;
	(void)change(test_put_valid_vip(vip));
	ck_assert(!may_open());
	pass(1000);
	ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	ck_assert(may_open());
	end();
}

// The worker's loop does not clear a struct agent_packet, which may have held a reply of the other family.
START_TEST(a_packet_of_the_burst_path_gets_a_permit)
{
	begin_cached();
	struct test_frame frame = request(TCP_ACK);
	struct agent_packet p = { .frame = test_data(&frame), .len = frame.len };
	p.in.origin = FROM_VM;
	p.in.ip.is_ip6 = !is_ip6;
	agent_inbound(&f.agent, &p, 1);
	ck_assert_int_eq(p.verdict, AGENT_TO_VM);
	services_on_delivered(&f.agent, &p);
	const uint64_t permit = flow_cache_permit(f.agent.cache, test_cache_entry(&memory, CACHE_SERVE));
	ck_assert_mem_eq(p.frame + MAC_BYTES, &permit, MAC_BYTES);
	end();
}

// Another host has owned all buckets. If it is placed, it has flows in those with the numbers 7 and 500.
static void put_earlier_owner(bool is_placed)
{
	const char *const generations[] = { addr("10.1.2.11"), addr(MACHINE), nullptr };
	const struct change c = fixture_history(addr(VIP), IP_PROTO_UDP, 53, generations);
	struct merged_owner owner = { .dip = test_addr(addr("10.1.2.11")),
		                          .until_s = MERGED_NO_END,
		                          .buckets = {
									  .as_of_ms = 1000, .n_buckets = 1009, .n = 2, .items = (uint32_t[]){ 7, 500 } } };
	const struct endpoint_history placed = { .n_merged = is_placed, .merged = &owner };
	ck_assert_int_eq(endpoint_history_copy_merged(&placed, c.history->endpoints), 0);
	(void)change(c);
}

static bool opens_in(uint32_t bucket)
{
	const struct cache_arena arena = { .items = memory.arena };
	return *cache_arena_owner(&arena, test_cache_entry(&memory, CACHE_SERVE)->table, bucket) != 0;
}

START_TEST(the_filters_open_datagram_flows_in_all_buckets_but_the_reported_ones)
{
	protocol = IP_PROTO_UDP;
	begin();
	send_request(0);
	fixture_change(&f, fixture_cluster());
	for (int is_placed = 0; is_placed < 2; is_placed++) {
		put_earlier_owner(is_placed);
		ck_assert(may_open());
		for (uint32_t bucket = 0; bucket < 1009; bucket++)
			ck_assert_int_eq(opens_in(bucket), is_placed && bucket != 7 && bucket != 500);
	}
	end();
}

int main(void)
{
	const TTest *const tests[] = {
		only_an_established_connection_is_cached_and_any_end_closes_both_entries,
		a_packet_of_the_burst_path_gets_a_permit,
		the_first_answer_and_the_doubts_about_a_udp_flow_reach_the_agent,
		cached_packets_count_for_their_endpoint_and_keep_their_flow_alive,
		punts_of_both_directions_count_for_their_endpoint_in_packets,
		frames_for_vms_count_for_no_endpoint_of_the_machine_however_many_wait,
		the_question_about_an_idle_connection_gets_its_answer,
		a_change_closes_the_entries_of_a_flow_before_the_flow_itself_ends,
		an_egress_limit_keeps_the_replies_with_the_agent,
		a_machine_that_is_its_own_client_is_not_cached,
		the_filters_open_datagram_flows_in_all_buckets_but_the_reported_ones,
		the_filters_open_no_flow_that_needs_more_than_a_list,
		a_datagram_for_an_earlier_port_of_the_machine_opens_no_second_flow,
	};
	const int status = suite_run("agent-cache, IPv4", tests, sizeof tests / sizeof *tests);
	is_ip6 = true;
	return suite_run("agent-cache, IPv6", tests, sizeof tests / sizeof *tests) | status;
}
