// Provokes each reason for which an agent's filters leave a packet to the worker, beside the nearest packet that they
// carry, in both families.
#include "tests/support/suite.h"

#include "hostagent/core/chain/mark.h"
#include "hostagent/core/flows/delivered.h"
#include "tests/unit/hostagent/bpf/agent_rig.h"
#include "tests/unit/common/bpf/memory.h"

#define CLIENT "198.51.100.7"

enum { MTU = 500 };

// How far the client's connection has come. Each includes those before it.
enum stage { COLD_PORT, NO_FLOW, HANDSHAKE, ESTABLISHED, OWN_ENTRIES };

struct row {
	const char *name;
	enum punt_reason reason;
	enum stage stage;
	void (*prepare)(void);
	// The packet. It is CLIENT's ACK in a tunnel from MUX, unless these say otherwise.
	const char *client;
	const char *mux;
	bool is_reply;
	bool is_udp;
	bool is_fragment;
	bool is_congested;
	bool has_late_mss;
	uint8_t flags;
	uint16_t mark;
	uint32_t ack_offset;
	uint32_t n_bytes;
	uint32_t gso_size;
};

static struct rig rig;
static struct agent_fixture agent;
static bool is_ip6;

static const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static struct test_frame packet_of(const struct row *r)
{
	static const uint8_t late_mss[] = { 1, 1, 1, 1, 2, 4, 5, 0 };
	const char *client = addr(r->client != NULL ? r->client : CLIENT);
	const uint32_t ip_bytes = is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t n_payload = r->n_bytes != 0 ? r->n_bytes - ip_bytes - sizeof(struct tcp_header) : 0;
	struct test_tuple t = { .src = client, .dst = addr(VIP), .src_port = 40000, .dst_port = r->is_udp ? 53 : 80 };
	if (r->is_reply)
		t = vm_tuple(addr(MACHINE), 8080, client, 40000);
	if (r->is_udp)
		return test_udp(&t, NULL, n_payload);
	const uint8_t flags = r->flags != 0 ? r->flags : TCP_ACK;
	struct test_frame f = test_tcp_options(&t, flags, late_mss, r->has_late_mss * sizeof late_mss, NULL, n_payload);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&f) + ETH_BYTES + ip_bytes);
	tcp->seq = be32_from((flags & TCP_SYN) == 0);
	tcp->ack = be32_from(1 + r->ack_offset);
	return f;
}

static struct test_frame frame_of(const struct row *r)
{
	struct test_frame f = packet_of(r);
	if (r->is_fragment)
		test_set_fragment(&f, 0, true);
	if (r->is_reply)
		return f;
	f = fixture_encapsulate(addr(r->mux != NULL ? r->mux : MUX), addr(MACHINE), &f);
	uint8_t *outer = test_data(&f) + ETH_BYTES;
	store16(outer + (is_ip6 ? 2 : 4), be16_from(r->mark));
	if (r->is_congested)
		outer[1] |= is_ip6 ? 0x30 : 0x03;
	return f;
}

static enum punt_reason send_row(const struct row *r)
{
	rig.action = r->is_reply ? CACHE_REPLY : CACHE_UNWRAP;
	return rig_punt_reason(&rig, frame_of(r), r->gso_size);
}

static void reach_stage(enum stage stage, bool is_udp)
{
	const struct row first = { .flags = TCP_SYN, .is_udp = is_udp };
	if (stage >= NO_FLOW)
		test_cache_show(rig.cache, frame_of(&first), CACHE_UNWRAP, CACHE_HOT_PACKETS);
	if (stage >= HANDSHAKE) {
		ck_assert_int_eq(send_row(&first), PUNT_NONE);
		ck_assert_int_eq(send_row(&(struct row){ .flags = TCP_SYN | TCP_ACK, .is_reply = true }), PUNT_NONE);
	}
	if (stage >= ESTABLISHED)
		ck_assert_int_eq(send_row(&(struct row){ 0 }), PUNT_NONE);
	record_sync_catch_up(&agent.agent);
	if (stage >= OWN_ENTRIES) {
		const struct shared_tuple tuple = flow_delivered_tuple(&agent.agent.flows, agent.agent.flows.entries);
		ck_assert(!test_cache_warm(rig.cache, frame_of(&(struct row){ 0 }), CACHE_UNWRAP));
		record_table_end_permit(agent.agent.records, &tuple, false);
		ck_assert(test_cache_warm(rig.cache, frame_of(&(struct row){ 0 }), CACHE_UNWRAP));
		ck_assert(test_cache_warm(rig.cache, frame_of(&(struct row){ .is_reply = true }), CACHE_REPLY));
	}
}

// ---- Preparations ----

static void pass_deadline(void)
{
	rig.machine.now_ns = rig.filter_set.cache.head->until_ns + 1;
}

static void miss_one_sweep(void)
{
	rig.machine.now_ns += 2000ull * CACHE_SWEEP_US;
}

static void stop_worker(void)
{
	rig.machine.now_ns += 1000000000;
}

