// Any bytes as a frame for a mux that holds a VIP: it sends at most one answer, keeps the VIP, and believes no hello.
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/siphash.h"
#include "tests/fuzz/reached.h"
#include "tests/unit/mux/segment/lan.h"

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
	if (s->claims.items[0].has_foreign)
		REACHED("a foreign machine");
	CHECK(!segment_ring_take(&l->muxes[0].out, &answer));
	CHECK(lan_holders(l, 0) == 1 && s->election.peers[0].heard.us == peer.heard.us);
	s->claims.items[0] = claim;
	s->election.peers[0] = peer;
	s->keepers.n = 0;
}

// Anybody can append bytes to a signed hello. The frame has its exact size, so that a read beyond it is found.
static void take_as_trailer(const struct segment *s, const uint8_t *data, size_t size)
{
	enum { L4_OFF = ETH_BYTES + IP6_BYTES, HEAD_BYTES = L4_OFF + sizeof(struct udp_header) + HELLO_BYTES };
	const struct parsed p = { .l3_off = ETH_BYTES,
		                      .l4_off = L4_OFF,
		                      .l3_bytes = (uint16_t)(HEAD_BYTES - ETH_BYTES + size) };
	struct hello h = { .from = s->election.addr, .stamp = siphash24((const uint8_t *)"a key of sixteen", data, size) };
	uint8_t *frame = malloc(HEAD_BYTES + size);
	memcpy(frame + hello_encode(&h, s->cluster_id, &s->keys.signing, &s->config.mac, frame), data, size);
	CHECK(hello_decode(frame, &p, s->cluster_id, &s->keys, &h) == (size == 0));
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
		if (is_ip6)
			take_as_trailer(lans[is_ip6]->muxes[0].segment, data, size);
	}
	return 0;
}
