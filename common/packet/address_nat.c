#include "common/packet/address_nat.h"

#include "common/packet/checksum.h"
#include "common/packet/icmp_error.h"

enum { IP_PROTO_MOBILITY = 135, IP_PROTO_HIP = 139, NO_CHECKSUM = 0xffff };

// Where the parts of a packet are, which may be cut short.
struct layout {
	bool is_ip6;
	uint8_t protocol;
	uint32_t addr_bytes;
	uint32_t addrs_off; // of the source; the destination follows
	uint32_t l4_off; // at most the packet's length, which it is where nothing is known of that header
};

static struct layout layout_of(const uint8_t *packet, uint32_t n_bytes)
{
	if (packet[0] >> 4 != 6) {
		const struct ip4_header *ip = (const struct ip4_header *)packet;
		const uint32_t header_bytes = (ip->version_ihl & 0x0fu) * 4u;
		const bool has_l4 =
			(ip->fragment & be16_from(IP4_OFFSET_MASK)) == 0 && header_bytes >= IP4_BYTES && header_bytes <= n_bytes;
		return (struct layout){ false, ip->protocol, sizeof(be32), 12, has_l4 ? header_bytes : n_bytes };
	}
	struct ip6_walk w = { IP6_BYTES, ((const struct ip6_header *)packet)->next_header, true };
	const bool has_l4 = icmp_error_skip_extensions(packet, n_bytes, &w);
	return (struct layout){ true, w.next_header, IP6_ADDR_BYTES, 8, has_l4 ? w.off : n_bytes };
}

static uint32_t checksum_off(const struct layout *l)
{
	switch (l->protocol) {
	case IP_PROTO_TCP: return 16;
	case IP_PROTO_UDP:
	case IP_PROTO_UDPLITE:
	case IP_PROTO_DCCP: return 6;
	case IP_PROTO_HIP: return 4;
	case IP_PROTO_MOBILITY: return l->is_ip6 ? 4 : NO_CHECKSUM;
	case IP_PROTO_ICMP6: return l->is_ip6 ? 2 : NO_CHECKSUM;
	default: return NO_CHECKSUM;
	}
}

static uint8_t *addr_at(uint8_t *packet, const struct layout *l, enum nat_side side)
{
	return packet + l->addrs_off + (side == NAT_DESTINATION ? l->addr_bytes : 0);
}

static void rewrite_headers(uint8_t *packet, uint32_t n_bytes, const struct layout *l, enum nat_side side,
                            const uint8_t *addr)
{
	uint8_t *old = addr_at(packet, l, side);
	const uint16_t delta = checksum_delta(old, addr, l->addr_bytes);
	memcpy(old, addr, l->addr_bytes);
	if (!l->is_ip6)
		store16(packet + 10, checksum_apply(load16(packet + 10), delta));
	const uint32_t at = l->l4_off + checksum_off(l);
	if (at + 2 > n_bytes)
		return;
	// RFC 768, RFC 3828: 0 says that there is none, and a sum of 0 is sent as 0xffff.
	const bool is_udp = l->protocol == IP_PROTO_UDP || l->protocol == IP_PROTO_UDPLITE;
	const be16 before = load16(packet + at);
	const be16 after = checksum_apply(before, delta);
	if (!is_udp || before != 0)
		store16(packet + at, is_udp && after == 0 ? 0xffff : after);
}

static bool is_error_with_header(const uint8_t *packet, uint32_t n_bytes, const struct layout *l)
{
	const uint32_t inner_off = l->l4_off + (uint32_t)sizeof(struct icmp_header);
	if (l->protocol != (l->is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP) ||
	    inner_off + (l->is_ip6 ? IP6_BYTES : IP4_BYTES) > n_bytes)
		return false;
	const uint8_t type = packet[l->l4_off];
	return packet[inner_off] >> 4 == (l->is_ip6 ? 6 : 4) &&
	       (l->is_ip6 ? icmp6_type_is_error(type) : icmp_type_is_error(type));
}

// The quoted packet went the other way. The error's checksum covers all of it.
static void rewrite_quoted(uint8_t *packet, uint32_t n_bytes, const struct layout *l, enum nat_side side,
                           const uint8_t *addr)
{
	uint8_t *icmp = packet + l->l4_off;
	uint8_t *inner = icmp + sizeof(struct icmp_header);
	const uint32_t inner_bytes = n_bytes - (uint32_t)(inner - packet);
	const struct layout quoted = layout_of(inner, inner_bytes);
	const enum nat_side other = side == NAT_SOURCE ? NAT_DESTINATION : NAT_SOURCE;
	if (memcmp(addr_at(inner, &quoted, other), addr_at(packet, l, side), l->addr_bytes) != 0)
		return;
	const be16 before = checksum_fold(checksum_add(inner, inner_bytes, 0));
	rewrite_headers(inner, inner_bytes, &quoted, other, addr);
	store16(icmp + 2, checksum_update16(load16(icmp + 2), before, checksum_fold(checksum_add(inner, inner_bytes, 0))));
}

void address_nat_rewrite(uint8_t *packet, uint32_t n_bytes, enum nat_side side, const uint8_t *addr)
{
	const struct layout l = layout_of(packet, n_bytes);
	if (is_error_with_header(packet, n_bytes, &l))
		rewrite_quoted(packet, n_bytes, &l, side, addr);
	rewrite_headers(packet, n_bytes, &l, side, addr);
}
