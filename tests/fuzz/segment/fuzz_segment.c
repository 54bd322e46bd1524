// Any bytes as a frame for a mux that holds a VIP: it sends at most one answer, keeps the VIP, and believes no hello.
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/siphash.h"
#include "tests/fuzz/reached.h"
#include "tests/unit/mux/core/segment/lan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void take(struct lan *l, const uint8_t *data, size_t size)
{
	struct segment *s = l->muxes[0].segment;
	struct segment_frame answer;
	const struct claim claim = s->claims.items[0];
	const struct election_peer peer = s->election.peers[0];
	// The fuzzer copies the tag that was compared into its next input, so each input has its own keys.
	const uint64_t key = siphash24((const uint8_t *)"a key of sixteen", data, size);
	memcpy(s->keys.signing.bytes, &key, sizeof key);
	memcpy(s->keys.other.bytes, &key, sizeof key);
	s->counters.hellos_refused = 0;
	segment_on_frame(s, data, (uint32_t)size, l->now);
	if (segment_ring_take(&l->muxes[0].out, &answer))
		REACHED("an answer");
	if (s->counters.hellos_refused > 0)
		REACHED("a hello");
	if (s->claims.items[0].state == CLAIM_SUSPECTED)
		REACHED("a foreign machine");
	CHECK(!segment_ring_take(&l->muxes[0].out, &answer));
	CHECK(lan_holders(l, 0) == 1 && s->election.peers[0].heard.us == peer.heard.us);
	s->claims.items[0] = claim;
	s->election.peers[0] = peer;
	s->election.recount_from = UINT64_MAX;
}

// Anybody can append bytes to a signed hello. The frame has its exact size, so that a read beyond it is found.
static void take_as_trailer(const struct segment *s, int n_signed_parts, const uint8_t *data, size_t size)
{
	uint8_t head[SEGMENT_FRAME_BYTES];
	struct hello h = { .from = s->election.addr, .stamp = siphash24((const uint8_t *)"a key of sixteen", data, size) };
	static const uint32_t part_ends[] = { HELLO_BYTES, HELLO_BYTES + 10, HELLO_BYTES + 14 };
	const uint32_t n_head = ETH_BYTES + IP6_BYTES + sizeof(struct udp_header) + part_ends[n_signed_parts - 1];
	(void)hello_encode(&h, s->cluster_id, &s->keys.signing, &s->config.mac, head);
	const struct parsed p = { .l3_off = ETH_BYTES,
		                      .l4_off = ETH_BYTES + IP6_BYTES,
		                      .l3_bytes = (uint16_t)(n_head - ETH_BYTES + size) };
	uint8_t *frame = malloc(n_head + size);
	memcpy(frame, head, n_head);
	memcpy(frame + n_head, data, size);
	CHECK(hello_decode(frame, &p, s->cluster_id, &s->keys, &h) == (size == 0 && n_signed_parts == 3));
	free(frame);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct lan *lans[2];
	for (int is_ip6 = 0; is_ip6 < 2 && size <= SEGMENT_FRAME_BYTES; is_ip6++) {
		if (lans[is_ip6] == NULL) {
			lans[is_ip6] = lan_create(is_ip6, 2, 1, 1);
			lans[is_ip6]->muxes[1].is_up = false;
			lan_run(lans[is_ip6], 60000); // until the probation has ended, it yields to any owner
		}
		take(lans[is_ip6], data, size);
		for (int n = 1; is_ip6 && n <= 3; n++)
			take_as_trailer(lans[is_ip6]->muxes[0].segment, n, data, size);
	}
	return 0;
}
