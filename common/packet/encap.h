// IP-in-IP (RFC 2003): the outer header goes in front, the inner packet is untouched. DSCP and ECN are copied from it (ecn.h).
//
// The outer header has DF set, so its Identification is free (RFC 6864): it carries the hop mark of chain forwarding
// (hostagent/core/chain/chain.h). From a mux it has the bits below. Cost: 34 bytes written, no checksum over the packet: the outer
// header's checksum is completed from a sum that was prepared with the template.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/packet/checksum.h"
#include "common/packet/drop.h"
#include "common/packet/ecn.h"
#include "common/packet/headers.h"

#define ENCAP_BYTES IP4_BYTES // what encapsulation adds to a packet
#define ENCAP_TTL 64
#define ENCAP_TTL_MAX 255 // proves that no router has forwarded the packet (RFC 5082)
#define ENCAP_COUNTED \
	0x4000u // from a mux, in a large frame: whoever cuts it counts on from here, so that the rest says nothing
#define ENCAP_PASSED_PIN \
	2u // the mux has a pin of the flow to a DIP that cannot answer: whoever knows the flow pins it anew
#define ENCAP_UNSETTLED 4u // the flow may have begun at a stand-in (docs/internals/failover.md)
#define ENCAP_STAND_IN 8u // the mux avoids an owner of the bucket: a new flow begins where this packet arrives
#define ENCAP_ASKS_SILENT 16u // the flow may even be at a DIP that the managers have found silent or dead
// The next three bits belong to agents that balance by load (hostagent/core/chain/mark.h).

// Has a mux set this bit? The marks of agents and of large frames use the same bits for other purposes.
static inline bool encap_is_marked(uint16_t mark, uint16_t bit)
{
	return mark < ENCAP_COUNTED && (mark & bit) != 0;
}

// What is constant for one (outer source, outer destination); made by encap_template_init.
struct encap_template {
	be32 src;
	be32 dst;
	uint32_t sum; // of the outer header's words but the first three and the checksum; not folded
};

static inline void encap_template_init(struct encap_template *t, be32 src, be32 dst)
{
	t->src = src;
	t->dst = dst;
	t->sum = (uint32_t)be16_from(IP4_DONT_FRAGMENT) + be16_from((ENCAP_TTL << 8) | IP_PROTO_IPIP);
	t->sum += (src & 0xffff) + (src >> 16) + (dst & 0xffff) + (dst >> 16);
}

// The first 32 bits of an IPv4 header in front of n_bytes (<= 65535 - 20): version, header length, DSCP and ECN, total length.
static inline be32 ip4_begin(uint8_t tos, uint32_t n_bytes)
{
	return be32_from(0x45000000u | (uint32_t)tos << 16 | (n_bytes + IP4_BYTES));
}

// The same of an IPv6 header: version, DSCP and ECN, flow label.
static inline be32 ip6_begin(uint8_t tos, uint32_t flow_label)
{
	return be32_from(0x60000000u | flow_label) | be32_from((uint32_t)tos << 20);
}

// ip4_begin of an outer header around this packet.
static inline be32 encap_begin_ip4(const uint8_t *inner, bool inner_is_ip6, uint32_t inner_bytes)
{
	return ip4_begin(inner_is_ip6 ? ip_tos(inner) : inner[1], inner_bytes);
}

// ip6_begin of an outer header around this packet, with the mark in its flow label.
static inline be32 encap_begin_ip6(const uint8_t *inner, bool inner_is_ip6, uint16_t mark)
{
	if (!inner_is_ip6)
		return ip6_begin(inner[1], mark);
	return (load32(inner) & be32_from(0xfff00000u)) | be32_from(mark);
}

// Writes the outer IPv4 header into the IP4_BYTES at `outer`; `begin`: see above. In words: field by field it would be twice as many
// instructions, and this is half of what a mux does to a packet.
static inline void encap_write_ip4(uint8_t *outer, const struct encap_template *t, be32 begin, uint16_t id)
{
	uint64_t id_be = be16_from(id);
	uint32_t sum = checksum_join(checksum_join(t->sum, (uint32_t)id_be), begin);
	uint64_t checksum = (be16)~checksum_fold(sum);
	// version and header length, type of service, total length, identification, flags and offset
	store64(outer, begin | id_be << 32 | (uint64_t)be16_from(IP4_DONT_FRAGMENT) << 48);
	// time to live, protocol, checksum, source
	store64(outer + 8, ENCAP_TTL | IP_PROTO_IPIP << 8 | checksum << 16 | (uint64_t)t->src << 32);
	store32(outer + 16, t->dst);
}

