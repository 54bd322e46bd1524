// Any frames, from the uplink, from a plain VM and from the members of two networks, through their ports. Whatever the
// bytes are, none crosses the border of a network (members_check).
#include "tests/fuzz/hostagent/frames.h"
#include "tests/unit/hostagent/members.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void init(struct agent_fixture *f)
{
	static const uint16_t mtus[AGENT_PORTS_MAX] = { [DB] = 200 };
	members_init(f, 16);
	members_add_routes(f);
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f->store.settings };
	c.settings.dhcp_is_off = true; // its answers need room behind the frame
	fixture_change(f, c);
	agent_put_port_mtus(&f->agent, mtus);
	f->agent.uplink_mtu = 300;
}

// By the last byte of the source's MAC address, unless the frame is for the uplink's.
static uint16_t sender_of(const uint8_t *frame, uint32_t len)
{
	if (len < ETH_BYTES || memcmp(frame, &TEST_MAC_B, MAC_BYTES) == 0)
		return MEMBERS_UPLINK;
	return frame[11] < MEMBERS_PORTS ? frame[11] : PLAIN;
}

// Only the port is left to check, since a fragment's first bytes are not kept while it waits.
static void check_released(const struct agent *a, const struct agent_packet *p)
{
	struct agent_packet copy = *p;
	members_leave(a, &copy);
	CHECK(copy.verdict == p->verdict);
}

static void note(const struct agent_packet *p)
{
	if (p->reason == DROP_OUTSIDE_NETWORK)
		REACHED("a packet that a border stops");
	else if (p->reason == DROP_ROUTE_SOURCE)
		REACHED("a member's tunnel with a source that is not its own");
	else if (p->verdict == AGENT_TO_VM && p->port != PLAIN)
		REACHED("a packet for a member");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct agent_fixture *f = fuzz_fixture_of(init);
	struct held held = { 0 };
	struct frames frames = { .at = data, .n_left = size, .now_us = 1000000000 };
	uint32_t len;
	for (uint8_t *buffer = frames_next(&frames, &len); buffer != NULL; buffer = frames_next(&frames, &len)) {
		uint8_t *frame = buffer + AGENT_HEADROOM;
		uint8_t sent[MEMBERS_SENT_BYTES] = { 0 };
		const uint16_t from = sender_of(frame, len);
		struct agent_packet p = { .frame = frame,
			                      .len = frames.segment_bytes != 0 ? len | AGENT_LARGE : len,
			                      .segment_bytes = frames.segment_bytes };
		memcpy(sent, frame, len < sizeof sent ? len : sizeof sent);
		agent_set_now(&f->agent, mono_from_us(frames.now_us));
		if (members_enter(&f->agent, &p, from))
			(from == MEMBERS_UPLINK ? agent_inbound : agent_outbound)(&f->agent, &p, 1);
		check_verdict(&f->agent, &p, frame, len);
		members_leave(&f->agent, &p);
		members_check(sent, from, &p);
		note(&p);
		held_put(&held, &p, buffer);
		held_release(&held, &f->agent, check_released);
	}
	held_free(&held);
	return 0;
}
