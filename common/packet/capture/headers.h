// Between whom a frame goes, for captures: the addresses, protocols and ports of all packets in it, from the outermost one over what a
// tunnel carries to what an ICMP error quotes.
//
// Takes any bytes, also frames that are cut, malformed, or none of ours: what cannot be read is left out, and nothing is refused (the packet path has
// parse.h). The fuzz target is tests/fuzz/capture.
#pragma once

#include <stdint.h>

#include "common/packet/addr_handles.h"
#include "common/packet/headers.h"

#define CAPTURE_DEPTH_MAX 4 // packets in each other that are looked at
#define CAPTURE_LOOK_BYTES \
	192 // of a frame: so many hold the headers, but for what an ICMP error quotes behind long ones

struct capture_ends {
	uint8_t src[IP6_ADDR_BYTES]; // IPv4 as v4-mapped, as struct ip_addr has it
	uint8_t dst[IP6_ADDR_BYTES];
	be16 src_port; // of TCP and UDP, where has_ports
	be16 dst_port;
	uint8_t protocol;
	bool has_ports;
	bool is_fragment; // not the first one: its ports are in another packet
	bool is_quoted; // by an ICMP error
};

struct capture_headers {
	uint32_t n; // 0: there is no IP in it
	struct capture_ends ends[CAPTURE_DEPTH_MAX];
	uint32_t l4_offset; // where the last one's payload begins in the frame
};

void capture_read_headers(const uint8_t *frame, uint32_t n_bytes, struct capture_headers *ret_headers);

// Returns the ends of the innermost packet, inside any tunnels, but not of a packet that an ICMP error quotes. Returns
// NULL if the frame has no IP packet.
const struct capture_ends *capture_inner(const struct capture_headers *h);

// Returns the ends of the outer tunnel, or NULL if there is none.
static inline const struct capture_ends *capture_tunnel(const struct capture_headers *h)
{
	return h->n > 0 && ip_protocol_is_tunnel(h->ends[0].protocol) ? &h->ends[0] : nullptr;
}