static void leave_packets_with_worker(void)
{
	ck_assert_int_eq(send_row(&(struct row){ .n_bytes = MTU + 1 }), PUNT_TOO_BIG);
	ck_assert_int_eq(send_row(&(struct row){ .n_bytes = MTU + 1, .is_reply = true }), PUNT_TOO_BIG);
}

static void stop_worker_with_packets(void)
{
	leave_packets_with_worker();
	stop_worker();
}

static void stop_worker_with_datagram_flow(void)
{
	ck_assert_int_eq(send_row(&(struct row){ .is_udp = true }), PUNT_NONE);
	stop_worker();
}

static void change_config(void)
{
	flow_cache_review(rig.cache);
}

static void deny_client(void)
{
	fixture_add_access(&agent, addr(VIP), 80, addr(CLIENT), false);
	change_config();
}

static void put_history(uint8_t protocol, uint16_t port, const char *earlier, const char *present)
{
	const char *const owners[] = { addr(earlier), addr(present), NULL };
	fixture_change(&agent, fixture_cluster());
	fixture_change(&agent, fixture_history(addr(VIP), protocol, port, owners));
	change_config();
}

static void drain_machine(void)
{
	put_history(IP_PROTO_TCP, 80, MACHINE, "10.1.2.11");
}

static void add_earlier_owner(void)
{
	put_history(IP_PROTO_UDP, 53, "10.1.2.11", MACHINE);
}

static void stop_listening(void)
{
	rig.filter_set.cache.control->is_listening = false;
}

static void capture_client(void)
{
	static struct capture_filter capture = { .conditions = CAPTURE_CLIENT };
	memcpy(capture.client, test_addr(addr(CLIENT)).bytes, sizeof capture.client);
	flow_cache_begin_iteration(rig.cache, mono_from_us(rig.machine.now_ns / 1000), &capture);
	change_config();
}

static void forward_delivered_packet(void)
{
	struct test_frame f = packet_of(&(struct row){ 0 });
	// NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): it takes unnamed padding for a field
	(void)rig_filter(&rig, FILTER_EGRESS, &f, (struct __sk_buff){ .tc_index = RIG_HANDED_OVER });
}

static void forward_a_minute_ago(void)
{
	forward_delivered_packet();
	rig_advance(&rig, 60000000);
	agent_rig_sweep(&rig, &agent);
}

static const struct row rows[] = {
	{ "a cold port", PUNT_NO_ENTRY, COLD_PORT, .flags = TCP_SYN },
	{ "another host's tunnel", PUNT_NOT_FROM_MUX, ESTABLISHED, .mux = "10.0.0.22" },
	{ "a congestion mark", PUNT_CONGESTION, ESTABLISHED, .is_congested = true },
	{ "a late MSS", PUNT_HEADER, NO_FLOW, .flags = TCP_SYN, .has_late_mss = true },
	{ "the VIP as its own client", PUNT_CLIENT, NO_FLOW, .flags = TCP_SYN, .client = VIP },
	{ "the machine as its own client", PUNT_CLIENT, NO_FLOW, .flags = TCP_SYN, .client = MACHINE },
	{ "a denied client", PUNT_FIREWALL, NO_FLOW, deny_client, .flags = TCP_SYN },
	{ "a captured client", PUNT_CLIENT, ESTABLISHED, .prepare = capture_client },
	{ "another client", PUNT_NONE, NO_FLOW, deny_client, .flags = TCP_SYN, .client = "198.51.100.8" },
	{ "a drained backend", PUNT_NEW_FLOW, NO_FLOW, drain_machine, .flags = TCP_SYN },
	{ "an ACK of no flow", PUNT_FLOW_STATE, NO_FLOW, .flags = TCP_ACK },
	{ "a SYN at a stand-in", PUNT_OTHER_OWNER, NO_FLOW, .flags = TCP_SYN, .mark = ENCAP_STAND_IN },
	{ "the ACK of another handshake", PUNT_OTHER_OWNER, HANDSHAKE, .ack_offset = 100000 },
	{ "a datagram", PUNT_NONE, NO_FLOW, .is_udp = true },
	{ "a datagram with an earlier owner", PUNT_OTHER_OWNER, NO_FLOW, add_earlier_owner, .is_udp = true },
	{ "a large frame of datagrams", PUNT_LARGE_FRAME, NO_FLOW, .is_udp = true, .n_bytes = 900, .gso_size = 100 },
	{ "a router's large frame", PUNT_LARGE_FRAME, ESTABLISHED, forward_delivered_packet, .gso_size = 100 },
	{ "a former router's large frame", PUNT_NONE, ESTABLISHED, forward_a_minute_ago, .gso_size = 100 },
	{ "a detour", PUNT_DETOUR, ESTABLISHED, miss_one_sweep, .mark = CHAIN_MARK },
	{ "a passed pin", PUNT_DETOUR, ESTABLISHED, .mark = ENCAP_PASSED_PIN },
	{ "a counted mark", PUNT_NONE, ESTABLISHED, .mark = ENCAP_COUNTED | ENCAP_PASSED_PIN },
	{ "a detour during a restart", PUNT_NONE, ESTABLISHED, stop_worker, .mark = CHAIN_MARK },
	{ "a SYN's detour during a restart", PUNT_DETOUR, NO_FLOW, stop_worker, .flags = TCP_SYN, .mark = CHAIN_MARK },
	{ "a datagram's detour during a restart", PUNT_DETOUR, NO_FLOW, stop_worker, .is_udp = true, .mark = CHAIN_MARK },
	{ "a known datagram's detour during a restart", PUNT_NONE, NO_FLOW, stop_worker_with_datagram_flow, .is_udp = true,
	  .mark = CHAIN_MARK },
	{ "a special flow's SYN during a restart", PUNT_FLOW_STATE, OWN_ENTRIES, stop_worker, .flags = TCP_SYN },
};

