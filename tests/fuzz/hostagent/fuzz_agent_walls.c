// Any frames, from the uplink and from both VMs. The first VM may accept UDP at two ports and begin nothing, and the infrastructure is closed:
// nothing else reaches it, and nothing but replies leaves it, whatever the bytes are. Only its gateway answers its pings.
#include "common/packet/icmp_error.h"
#include "tests/fuzz/hostagent/frames.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void init(struct agent_fixture *f)
{
	fuzz_fixture_init(f);
	fixture_close_walls(f);
	fixture_add_access(f, "203.0.113.10", 53, "192.0.2.0/24", false);
	fixture_change(f, test_put_group("shop", "a", "in udp 5353-5354 from anywhere"));
	fixture_change(f, test_put_policy("10.1.1.11", "shop", "a"));
	fixture_change(f, test_put_policy(fixture_ip6("10.1.1.11"), "shop", "a"));
}

static bool has_heard_uplink;
static bool is_first_sending;

static bool is_open(be16 port)
{
	return port == be16_from(5353) || port == be16_from(5354);
}

static bool is_from_gateway(const uint8_t *frame, const struct parsed *ip)
{
	if (!ip->is_ip6)
		return addr_ref_equal(ip->src, test_ref4("169.254.0.1")) || addr_ref_equal(ip->src, test_ref4("10.1.1.1"));
	const uint8_t *src = parsed_src6(frame, ip);
	return ip6_addr_equal(src, test_ip6("fe80::1")) || ip6_addr_equal(src, test_ip6("2001:db8::1"));
}

static void check_walls(const struct agent *a, const struct agent_packet *p)
{
	struct parsed ip = { 0 };
	struct fragment fragment;
	if (p->reason == DROP_GROUP_IN)
		REACHED("a packet that a group keeps out");
	if (p->reason == DROP_GROUP_OUT)
		REACHED("a packet that a group keeps in");
	const bool goes_on = p->verdict == AGENT_TO_VM || p->verdict == AGENT_TO_UPLINK;
	if (!goes_on || p->reason != DROP_NONE || frame_ether_type(p->frame) == be16_from(ETHER_ARP))
		return;
	const enum drop_reason parsed = test_parse(p->frame, p->len, &ip);
	CHECK(has_heard_uplink || !addr_ref_equal(ip.dst, test_ref4("10.0.0.31")));
	if (parsed == DROP_FRAGMENT && fragment_parse(p->frame, &ip, &fragment) == DROP_NONE) {
		if (fragment.begin != 0)
			return;
		fragment_read_ports(p->frame, &ip);
	}
	const bool is_to_first = p->verdict == AGENT_TO_VM && p->port == 0;
	const bool is_from_first = p->verdict == AGENT_TO_UPLINK && addr_ref_equal(ip.src, test_ref4("10.1.1.11"));
	if (!is_to_first && !is_from_first)
		return;
	REACHED("a packet that a group allows");
	if (ip_protocol_is_icmp(ip.protocol) && p->frame[ip.l4_off] == (ip.is_ip6 ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY))
		CHECK(is_first_sending && is_to_first && is_from_gateway(p->frame, &ip));
	else if (ip_protocol_is_icmp(ip.protocol))
		CHECK(icmp_kind_of(p->frame, &ip) == ICMP_KIND_ERROR || nd_is_nd(p->frame, &ip));
	else
		CHECK(ip.protocol == IP_PROTO_UDP && is_open(is_to_first ? ip.dst_port : ip.src_port));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct refusal_log refusals[2];
	struct agent_fixture *f = fuzz_fixture_of(init);
	struct held held = { 0 };
	struct frames frames = { .at = data, .n_left = size, .now_us = 1000000000 };
	uint32_t len;
	f->agent.refusals = memset(refusals, 0, sizeof refusals);
	has_heard_uplink = false;
	for (uint8_t *buffer = frames_next(&frames, &len); buffer != NULL; buffer = frames_next(&frames, &len)) {
		uint8_t *frame = buffer + AGENT_HEADROOM;
		const bool is_inbound = len > MAC_BYTES && memcmp(frame, &TEST_MAC_B, MAC_BYTES) == 0;
		struct agent_packet p = { .frame = frame,
			                      .len = frames.segment_bytes != 0 ? len | AGENT_LARGE : len,
			                      .segment_bytes = frames.segment_bytes,
			                      .port = len > 11 && frame[11] == 12 };
		agent_set_now(&f->agent, mono_from_us(frames.now_us));
		has_heard_uplink = has_heard_uplink || is_inbound;
		is_first_sending = !is_inbound && p.port == 0;
		(is_inbound ? agent_inbound : agent_outbound)(&f->agent, &p, 1);
		check_verdict(&f->agent, &p, frame, len);
		check_walls(&f->agent, &p);
		held_put(&held, &p, buffer);
		held_release(&held, &f->agent, check_walls);
	}
	held_free(&held);
	while (agent_review_flows(&f->agent))
		;
	CHECK(f->agent.counters.flows_forbidden == 0); // no flow has begun that the walls forbid
	return 0;
}
