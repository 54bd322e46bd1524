// A frame as the edge hands it to the core, and gets it back with a verdict (agent.h).
#pragma once

#include "common/packet/encap.h"
#include "common/packet/nd.h"
#include "hostagent/core/path/packet/packet.h"

#define AGENT_BURST 32
#define AGENT_HEADROOM 96
// In the length of a large frame as it comes in: it is longer than any then, and the burst path need not ask for it.
#define AGENT_LARGE (1u << 31)
// Ethernet, the longer outer header, and IPv4 and TCP with all options that fit.
#define AGENT_HEADERS_BYTES (ETH_BYTES + ENCAP6_BYTES + 60 + 60)
#define AGENT_FRAME_BYTES_MAX ND_FRAME_BYTES_MAX // of the frames that the agent makes itself
#define AGENT_ADVERTISEMENT_BYTES_MAX \
	(ND_ROUTER_ADVERTISEMENT_BYTES + GUEST_ROUTES_MAX * ND_PREFIX_BYTES) // but for these

enum agent_verdict : uint8_t {
	AGENT_DROP, // reason says why; counted already. DROP_NONE: it was for the agent itself
	AGENT_TO_UPLINK,
	AGENT_TO_TAP, // the host's own traffic, unchanged; or the answer to a probe
	AGENT_TO_VM, // port says which. From agent_outbound also: what it sent was refused (reason), this is the answer to it
	AGENT_HOLD_FRAGMENT, // unchanged, or with an outer header in front of it, in the place hold_slot, below AGENT_FRAGMENT_SLOTS
	AGENT_HOLD, // unchanged, to be submitted again when hold_slot is ready
	AGENT_HOLD_STREAM, // unchanged, to be submitted again, behind those before it, when agent_release_stream says so
	AGENT_CUT, // unchanged: the ordinary frames that a large one stands for, or its fragments by part_bytes, are to be submitted instead, as port says
	AGENT_HAND_OVER, // to the shard `port`, which goes on with it (packet/handover.h)
	AGENT_RELAY, // unchanged: the copies that agent_next_copy makes of it are to be sent instead
};

// The path on which a frame waits for its flow, within a burst.
enum agent_wait : uint8_t {
	WAIT_NOTHING, // the verdict is there
	WAIT_SCALAR, // ingress has read it
	// The rest are the forms of the burst path. Those of IPv6 are odd.
	WAIT_BURST, // what nearly all packets are (burst/burst.h)
	WAIT_BURST6,
	WAIT_PLAIN, // without translation (burst/plain.h)
	WAIT_PLAIN6,
	WAIT_AS_IS, // from a VM, with a VIP as its source (burst/as_is.h)
	WAIT_AS_IS6,
};

struct agent_packet {
	// In: the frame. Out: the frame to send; it begins later in the same buffer when an outer header was taken off.
	uint8_t *frame;
	uint32_t len; // of a large frame, in: with AGENT_LARGE
	bool was_held; // outbound, in: submitted again after AGENT_HOLD, AGENT_HOLD_STREAM
	bool held_too_long; // likewise, for SNAT_HOLD_US: no more holding
	uint16_t segment_bytes; // of a large frame: the payload of each packet, but for the last; 0: an ordinary frame
	uint16_t port; // outbound, in: the VM port it came from. Out, with AGENT_TO_VM: the one to send it to
	// Out: what is sent is longer than so many bytes of IP, and is to be cut into fragments that are not (common/packet/ip4_cut.h). 0, as it must
	// come in: it fits.
	uint16_t part_bytes;
	enum agent_verdict verdict;
	enum drop_reason reason;
	// Of AGENT_HOLD and AGENT_HOLD_FRAGMENT. Of what is sent: 1 + the lane of the shaper in which it must wait first; else 0, as it came in.
	uint16_t hold_slot;
	// The core's own.
	enum agent_wait wait;
	const struct flow_bucket *bucket; // of in.hash, on the burst path
	struct packet in;
};

// Initializes io->in with the frame, the origin and the defaults of an ordinary packet, and returns it.
static inline struct packet *packet_reset(struct agent_packet *io, enum packet_origin origin)
{
	struct packet *p = &io->in;
	p->frame = io->frame;
	p->origin = (uint8_t)origin;
	p->kind = PACKET_FLOW;
	p->status = DROP_NONE;
	p->is_to_outside = false;
	p->n_packets = 1;
	p->header_bytes = 0;
	p->segment_bytes = 0;
	p->trailer_bytes = 0;
	p->notes = 0;
	p->as_is = nullptr;
	return p;
}

// Makes this IP packet the frame from now on, with room for an Ethernet header in front of it.
static inline void packet_reframe(struct agent_packet *io, uint8_t *packet, uint32_t n_bytes)
{
	io->frame = packet - ETH_BYTES;
	io->len = ETH_BYTES + n_bytes;
	io->in.frame = io->frame;
	io->in.ip.l3_off = ETH_BYTES;
	io->in.ip.l3_bytes = (uint16_t)n_bytes;
}
