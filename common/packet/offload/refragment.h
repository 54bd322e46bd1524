// Cuts a datagram into fragments again. A bridge with br_netfilter reassembles fragments before the filters of a shared
// uplink see them, and the result fits into no tunnel.
//
// The size of the client's fragments is lost, so these are short enough for any tunnel, and may be cut further.
// Pure; any thread.
#pragma once

#include <stdint.h>

#include "common/base/error.h"

#define REFRAGMENT_PAYLOAD_BYTES 1232u // of each fragment but the last. An IPv6 fragment then has 1,280 bytes

struct refragment {
	uint32_t frame_bytes; // the caller's, like the next one
	uint32_t id; // for IPv6, whose Identification is lost, too
	uint16_t payload_off; // in the frame
	uint16_t headers_bytes; // of each fragment
	uint32_t n_fragments;
};

// Reads the headers, which must be within the `n` bytes at `frame`. Returns false for TCP, which must learn of the MTU
// instead, and for a packet that is malformed, is a fragment, or has headers that each fragment would have to repeat.
NODISCARD bool refragment_read(struct refragment *r, const uint8_t *frame, uint32_t n);

static inline uint32_t refragment_payload_bytes(const struct refragment *r, uint32_t idx)
{
	return idx + 1 < r->n_fragments ? REFRAGMENT_PAYLOAD_BYTES
	                                : r->frame_bytes - r->payload_off - idx * REFRAGMENT_PAYLOAD_BYTES;
}

// Corrects the headers of fragment idx, which are a copy of the frame's first bytes.
void refragment_finish(const struct refragment *r, uint8_t *fragment, uint32_t idx);
