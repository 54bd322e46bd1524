// The common header of SCTP (RFC 9260 section 3.1), as far as SNAT needs it. Its checksum is a CRC32c of the SCTP packet alone.
#pragma once

#include "common/packet/parse.h"

#define IP_PROTO_SCTP 132

struct sctp_header {
	be16 src_port;
	be16 dst_port;
	be32 tag;
	uint32_t checksum; // least significant byte first
} PACKED;

// Returns true if the packet is SCTP, and has a whole common header. The packet must not be a fragment.
static inline bool sctp_has_ports(const struct parsed *p)
{
	return p->protocol == IP_PROTO_SCTP && (uint32_t)p->l3_off + p->l3_bytes >= p->l4_off + sizeof(struct sctp_header);
}

static inline const struct sctp_header *sctp_header_of(const uint8_t *frame, const struct parsed *p)
{
	return (const struct sctp_header *)(frame + p->l4_off);
}

// Replaces both ports of a packet for which sctp_has_ports holds. It updates the checksum instead of recomputing it, so
// a damaged packet stays damaged. Cost: one step per 8 bytes.
void sctp_rewrite_ports(uint8_t *frame, const struct parsed *p, be16 src_port, be16 dst_port);
