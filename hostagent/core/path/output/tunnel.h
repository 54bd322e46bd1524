// Outer headers (RFC 2003, RFC 2473, RFC 4213). Beside the burst path, nothing else in the agent writes one.
#pragma once

#include "hostagent/core/path/packet/frame.h"

struct tunnel {
	const uint8_t *src; // 4 or 16 bytes, as the next one
	const uint8_t *dst;
	bool is_ip6;
	uint16_t mark;
};

static inline uint32_t tunnel_bytes(bool is_ip6)
{
	return is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
}

// Writes an outer header at `outer`, for a payload of n_bytes.
static HOT_PATH void tunnel_write(uint8_t *outer, const struct tunnel *t, bool inner_is_ip6, uint8_t tos,
                                  uint32_t n_bytes)
{
	if (t->is_ip6) {
		encap_write_ip6(outer, t->src, t->dst, n_bytes, inner_is_ip6, ip6_begin(tos, t->mark));
		return;
	}
	struct encap_template addrs;
	encap_template_init(&addrs, load32(t->src), load32(t->dst));
	if (inner_is_ip6)
		encap_write_ip4_around_ip6(outer, &addrs, ip4_begin(tos, n_bytes), t->mark);
	else
		encap_write_ip4(outer, &addrs, ip4_begin(tos, n_bytes), t->mark);
}

// Encapsulates the frame's packet, together with `trailer_bytes` behind it. The offsets of io->in mean nothing
// afterwards.
static HOT_PATH void tunnel_enter(struct agent_packet *io, const struct tunnel *t, uint32_t trailer_bytes)
{
	const struct parsed ip = io->in.ip;
	uint8_t *inner = io->frame + ip.l3_off;
	uint8_t *outer = inner - tunnel_bytes(t->is_ip6);
	io->frame = outer - ETH_BYTES;
	io->len = ETH_BYTES + tunnel_bytes(t->is_ip6) + ip.l3_bytes + trailer_bytes;
	tunnel_write(outer, t, ip.is_ip6, ip_tos(inner), ip.l3_bytes + trailer_bytes);
}
