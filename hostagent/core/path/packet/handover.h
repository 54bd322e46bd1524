// A packet on its way from one shard to another. The stages that it has passed are done, and this says where the next pass begins.
//
// It takes the place of the frame's MAC addresses, so it survives when the frame waits for an egress limit or is cut into segments.
// It never leaves the process, and only the verdict AGENT_HAND_OVER says that a frame has one.
#pragma once

#include <string.h>

#include "hostagent/core/path/packet/packet.h"

struct handover {
	struct addr_ref dip; // for FROM_MUX and FROM_NEIGHBOR the receiver, for FROM_VM the sender
	be16 mark; // as a tunnel would have it
	uint16_t trailer_bytes;
	enum packet_origin origin;
	uint8_t n_hops; // at least 1
};

static_assert(sizeof(struct handover) == 2 * MAC_BYTES, "the Ethernet type stays");

static inline struct handover handover_read(const uint8_t *frame)
{
	struct handover h;
	memcpy(&h, frame, sizeof h);
	return h;
}
