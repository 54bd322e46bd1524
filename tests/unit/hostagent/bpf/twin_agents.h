// Two agents get the same packets: one has real filters that open flows, and the other does everything itself.
// The packets must leave both alike, and both must end with the same flows, counters and meters.
#pragma once

#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/hostagent/bpf/agent_rig.h"

static uint32_t max_flows = 262144; // of the agents that begin() makes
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

static const char *backend(void)
{
	return addr(agent_rig_serves_vm ? VM : MACHINE);
}

static struct test_frame make_for_vip(const char *vip, struct talk *t, bool is_reply, uint8_t flags, uint32_t n_payload)
{
	static const uint8_t mss_9000[] = { 2, 4, 0x23, 0x28 };
	const bool is_tcp = t->protocol == IP_PROTO_TCP;
	char client[IP_ADDR_TEXT_BYTES];
	ck_assert(text_format(client, sizeof client, "198.51.100.%u", t->client));
	struct test_tuple tuple = {
		.src = addr(client), .dst = addr(vip), .src_port = t->port, .dst_port = is_tcp ? 80 : 53
	};
	if (is_reply) {
		tuple = vm_tuple(backend(), is_tcp ? 8080 : 5353, addr(client), t->port);
		tuple.src_mac = &plain.config->ports[agent_rig_serves_vm ? 0 : plain.config->machine_port].mac;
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
	return is_reply ? f : fixture_encapsulate(addr(MUX), backend(), &f);
}

static struct test_frame make(struct talk *t, bool is_reply, uint8_t flags, uint32_t n_payload)
{
	return make_for_vip(VIP, t, is_reply, flags, n_payload);
}

// The way of a frame through the filters and, if they leave it, through the worker's loop. Returns whether it passes.
static bool send_to_both(struct test_frame frame, bool is_reply)
{
	struct test_frame original = frame;
	struct test_frame of_plain = frame;
	const bool passes = agent_rig_process(&plain, &of_plain, is_reply);
	rig.action = is_reply ? CACHE_REPLY : CACHE_UNWRAP;
	agent_rig_set_clock(&rig, &cached);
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
		fixture_init(i == 0 ? &plain : &cached, max_flows);
		fixture_share(i == 0 ? &plain : &cached);
		if (agent_rig_serves_vm)
			fixture_change(i == 0 ? &plain : &cached, test_put_vip(fixture_service(addr(VIP), backend())));
	}
	rig_load(&rig, NATIVE_AGENT, MACHINE, fixture_ip6(MACHINE));
	rig.serves_vm = agent_rig_serves_vm;
	if (agent_rig_serves_vm) {
		plain.agent.port_is_open[0] = true;
		agent_rig_link_vm(&rig, &cached);
	}
	agent_rig_start(&rig, &cached);
	totals = (struct rig_totals){ 0 };
}

static void pass_second(void)
{
	agent_rig_sweep(&rig, &cached);
	fixture_pass(&plain, 1);
	fixture_pass(&cached, 1);
}

static uint32_t count_open(const struct agent_fixture *f)
{
	return agent_dip_flows(&f->agent, reach_ref_of(&f->agent, test_addr(backend()).bytes));
}

static void assert_alike(void)
{
	agent_rig_sweep(&rig, &cached);
	const struct agent_counters *a = &plain.agent.counters;
	const struct agent_counters *b = &cached.agent.counters;
	ck_assert_uint_eq(count_open(&plain), count_open(&cached));
	ck_assert(a->inbound_packets == b->inbound_packets && a->outbound_packets == b->outbound_packets);
	ck_assert(a->mss_clamped == b->mss_clamped && b->cached_packets == totals.n_carried);
	ck_assert_mem_eq(a->drops, b->drops, sizeof a->drops);
	for (int is_tcp = 0; is_tcp < 2; is_tcp++) {
		const struct traffic_key key = { .vip = test_addr(addr(VIP)),
			                             .dip = test_addr(backend()),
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

static inline void end(void)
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

static inline void deny(const char *client)
{
	for (uint16_t port = 53; port <= 80; port += 80 - 53) {
		fixture_add_access(&plain, addr(VIP), port, addr(client), false);
		fixture_add_access(&cached, addr(VIP), port, addr(client), false);
	}
	flow_cache_review(rig.cache);
}
