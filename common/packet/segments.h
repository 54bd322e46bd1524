// A large TCP frame and the packets that it stands for: cutting it into them, and merging packets of a flow into one.
//
// Cutting is what a card does that segments (TSO), or Linux (GSO), for IPv4 and IPv6, with or without a tunnel's header of either family in
// front. Each packet has the frame's headers with its own lengths, sequence number, checksums and, over IPv4, the next identification. CWR is in the first one
// only, FIN and PSH in the last one (RFC 3168 section 6.1.2); DSCP, ECN and all options are in each. An outer header keeps its mark, which
// lies where others count (encap.h). The frame's TCP checksum means nothing; those of IPv4 headers are updated, so that a wrong one stays wrong.
//
//   struct segments s;
//   if (!segments_begin(&s, frame, headers_bytes, frame_bytes, segment_bytes)) ...     // nothing that can be cut
//   while (s.n_left > 0) {
//     while ((n = segments_missing(&s)) > 0) segments_copy(&s, packet, payload, n or less);  // in any pieces, in order
//     packet_bytes = segments_end(&s, packet);
//   }
//
// Merging follows Linux's GRO: consecutive segments whose headers differ in nothing but what cutting makes differ, and whose checksums
// are right. So cutting the merged frame gives back the packets.
//
// Pure; any thread. Cost: one pass over the payload for both copying and summing, and one for the checksum of what is merged.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/packet/headers.h"

#define SEGMENTS_MAX 2048 // packets of a frame; a card asks for 45 of 1,448 bytes

struct segments {
	const uint8_t *headers; // of the frame, which stays as it is meanwhile
	uint16_t headers_bytes; // all that is in front of the payload
	uint16_t outer_off; // of the tunnel's header; 0: there is none
	uint16_t l3_off;
	uint16_t l4_off;
	uint16_t segment_bytes;
	uint32_t n_left; // packets that are not written yet
	// from here on: of the packet that is being written
	uint32_t idx;
	uint32_t payload_left; // of this packet and those after it
	uint32_t n_copied;
	uint32_t sum; // of what was copied, not folded
	uint32_t headers_sum; // of the pseudo-header and the TCP header but for length, sequence number, flags and checksum
};

// Prepares to cut a frame, of which the first `headers_bytes` lie at `frame`. Returns false if the frame is not TCP
// with all headers there, is a fragment, a SYN or a RST, or asks for no segments or for more than SEGMENTS_MAX.
NODISCARD bool segments_begin(struct segments *s, const uint8_t *frame, uint32_t headers_bytes, uint32_t frame_bytes,
                              uint16_t segment_bytes);

// Returns the length of the frame's longest remaining packet, including the Ethernet header.
static inline uint32_t segments_packet_bytes_max(const struct segments *s)
{
	return (uint32_t)s->headers_bytes + (s->payload_left < s->segment_bytes ? s->payload_left : s->segment_bytes);
}

// Returns the number of payload bytes that the present packet still lacks.
static inline uint32_t segments_missing(const struct segments *s)
{
	const uint32_t n = s->payload_left < s->segment_bytes ? s->payload_left : s->segment_bytes;
	return n - s->n_copied;
}

// Copies the next `n` bytes of payload into the packet that begins at `packet`. `n` must not exceed segments_missing.
void segments_copy(struct segments *s, uint8_t *packet, const uint8_t *payload, uint32_t n);

// Writes the headers of the present packet, whose payload must be complete, and advances to the next one. Returns the
// finished packet's length.
uint32_t segments_end(struct segments *s, uint8_t *packet);

// Updates the headers of a frame's first packet after the payloads of its packets were joined again. `n_bytes` is the
// whole length, `last_flags` are the last packet's TCP flags, and `s` is the result of segments_begin for the first
// packet. The TCP checksum is meaningless afterwards.
void segments_rejoin(const struct segments *s, uint8_t *headers, uint32_t n_bytes, uint8_t last_flags);

// ---- merging

enum segment_kind {
	SEGMENT_NONE, // no TCP: it may stand before or behind any segment
	SEGMENT_UNREADABLE, // what may be TCP of any flow: a fragment, options or extension headers of IP
	SEGMENT_ALONE, // of a flow, and not to be merged: no data, SYN, RST, URG, padding
	SEGMENT_PLAIN,
};

// A frame that is one packet.
struct segment {
	uint8_t *frame;
	enum segment_kind kind;
	bool is_ip6;
	bool is_checked; // the caller knows that the TCP checksum is right
	uint8_t l4_off;
	uint8_t headers_bytes;
	uint16_t payload_bytes;
};

// Classifies a frame for merging. It only reads the frame, but merged_end later writes into that of the first segment.
struct segment segment_read(uint8_t *frame, uint32_t len);

// Returns true if a plain segment has FIN or PSH, so that no later one can be merged with it.
bool segment_is_last(const struct segment *s);

// Segments that were merged; the first one's headers are those of all.
struct merged {
	struct segment first;
	uint32_t payload_bytes;
	uint16_t n_packets;
	uint16_t id_step; // from one packet's identification to the next one's: 1, or 0
	uint8_t last_flags; // FIN and PSH of the last one
	bool is_checked; // the first one's checksum was looked at
	bool is_closed; // nothing may follow
};

enum merge_verdict {
	MERGE_OTHER_FLOW,
	MERGE_REFUSED, // of this flow, and nothing behind it may be merged here any more
	MERGE_TAKEN, // its payload belongs behind that of the others
};

// Starts a merged frame with its first segment, which must be SEGMENT_PLAIN.
void merged_begin(struct merged *m, const struct segment *first);

// Adds `next` to the merged frame if it can be merged, and returns the verdict. It copies no payload. `next` must not
// be SEGMENT_NONE or SEGMENT_UNREADABLE.
enum merge_verdict merged_take(struct merged *m, const struct segment *next);

// Writes lengths and flags into the first packet's headers if others were merged with it. The TCP checksum is
// meaningless afterwards.
void merged_end(struct merged *m);
