// Any bytes as a frame to cut into packets or fragments, and as one that the watch of large frames sees.
// Each packet of a frame can be read like the frame.
// Input: the segment size (2 bytes), l4_off (2; 0: it is searched for), TCP or UDP (1), the frame.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/packet/headers.h"
#include "common/packet/offload/gso.h"
#include "common/packet/offload/large_watch.h"
#include "common/packet/offload/refragment.h"
#include "tests/fuzz/reached.h"

enum { ARGUMENT_BYTES = 5 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void cut_into_fragments(const uint8_t *frame, uint32_t n_bytes)
{
	struct refragment r = { .frame_bytes = n_bytes };
	if (!refragment_read(&r, frame, n_bytes))
		return;
	REACHED("a datagram to cut");
	for (uint32_t i = 0; i < r.n_fragments; i++) {
		uint8_t *headers = malloc(r.headers_bytes);
		memcpy(headers, frame, r.headers_bytes);
		refragment_finish(&r, headers, i);
		free(headers);
		const uint32_t n = refragment_payload_bytes(&r, i);
		CHECK(n > 0 && n <= REFRAGMENT_PAYLOAD_BYTES);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size < ARGUMENT_BYTES || size > UINT16_MAX)
		return 0;
	const uint8_t *frame = data + ARGUMENT_BYTES;
	struct gso g = { .frame_bytes = (uint32_t)size - ARGUMENT_BYTES,
		             .segment_bytes = load16(data),
		             .l4_off = load16(data + 2),
		             .protocol = data[4] % 2 ? IP_PROTO_TCP : IP_PROTO_UDP };
	cut_into_fragments(frame, g.frame_bytes);
	struct large_watch watch = { 0 };
	large_watch_on_whole(&watch, frame, g.frame_bytes, 0);
	large_watch_on_received(&watch, frame, g.frame_bytes);
	large_watch_on_sent(&watch, frame, g.frame_bytes);
	if (g.l4_off == 0)
		g.l4_off = gso_find_l4(&g, frame, g.frame_bytes);
	if (!gso_read(&g, frame, g.frame_bytes))
		return 0;
	if (g.tunnel_off != 0)
		REACHED("a frame in a tunnel");
	for (uint32_t i = 0; i < g.n_packets; i++) {
		struct gso one = g;
		one.frame_bytes = g.headers_bytes + gso_payload_bytes(&g, i);
		uint8_t *packet = malloc(one.frame_bytes);
		memcpy(packet, frame, g.headers_bytes);
		memcpy(packet + g.headers_bytes, frame + g.headers_bytes + i * g.segment_bytes, gso_payload_bytes(&g, i));
		gso_finish(&g, packet, i);
		CHECK(gso_read(&one, packet, one.frame_bytes) && one.n_packets == 1);
		free(packet);
	}
	return 0;
}
