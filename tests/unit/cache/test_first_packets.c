// Two agents get the same packets: one has real filters that open flows, and the other does everything itself.
// The packets must leave both alike, and both must end with the same flows, counters and meters.
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/cache/agent_rig.h"
#include "tests/unit/cache/builds.h"

enum { N_CLIENTS = 40, N_FLOWS = 16384 };

static struct agent_fixture plain, cached;
static struct rig rig;
static struct rig_totals totals;
static bool is_ip6;

struct talk {
	uint32_t client; // the last byte of its address
	uint16_t port;
	uint8_t protocol;
	uint32_t seq[2]; // the client's, and the machine's
	const char *script; // what is left of it
};

static const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static unsigned pick(unsigned *seed, unsigned n)
{
	return (unsigned)rand_r(seed) % n;
}

static struct test_frame make(struct talk *t, bool is_reply, uint8_t flags, uint32_t n_payload)
{
	static const uint8_t mss_9000[] = { 2, 4, 0x23, 0x28 };
	const bool is_tcp = t->protocol == IP_PROTO_TCP;
	char client[IP_ADDR_TEXT_BYTES];
	ck_assert(text_format(client, sizeof client, "198.51.100.%u", t->client));
	struct test_tuple tuple = {
		.src = addr(client), .dst = addr(VIP), .src_port = t->port, .dst_port = is_tcp ? 80 : 53
	};
	if (is_reply) {
		tuple = vm_tuple(addr(MACHINE), is_tcp ? 8080 : 5353, addr(client), t->port);
		tuple.src_mac = &plain.config->ports[plain.config->machine_port].mac;
	}
	const uint32_t n_options = (flags & TCP_SYN) != 0 ? sizeof mss_9000 : 0;
	struct test_frame f = is_tcp ? test_tcp_options(&tuple, flags, mss_9000, n_options, NULL, n_payload)
	                             : test_udp(&tuple, NULL, n_payload);
	if (is_tcp) {
		struct tcp_header *tcp = (struct tcp_header *)(test_data(&f) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES));
		tcp->seq = be32_from(t->seq[is_reply]);
		tcp->ack = be32_from((flags & TCP_ACK) != 0 ? t->seq[!is_reply] : 0);
		t->seq[is_reply] += n_payload + ((flags & (TCP_SYN | TCP_FIN)) != 0);
		test_fix_checksums(&f);
	}
	return is_reply ? f : fixture_encapsulate(addr(MUX), addr(MACHINE), &f);
}

// The way of a frame through the filters and, if they leave it, through the worker's loop. Returns whether it passes.
static bool send_to_both(struct test_frame frame, bool is_reply)
{
	struct test_frame original = frame;
	struct test_frame of_plain = frame;
	const bool passes = agent_rig_process(&plain, &of_plain, is_reply);
	rig.action = is_reply ? CACHE_REPLY : CACHE_UNWRAP;
	const bool is_carried = rig_run(&rig, &frame, 0);
	++*(is_carried ? &totals.n_carried : &totals.n_left);
	if (passes != (is_carried || agent_rig_receive(&rig, &cached, &frame, is_reply)))
		rig_fail("only one agent passes", &original);
	if (passes)
		rig_assert_equal(&of_plain, &frame, &original);
	return passes;
}

// A capital letter is the client's packet, and a small one the machine's: Syn, Ack, Data, Fin and Reset.
static bool step(struct talk *t)
{
	const bool is_reply = *t->script >= 'a';
	const char kind = (char)(*t->script++ | 0x20);
	const uint8_t flags = kind == 's' ? TCP_SYN : kind == 'f' ? TCP_FIN : kind == 'r' ? TCP_RST : 0;
	const uint8_t ack = kind == 's' && !is_reply ? 0 : TCP_ACK;
	return send_to_both(make(t, is_reply, flags | ack, kind == 'd' ? 100 : 0), is_reply);
}

static void run_whole(struct talk t)
{
	while (*t.script != '\0' && step(&t))
		continue;
}

static void begin(void)
{
	for (int i = 0; i < 2; i++) {
		fixture_init(i == 0 ? &plain : &cached, N_FLOWS);
		fixture_share(i == 0 ? &plain : &cached);
	}
	rig_load(&rig, NATIVE_AGENT, MACHINE, fixture_ip6(MACHINE));
	agent_rig_start(&rig, &cached);
	totals = (struct rig_totals){ 0 };
}

static void pass_second(void)
{
	agent_rig_sweep(&rig, &cached);
	fixture_pass(&plain, 1);
	fixture_pass(&cached, 1);
}

