// Cuts the large frames that cannot pass whole: UDP with a segment size, and TCP or UDP in a VM's own tunnel (VXLAN, Geneve, GRE, IP in IP).
// ../segments.h cuts plain TCP.
//
//   Ethernet | outer IP | UDP or GRE, and whatever else the tunnel has | IP | TCP or UDP | payload
//                                                                           ^ l4_off
//
// The kernel does not mention the tunnel, but says where the checksum starts. The inner IP header is the one that ends there and has the right
// length, so no tunnel's port or format needs to be known. Each packet gets its own lengths, identifications and checksums in both sets of headers.
//
// Pure; any thread. Cost: one pass over the payload.
#pragma once

#include <stdint.h>

#include "common/base/error.h"

#define GSO_HEADERS_MAX 512 // bytes in front of TCP or UDP; Geneve has up to 252 of options

struct gso {
	// The caller's:
	uint32_t frame_bytes;
	uint16_t segment_bytes; // of each packet's payload, but for the last
	uint16_t l4_off;
	uint8_t protocol; // at l4_off: TCP or UDP
	// Found by gso_read:
	uint8_t tunnel_protocol;
	uint16_t tunnel_off; // behind the outer IP header; 0: there is no tunnel
	uint16_t l3_off;
	uint16_t headers_bytes;
	uint32_t n_packets;
};

// Returns l4_off for a frame that a NIC has merged and vouched for, and for which the kernel gives no checksum start.
// It lies behind the first IP header that has g->protocol and ends with the frame. Returns 0 if the `n` bytes have no
// such header.
uint16_t gso_find_l4(const struct gso *g, const uint8_t *frame, uint32_t n);

// Reads the headers, which must be within the `n` bytes at `frame`. Returns false if the frame cannot be cut into
// packets.
NODISCARD bool gso_read(struct gso *g, const uint8_t *frame, uint32_t n);

static inline uint32_t gso_payload_bytes(const struct gso *g, uint32_t idx)
{
	return idx + 1 < g->n_packets ? g->segment_bytes : g->frame_bytes - g->headers_bytes - idx * g->segment_bytes;
}

// Corrects the headers of packet idx, which is a copy of the frame's headers and of its part of the payload.
void gso_finish(const struct gso *g, uint8_t *packet, uint32_t idx);
