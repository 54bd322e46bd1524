// The work that an agent's filters do while the agent is away, in both families.
#include "tests/support/suite.h"

#include "common/base/memory.h"
#include "common/packet/signed/path_probe.h"
#include "tests/unit/hostagent/bpf/agent_rig.h"

#define CLIENT "198.51.100.7"
#define OTHER_VIP "203.0.113.71"

static struct rig rig;
static struct agent_fixture agent;
static bool is_ip6;

static const char *addr(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static struct test_frame packet(uint8_t protocol, uint8_t flags, struct test_tuple t)
{
	return protocol == IP_PROTO_TCP ? test_tcp(&t, flags, nullptr, 0) : test_udp(&t, nullptr, 20);
}

static struct test_frame request(uint8_t protocol, uint8_t flags, const char *vip, uint16_t port)
{
	const struct test_tuple t = { addr(CLIENT), addr(vip), port, .dst_port = protocol == IP_PROTO_TCP ? 80 : 53 };
	const struct test_frame inner = packet(protocol, flags, t);
	return fixture_encapsulate(addr(MUX), addr(MACHINE), &inner);
}

static uint16_t service_port(uint8_t protocol)
{
	return protocol == IP_PROTO_TCP ? 8080 : 5353;
}

static struct test_frame reply(uint8_t protocol, uint8_t flags, uint16_t port)
{
	return packet(protocol, flags, vm_tuple(addr(MACHINE), service_port(protocol), addr(CLIENT), port));
}

static bool is_carried(struct test_frame *frame, bool is_reply)
{
	rig.action = is_reply ? CACHE_REPLY : CACHE_UNWRAP;
	return rig_run(&rig, frame, 0);
}

static void receive(struct test_frame *frame)
{
	memset(test_data(frame), 0, MAC_BYTES); // the filters' own address
	(void)rig_filter(&rig, FILTER_INGRESS, frame, (struct __sk_buff){});
}

static uint16_t read_port(struct test_frame *frame, bool is_dst)
{
	return be16_to(load16(test_data(frame) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES) + 2 * is_dst));
}

// Passes a frame through the filters and, if they punt it, through one iteration of the worker's loop. Returns the
// client's port as the frame's receiver sees it.
static uint16_t pass(struct test_frame frame, bool is_reply)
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
static uint16_t open_flow(uint8_t protocol, const char *vip, uint16_t port)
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

static void begin(void)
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

static void end(void)
{
	agent_rig_stop(&rig, &agent);
	memory_free(agent.agent.punts);
	agent.agent.punts = nullptr;
	fixture_fini(&agent);
	rig_unload(&rig);
}

static void pass_idle_time(void)
{
	for (uint32_t i = 0; i < CACHE_IDLE_US / CACHE_SWEEP_US + 5; i++)
		agent_rig_sweep(&rig, &agent);
}

static void lose_agent(void)
{
	rig.machine.now_ns += 1000000000;
}

START_TEST(a_flow_with_a_changed_client_port_goes_on_however_young_or_idle_it_is)
{
	for (int i = 0; i < 16; i++) {
		is_ip6 = (i & 1) != 0;
		const uint8_t protocol = (i & 2) != 0 ? IP_PROTO_TCP : IP_PROTO_UDP;
		begin();
		open_flow(protocol, OTHER_VIP, (i & 4) != 0 ? 40000 : 40001);
		const struct test_tuple to_machine = { addr(CLIENT), addr(MACHINE), 40000, .dst_port = service_port(protocol) };
		struct test_frame direct = packet(protocol, TCP_SYN, to_machine);
		if ((i & 4) == 0) // the filters change the port. Otherwise the worker does
			receive(&direct);
		const uint16_t seen = open_flow(protocol, VIP, 40000);
		ck_assert_uint_ne(seen, 40000);
		if ((i & 8) != 0)
			pass_idle_time();
		lose_agent();
		struct test_frame frame = request(protocol, TCP_ACK, VIP, 40000);
		ck_assert_msg(is_carried(&frame, false) && read_port(&frame, false) == seen, "request %d", i);
		frame = reply(protocol, TCP_ACK, seen);
		ck_assert_msg(is_carried(&frame, true) && read_port(&frame, true) == 40000, "reply %d", i);
		end();
	}
}

static struct test_frame probe(const char *src, const char *dst, uint32_t magic)
{
	const be32 message[PATH_MESSAGE_BYTES / sizeof(be32)] = { be32_from(magic), 1, 2, 3 };
	return test_udp(&(struct test_tuple){ addr(src), addr(dst), PATH_PORT, .dst_port = PATH_PORT }, message,
	                sizeof message);
}

static bool is_echoed(const char *sender, const char *dst, struct test_frame inner)
{
	struct test_frame frame = fixture_encapsulate(addr(sender), addr(dst), &inner);
	struct test_frame echo = probe(MACHINE, MUX, PATH_MAGIC);
	receive(&frame);
	if (!rig.last.target.is_routed)
		return false;
	rig_assert_equal(&echo, &frame, &inner);
	ck_assert(rig.n_clones == 1 && rig.clone_target.ifindex == RIG_PORT_PEER);
	return true;
}

static bool is_probe_echoed(const char *dst)
{
	return is_echoed(MUX, dst, probe(MUX, dst, PATH_MAGIC));
}

static void warm_port(void)
{
	for (uint16_t port = 1; port <= CACHE_HOT_PACKETS; port++)
		open_flow(IP_PROTO_UDP, VIP, (uint16_t)(port + 2000));
}

START_TEST(the_filters_echo_a_probe_only_while_they_forward_without_the_agent)
{
	for (int i = 0; i < 2; i++) {
		is_ip6 = i != 0;
		begin();
		warm_port();
		ck_assert(!is_probe_echoed(MACHINE));
		lose_agent();
		ck_assert(is_probe_echoed(MACHINE) && is_probe_echoed(VM));
		ck_assert(!is_probe_echoed("10.9.9.9"));
		ck_assert(!is_echoed(MUX, MACHINE, probe(MUX, MACHINE, 0)));
		ck_assert(!is_echoed(MUX, MACHINE, probe(CLIENT, MACHINE, PATH_MAGIC)));
		ck_assert(!is_echoed(CLIENT, MACHINE, probe(CLIENT, MACHINE, PATH_MAGIC)));
		rig.machine.now_ns += CACHE_DEADLINE_US * 1000ull;
		ck_assert(!is_probe_echoed(MACHINE));
		end();
	}
}

START_TEST(the_filters_echo_no_probe_once_the_cache_is_empty)
{
	is_ip6 = false;
	begin();
	warm_port();
	pass_idle_time();
	lose_agent();
	ck_assert(!is_probe_echoed(MACHINE));
	end();
}

SUITE_MAIN("cache-absent-agent", a_flow_with_a_changed_client_port_goes_on_however_young_or_idle_it_is,
           the_filters_echo_a_probe_only_while_they_forward_without_the_agent,
           the_filters_echo_no_probe_once_the_cache_is_empty)