static void assert_alike(void)
{
	agent_rig_sweep(&rig, &cached);
	const struct agent_counters *a = &plain.agent.counters;
	const struct agent_counters *b = &cached.agent.counters;
	ck_assert_uint_eq(plain.agent.flows.n_flows, cached.agent.flows.n_flows);
	ck_assert(a->inbound_packets == b->inbound_packets && a->outbound_packets == b->outbound_packets);
	ck_assert(a->mss_clamped == b->mss_clamped && b->cached_packets == totals.n_carried);
	ck_assert_mem_eq(a->drops, b->drops, sizeof a->drops);
	for (int is_tcp = 0; is_tcp < 2; is_tcp++) {
		const struct traffic_key key = { .vip = test_addr(addr(VIP)),
			                             .dip = test_addr(addr(MACHINE)),
			                             .port = is_tcp ? 80 : 53,
			                             .protocol = is_tcp ? IP_PROTO_TCP : IP_PROTO_UDP };
		const struct traffic_counts of_plain = fixture_traffic(&plain, &key);
		const struct traffic_counts of_cached = fixture_traffic(&cached, &key);
		ck_assert_mem_eq(&of_plain, &of_cached, offsetof(struct traffic_counts, handshakes));
	}
	fixture_check_meters(&cached.agent);
}

static void end_without_comparing(void)
{
	printf("%u packets carried, %u left to the agent\n", totals.n_carried, totals.n_left);
	agent_rig_stop(&rig, &cached);
	rig_unload(&rig);
	fixture_fini(&plain);
	fixture_fini(&cached);
}

static void end(void)
{
	assert_alike();
	end_without_comparing();
}

static void warm_both_ports(void)
{
	pass_second();
	for (uint16_t port = 1; port <= CACHE_HOT_PACKETS; port++) {
		run_whole((struct talk){ 200, port, IP_PROTO_TCP, .script = "Sr" });
		run_whole((struct talk){ 200, port, IP_PROTO_UDP, .script = "Dd" });
	}
	totals.n_left = 0;
}

START_TEST(short_connections_questions_and_floods_never_reach_the_worker)
{
	begin();
	warm_both_ports();
	for (uint16_t port = 1000; port < 1100; port++) {
		run_whole((struct talk){ 1, port, IP_PROTO_TCP, { port, 7 }, "SsADdAfFa" });
		run_whole((struct talk){ 1, port, IP_PROTO_TCP, { port + 9000u, 70 }, "SsADdFfA" }); // the same port again
		run_whole((struct talk){ 2, port, IP_PROTO_TCP, .script = "Ss" });
		run_whole((struct talk){ 3, port, IP_PROTO_UDP, .script = "Dd" });
	}
	agent_rig_replay(&rig, &cached);
	ck_assert(totals.n_left == 0 && cached.agent.counters.cache_opened == 400);
	end();
}

static void deny(const char *client)
{
	for (uint16_t port = 53; port <= 80; port += 80 - 53) {
		fixture_add_access(&plain, addr(VIP), port, addr(client), false);
		fixture_add_access(&cached, addr(VIP), port, addr(client), false);
	}
	flow_cache_review(rig.cache);
}

START_TEST(a_deny_stops_a_flow_that_the_worker_has_not_heard_of_yet)
{
	struct talk t = { 1, 1000, IP_PROTO_TCP, .script = "SsAD" };
	begin();
	warm_both_ports();
	ck_assert(step(&t) && step(&t) && step(&t) && totals.n_left == 0);
	deny("198.51.100.1");
	ck_assert(!rig_carries(&rig, make(&t, false, TCP_ACK, 10), 0));
	t.port++;
	ck_assert(!rig_carries(&rig, make(&t, false, TCP_SYN, 0), 0));
	rig.action = CACHE_REPLY;
	t.port--;
	ck_assert(!rig_carries(&rig, make(&t, true, TCP_ACK, 10), 0));
	pass_second();
	pass_second();
	ck_assert_uint_eq(cached.agent.flows.n_flows, 2 * CACHE_HOT_PACKETS);
	end();
}

START_TEST(a_datagram_that_an_earlier_owner_may_know_opens_no_flow)
{
	begin();
	warm_both_ports();
	for (int i = 0; i < 2; i++) {
		fixture_change(i == 0 ? &plain : &cached, fixture_cluster());
		const char *const owners[] = { addr("10.1.2.11"), addr(MACHINE), NULL };
		fixture_change(i == 0 ? &plain : &cached, fixture_history(addr(VIP), IP_PROTO_UDP, 53, owners));
	}
	flow_cache_review(rig.cache);
	ck_assert(!step(&(struct talk){ 1, 1000, IP_PROTO_UDP, .script = "D" }));
	end();
}

START_TEST(the_worker_gets_the_packets_that_find_the_ring_of_reports_full)
{
	begin();
	warm_both_ports();
	agent_rig_replay(&rig, &cached);
	for (uint16_t port = 1; totals.n_left == 0; port++)
		run_whole((struct talk){ 1, port, IP_PROTO_UDP, .script = "Dd" });
	ck_assert_uint_eq(cached.agent.counters.cache_opened, (CACHE_REPORTS - CACHE_REPORTS_SPARE) / 2);
	end();
}

