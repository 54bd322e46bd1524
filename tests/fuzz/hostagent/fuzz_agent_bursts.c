// Any frames from the uplink and the VMs, first on the burst path and then on the scalar one. Both must give the same
// verdicts, bytes, counters and flows. A frame of one byte puts all established flows on Fastpath.
#include "common/packet/ethernet.h"
#include "tests/fuzz/hostagent/frames.h"
#include "tests/unit/hostagent/direct_flows.h"

static void go_direct(struct agent *a, uint8_t choice)
{
	static const char *const ways[] = { "10.1.2.11", "2001:db8::10:1:2:11", "10.1.1.12", "2001:db8::10:1:1:12" };
	for (uint32_t i = 0; i < a->flows.high_water; i++)
		fixture_go_direct(a, i, test_addr(ways[choice % 4]));
}

static void submit(struct agent *a, struct agent_packet *p, bool is_scalar)
{
	if (p->len < ETH_BYTES || mac_equal((const struct mac *)p->frame, &a->settings.uplink_mac)) {
		(is_scalar ? agent_inbound_scalar : agent_inbound)(a, p, 1);
		return;
	}
	const uint64_t n_direct = a->counters.fastpath_packets;
	p->port = p->frame[11] == 12;
	(is_scalar ? agent_outbound_scalar : agent_outbound)(a, p, 1);
	if (a->counters.fastpath_packets > n_direct && p->wait == WAIT_BURST)
		REACHED("Fastpath over IPv4 on the burst path");
	if (a->counters.fastpath_packets > n_direct && p->wait == WAIT_BURST6)
		REACHED("Fastpath over IPv6 on the burst path");
}

static uint64_t digest_of_run(const uint8_t *data, size_t size, bool is_scalar)
{
	struct agent *a = &fuzz_fixture()->agent;
	struct frames frames = { .at = data, .n_left = size, .now_us = 1000000000 };
	uint64_t digest = 0;
	uint32_t len;
	for (uint8_t *buffer = frames_next(&frames, &len); buffer != NULL; buffer = frames_next(&frames, &len)) {
		struct agent_packet p = { .frame = buffer + AGENT_HEADROOM, .len = len };
		agent_set_now(a, mono_from_us(frames.now_us));
		if (len == 1)
			go_direct(a, p.frame[0]);
		else if (frames.segment_bytes == 0) // the burst path takes no large frames
			submit(a, &p, is_scalar);
		hash_add_number(&digest, p.verdict);
		hash_add_number(&digest, p.reason);
		if (p.verdict != AGENT_DROP)
			digest = hash_bytes(p.frame, p.len, digest + p.port);
		free(buffer);
	}
	digest = hash_bytes(&a->counters, sizeof a->counters, digest);
	return hash_bytes(a->flows.entries, a->flows.high_water * sizeof *a->flows.entries, digest);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const uint64_t of_bursts = digest_of_run(data, size, false);
	CHECK(of_bursts == digest_of_run(data, size, true));
	return 0;
}
