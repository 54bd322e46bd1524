// The frames that the wire sends: the smallest TCP segments, in flows that are computed from a packet's number.
#pragma once

#include <string.h>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "tests/support/packet_builder.h"

#define FRAME_BYTES 60 // 64 with the FCS, which memif omits
#define FRAME_FIRST_VIP 0xcb007100u // 203.0.113.0
#define FRAME_CLIENTS 0x20000000u

enum { FRAME_AT_SRC = 26, FRAME_AT_DST = 30, FRAME_AT_PORT = 34, FRAME_AT_STAMP = 38 };

struct flows {
	uint32_t n; // a power of two
	uint32_t n_vips; // likewise
};

// Writes the bytes that all frames share.
static inline void frame_init(uint8_t *frame)
{
	struct test_tuple t = { .src = "198.51.100.7", .dst = "203.0.113.0", .src_port = 40000, .dst_port = 80 };
	struct test_frame f = test_tcp(&t, TCP_ACK, NULL, 6);
	CHECK(f.len == FRAME_BYTES);
	memcpy(frame, test_data(&f), f.len);
}

// The stamp replaces the sequence and acknowledgement numbers.
static inline void frame_set_flow(uint8_t *frame, struct flows flows, uint64_t number, uint64_t stamp)
{
	const uint32_t flow = (uint32_t)number & (flows.n - 1);
	const uint64_t bits = flow * 0x9e3779b97f4a7c15ULL;
	const uint32_t src = FRAME_CLIENTS | (uint32_t)(bits >> 36);
	const uint32_t dst = FRAME_FIRST_VIP + (flow & (flows.n_vips - 1));
	store64(frame + FRAME_AT_SRC, (uint64_t)be32_from(dst) << 32 | be32_from(src));
	store16(frame + FRAME_AT_PORT, (be16)(bits >> 20));
	store64(frame + FRAME_AT_STAMP, stamp);
}

// Does the frame end with a packet to one of the VIPs?
static inline bool frame_is_forwarded(const uint8_t *frame, uint32_t len)
{
	if (len < FRAME_BYTES)
		return false;
	return be32_to(load32(frame + len - FRAME_BYTES + FRAME_AT_DST)) >> 8 == FRAME_FIRST_VIP >> 8;
}