// The same around an IPv4 packet without options, from a template without a destination whose sum has the mark.
// Its length must fit 16 bits with the outer header.
static inline void encap_write_plain(uint8_t *outer, const struct encap_template *from, be32 dst, const uint8_t *inner,
                                     uint32_t inner_bytes, uint16_t mark)
{
	const uint32_t begin = load16(inner) | __builtin_bswap32(inner_bytes + IP4_BYTES);
	store32(outer, begin);
	store32(outer + 4, be16_from(mark) | (uint32_t)be16_from(IP4_DONT_FRAGMENT) << 16);
	store16(outer + 8, ENCAP_TTL | IP_PROTO_IPIP << 8);
	store16(outer + 10, (be16)~checksum_fold(checksum_join(checksum_join(from->sum, begin), dst)));
	store32(outer + 12, from->src);
	store32(outer + 16, dst);
}

// The same around an IPv6 packet (RFC 4213 section 3.5).
static inline void encap_write_ip4_around_ip6(uint8_t *outer, const struct encap_template *t, be32 begin, uint16_t id)
{
	struct encap_template around = *t;
	around.sum = checksum_join(around.sum, be16_from(IP_PROTO_IP6 - IP_PROTO_IPIP));
	encap_write_ip4(outer, &around, begin, id);
	((struct ip4_header *)outer)->protocol = IP_PROTO_IP6;
}

// Writes another mark into an outer IPv4 header whose mark is 0, or the same of IPv6.
static inline void encap_set_mark(uint8_t *outer, uint16_t mark)
{
	struct ip4_header *ip4 = (struct ip4_header *)outer;
	if (outer[0] >> 4 == 6) {
		store16(outer + 2, be16_from(mark));
		return;
	}
	ip4->checksum = checksum_update16(ip4->checksum, ip4->id, be16_from(mark));
	ip4->id = be16_from(mark);
}

#define ENCAP6_BYTES IP6_BYTES // what encapsulation over IPv6 adds (RFC 2473)

// What an outer header of either family says that carries a packet of this one.
static inline uint8_t encap_protocol(bool inner_is_ip6)
{
	return inner_is_ip6 ? IP_PROTO_IP6 : IP_PROTO_IPIP;
}

// Writes the outer IPv6 header into the IP6_BYTES at `outer`, for an inner packet of inner_bytes (<= 65535). The 20 bits of the
// flow label carry the hop mark of chain forwarding as the Identification does over IPv4 (0 from a mux): `begin` has it, see
// ip6_begin. `src` and `dst`: 16 bytes.
static inline void encap_write_ip6(uint8_t *outer, const uint8_t *src, const uint8_t *dst, uint32_t inner_bytes,
                                   bool inner_is_ip6, be32 begin)
{
	uint64_t words = begin;
	words |= (uint64_t)be16_from((uint16_t)inner_bytes) << 32;
	words |= (uint64_t)encap_protocol(inner_is_ip6) << 48 | (uint64_t)ENCAP_TTL << 56;
	store64(outer, words);
	memcpy(outer + 8, src, 16);
	memcpy(outer + 24, dst, 16);
}

// Writes an Ethernet header of type IPv4 into the ETH_BYTES at `frame`.
static inline void eth_write_ip4(uint8_t *frame, const struct mac *dst, const struct mac *src)
{
	struct eth_header header = { .dst = *dst, .src = *src, .ether_type = be16_from(ETHER_IP4) };
	memcpy(frame, &header, sizeof header);
}

// The same of type IPv6.
static inline void eth_write_ip6(uint8_t *frame, const struct mac *dst, const struct mac *src)
{
	struct eth_header header = { .dst = *dst, .src = *src, .ether_type = be16_from(ETHER_IP6) };
	memcpy(frame, &header, sizeof header);
}
