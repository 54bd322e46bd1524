// An agent behind its filters, and the flows that a mux sends to its machine, in the family that `is_ip6` chooses.
#pragma once

#include "tests/support/suite.h"

#include "common/base/memory.h"
#include "tests/unit/hostagent/bpf/agent_rig.h"

#define CLIENT "198.51.100.7"
#define OTHER_VIP "203.0.113.71"

static struct rig rig;
static struct agent_fixture agent;
static bool is_ip6;

static inline const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static inline struct test_frame packet(uint8_t protocol, uint8_t flags, struct test_tuple t)
{
	return protocol == IP_PROTO_TCP ? test_tcp(&t, flags, nullptr, 0) : test_udp(&t, nullptr, 20);
}

static inline struct test_frame request(uint8_t protocol, uint8_t flags, const char *vip, uint16_t port)
{
	const struct test_tuple t = { addr(CLIENT), addr(vip), port, .dst_port = protocol == IP_PROTO_TCP ? 80 : 53 };
	const struct test_frame inner = packet(protocol, flags, t);
	return fixture_encapsulate(addr(MUX), addr(MACHINE), &inner);
}

static inline uint16_t service_port(uint8_t protocol)
{
	return protocol == IP_PROTO_TCP ? 8080 : 5353;
}

static inline struct test_frame reply(uint8_t protocol, uint8_t flags, uint16_t port)
{
	return packet(protocol, flags, vm_tuple(addr(MACHINE), service_port(protocol), addr(CLIENT), port));
}

static inline bool is_carried(struct test_frame *frame, bool is_reply)
{
	rig.action = is_reply ? CACHE_REPLY : CACHE_UNWRAP;
	return rig_run(&rig, frame, 0);
}

static inline void receive(struct test_frame *frame)
{
	memset(test_data(frame), 0, MAC_BYTES); // the filters' own address
	(void)rig_filter(&rig, FILTER_INGRESS, frame, (struct __sk_buff){});
}

static inline uint16_t read_port(struct test_frame *frame, bool is_dst)
{
	return be16_to(load16(test_data(frame) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES) + 2 * is_dst));
}

// Passes a frame through the filters and, if they punt it, through one iteration of the worker's loop. Returns the
// client's port as the frame's receiver sees it.
static inline uint16_t pass(struct test_frame frame, bool is_reply)
{
	if (is_carried(&frame, is_reply))
		return read_port(&frame, is_reply);
	agent_punts_on_frame(&agent.agent, test_data(&frame), frame.len, rig.action, 1);
	ck_assert(agent_rig_process(&agent, &frame, is_reply));
	if (!is_reply)
		(void)rig_filter(&rig, FILTER_DELIVER, &frame, (struct __sk_buff){});
	flow_cache_on_sent(rig.cache);
	agent_punts_flush(&agent.agent);
	return read_port(&frame, is_reply);
}

// Opens a flow with the fewest packets, and returns the client's port as the machine sees it.
static inline uint16_t open_flow(uint8_t protocol, const char *vip, uint16_t port)
{
	const uint16_t seen = pass(request(protocol, TCP_SYN, vip, port), false);
	ck_assert_uint_eq(pass(reply(protocol, TCP_SYN | TCP_ACK, seen), true), port);
	if (protocol == IP_PROTO_TCP) {
		struct test_frame ack = request(protocol, TCP_ACK, vip, port);
		const uint32_t l4_off = ETH_BYTES + 2 * (is_ip6 ? IP6_BYTES : IP4_BYTES);
		struct tcp_header *tcp = (struct tcp_header *)(test_data(&ack) + l4_off);
		tcp->ack = be32_from(be32_to(tcp->seq) + 1);
		pass(ack, false);
	}
	return seen;
}

static inline void begin(void)
{
	rig_load(&rig, NATIVE_AGENT, MACHINE, fixture_ip6(MACHINE));
	fixture_init(&agent, 64);
	fixture_share(&agent);
	fixture_change(&agent, test_put_vip(fixture_service(addr(OTHER_VIP), addr(MACHINE))));
	agent_rig_start(&rig, &agent);
	rig_put(&rig, ADDRESS_SET_VIPS, addr(OTHER_VIP));
	rig_put(&rig, ADDRESS_SET_ADDRESSES, addr(VM));
	ck_assert(agent_punts_create(&agent.agent));
}

static inline void end(void)
{
	agent_rig_stop(&rig, &agent);
	memory_free(agent.agent.punts);
	agent.agent.punts = nullptr;
	fixture_fini(&agent);
	rig_unload(&rig);
}