static const struct row rows_of_both_directions[] = {
	{ "after the deadline", PUNT_NO_ENTRY, ESTABLISHED, .prepare = pass_deadline },
	{ "a first fragment", PUNT_FRAGMENT, ESTABLISHED, .is_fragment = true },
	{ "the longest packet", PUNT_NONE, ESTABLISHED, .n_bytes = MTU },
	{ "a longer packet", PUNT_TOO_BIG, ESTABLISHED, .n_bytes = MTU + 1 },
	{ "a large frame", PUNT_NONE, ESTABLISHED, .n_bytes = 1900, .gso_size = 400 },
	{ "long segments", PUNT_TOO_BIG, ESTABLISHED, .n_bytes = 1900, .gso_size = MTU },
	{ "behind a punt", PUNT_ORDER, ESTABLISHED, .prepare = leave_packets_with_worker },
	{ "a special flow behind a punt", PUNT_ORDER, OWN_ENTRIES, .prepare = leave_packets_with_worker },
	{ "behind a punt to an absent worker", PUNT_NONE, ESTABLISHED, .prepare = stop_worker_with_packets },
	{ "a special flow behind such a punt", PUNT_NONE, OWN_ENTRIES, .prepare = stop_worker_with_packets },
	{ "a special flow's FIN during a restart", PUNT_NONE, OWN_ENTRIES, stop_worker, .flags = TCP_FIN | TCP_ACK },
	{ "after a change elsewhere", PUNT_NONE, ESTABLISHED, .prepare = change_config },
	{ "after a change of its port", PUNT_FLOW_STATE, ESTABLISHED, .prepare = drain_machine },
	{ "a special flow after a change", PUNT_NONE, OWN_ENTRIES, .prepare = change_config },
	{ "a FIN", PUNT_NONE, ESTABLISHED, .flags = TCP_FIN | TCP_ACK },
	{ "a special flow's FIN", PUNT_FLOW_STATE, OWN_ENTRIES, .flags = TCP_FIN | TCP_ACK },
	{ "data after the last agent", PUNT_NONE, ESTABLISHED, .prepare = stop_listening },
	{ "a FIN after the last agent", PUNT_BACKLOG, ESTABLISHED, stop_listening, .flags = TCP_FIN | TCP_ACK },
};

// Returns the bit of its reason.
static uint32_t check_row(struct row r)
{
	rig_reset(&rig);
	fixture_init(&agent, 64);
	fixture_share(&agent);
	agent.agent.uplink_mtu = MTU;
	agent_rig_start(&rig, &agent);
	reach_stage(r.stage, r.is_udp);
	if (r.prepare != NULL)
		r.prepare();
	const enum punt_reason reason = send_row(&r);
	ck_assert_msg(reason == r.reason, "%s%s: the reason is %d, not %d", r.name, r.is_reply ? ", as a reply" : "",
	              reason, r.reason);
	agent_rig_stop(&rig, &agent);
	fixture_fini(&agent);
	return 1u << reason;
}

static void check_rows(void)
{
	// No filter of this version gives the first one, and test_mux_punts.c has the others.
	uint32_t seen = 1u << PUNT_RESTART | 1u << PUNT_PIN | 1u << PUNT_OTHER_FAMILY | 1u << PUNT_KERNEL_ERROR;
	seen |= 1u << PUNT_NO_GATEWAY;
	rig_load(&rig, NATIVE_AGENT, MACHINE, fixture_ip6(MACHINE));
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		seen |= check_row(rows[i]);
	for (size_t i = 0; i < sizeof rows_of_both_directions / sizeof *rows; i++) {
		struct row r = rows_of_both_directions[i];
		seen |= check_row(r);
		r.is_reply = true;
		seen |= check_row(r);
	}
	ck_assert_msg(seen == (1u << PUNT_OF_FILTERS_END) - 1, "reason %d has no row", __builtin_ctz(~seen));
	rig_unload(&rig);
}

START_TEST(each_ticket_of_an_agent_names_its_reason_over_ipv4)
{
	is_ip6 = false;
	check_rows();
}

START_TEST(each_ticket_of_an_agent_names_its_reason_over_ipv6)
{
	is_ip6 = true;
	check_rows();
}

SUITE_MAIN("cache-agent-punts", each_ticket_of_an_agent_names_its_reason_over_ipv4,
           each_ticket_of_an_agent_names_its_reason_over_ipv6)
