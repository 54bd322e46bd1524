// The work that an agent's filters do while the agent is away, in both families.
#include "common/packet/signed/path_probe.h"
#include "tests/unit/hostagent/bpf/served_flows.h"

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