static struct talk random_talk(unsigned *seed, uint32_t client)
{
	static const char *const of_tcp[] = { "SsADdAfFa", "SsADdFfA", "SsAR", "SsADr",
		                                  "Sr",        "Ss",       "S",    "SsADdDdDdDdDdDdDdDdDdDdDdDdFfA" };
	static const char *const of_udp[] = { "Dd", "D", "DDd", "DdDdDdDdDdDdDdDdDdDdDdDd" };
	const bool is_tcp = pick(seed, 3) > 0;
	return (struct talk){ client,
		                  (uint16_t)(1000 + pick(seed, 20)),
		                  is_tcp ? IP_PROTO_TCP : IP_PROTO_UDP,
		                  { (uint32_t)rand_r(seed), (uint32_t)rand_r(seed) },
		                  is_tcp ? of_tcp[pick(seed, 8)] : of_udp[pick(seed, 4)] };
}

START_TEST(random_conversations_end_alike_whenever_the_worker_reads_its_reports)
{
	unsigned seed = test_seed();
	struct talk talks[N_CLIENTS] = { 0 };
	begin();
	deny("198.51.100.3");
	for (int i = 1; i <= 30000; i++) {
		struct talk *t = &talks[pick(&seed, N_CLIENTS)];
		if (t->script == NULL || *t->script == '\0')
			*t = random_talk(&seed, (uint32_t)(t - talks) + 1);
		if (!step(t))
			t->script = NULL;
		if (pick(&seed, 50) == 0)
			agent_rig_replay(&rig, &cached);
		if (pick(&seed, 2000) == 0)
			flow_cache_review(rig.cache);
		if (i % 1000 == 0) {
			assert_alike();
			pass_second();
		}
	}
	ck_assert_uint_gt(totals.n_carried, totals.n_left);
	end();
}

static bool scalar(struct test_frame *frame, void *user)
{
	return agent_rig_process(&plain, frame, false);
}

START_TEST(the_filters_open_a_flow_only_for_a_packet_for_which_the_worker_would)
{
	begin();
	deny("198.51.100.3");
	warm_both_ports();
	rig.action = CACHE_UNWRAP;
	for (int is_tcp = 0; is_tcp < 2; is_tcp++) {
		struct talk t = { .client = 1, .port = 1000, .protocol = is_tcp ? IP_PROTO_TCP : IP_PROTO_UDP };
		const struct test_frame first = make(&t, false, TCP_SYN, 0);
		rig_compare(&rig, &first, scalar, NULL, &totals);
	}
	ck_assert(totals.n_flows == 2 && totals.n_carried > 100 && totals.n_left > 100);
	end();
}

START_TEST(a_mapped_address_in_a_tunnel_of_ipv6_does_not_pass_for_the_mux_or_the_machine)
{
	begin();
	warm_both_ports();
	for (int is_dst = 0; is_ip6 && is_dst < 2; is_dst++) {
		struct test_frame f = make(&(struct talk){ 1, 1000, .protocol = IP_PROTO_TCP }, false, TCP_SYN, 0);
		struct ip6_header *outer = (struct ip6_header *)(test_data(&f) + ETH_BYTES);
		memcpy(is_dst ? outer->dst : outer->src, test_addr(is_dst ? MACHINE : MUX).bytes, IP6_ADDR_BYTES);
		ck_assert(!send_to_both(f, false));
	}
	end();
}

// The worker still has the first flow, so another VIP's flow to the same backend port needs another client port.
START_TEST(only_the_worker_gives_out_a_tuple_that_the_machine_has_used_directly)
{
	begin();
	warm_both_ports();
	for (int is_tcp = 0; is_tcp < 2; is_tcp++) {
		struct talk t = { .client = 1, .port = 1000, .protocol = is_tcp ? IP_PROTO_TCP : IP_PROTO_UDP };
		struct test_frame translated = make(&t, false, TCP_SYN, 0);
		rig.action = CACHE_UNWRAP;
		ck_assert(rig_run(&rig, &translated, 0));
		ck_assert(!rig_run(&rig, &translated, 0) && rig.verdict == TC_ACT_UNSPEC);
		ck_assert(!rig_carries(&rig, make(&t, false, TCP_SYN, 0), 0) && rig.verdict == TC_ACT_REDIRECT);
		rig.action = CACHE_REPLY;
		ck_assert(!rig_carries(&rig, make(&t, true, TCP_SYN | TCP_ACK, 0), 0) && rig.verdict == TC_ACT_UNSPEC);
	}
	end_without_comparing();
}

int main(void)
{
	const TTest *const tests[] = { short_connections_questions_and_floods_never_reach_the_worker,
		                           a_deny_stops_a_flow_that_the_worker_has_not_heard_of_yet,
		                           a_datagram_that_an_earlier_owner_may_know_opens_no_flow,
		                           the_worker_gets_the_packets_that_find_the_ring_of_reports_full,
		                           random_conversations_end_alike_whenever_the_worker_reads_its_reports,
		                           a_mapped_address_in_a_tunnel_of_ipv6_does_not_pass_for_the_mux_or_the_machine,
		                           only_the_worker_gives_out_a_tuple_that_the_machine_has_used_directly,
		                           the_filters_open_a_flow_only_for_a_packet_for_which_the_worker_would };
	const int status = builds_run_suite("first packets, IPv4", tests, sizeof tests / sizeof *tests);
	is_ip6 = true;
	return builds_run_suite("first packets, IPv6", tests, sizeof tests / sizeof *tests) | status;
}
