#include "common/packet/ip_layout.h"

#include "common/packet/addr_handles.h"
#include "common/packet/checksum.h"
#include "common/packet/icmp_error.h"

enum { PROTO_OSPF = 89, PROTO_PIM = 103, PROTO_VRRP = 112, PROTO_MOBILITY = 135, PROTO_HIP = 139 };
enum { NO_CHECKSUM = 0xffff };

struct ip_layout ip_layout_read(const uint8_t *packet, uint32_t n_bytes)
{
	if (packet[0] >> 4 != 6) {
		const struct ip4_header *ip = (const struct ip4_header *)packet;
		const uint32_t header_bytes = (ip->version_ihl & 0x0fu) * 4u;
		const bool has_l4 =
			(ip->fragment & be16_from(IP4_OFFSET_MASK)) == 0 && header_bytes >= IP4_BYTES && header_bytes <= n_bytes;
		return (struct ip_layout){ false, ip->protocol, sizeof(be32), 12, has_l4 ? header_bytes : n_bytes };
	}
	struct ip6_walk w = { IP6_BYTES, ((const struct ip6_header *)packet)->next_header, true };
	const bool has_l4 = icmp_error_skip_extensions(packet, n_bytes, &w);
	return (struct ip_layout){ true, w.next_header, IP6_ADDR_BYTES, 8, has_l4 ? w.off : n_bytes };
}

static uint32_t checksum_off(const struct ip_layout *l)
{
	switch (l->protocol) {
	case IP_PROTO_TCP: return 16;
	case IP_PROTO_UDP:
	case IP_PROTO_UDPLITE:
	case IP_PROTO_DCCP: return 6;
	case PROTO_HIP: return 4;
	case PROTO_MOBILITY: return l->is_ip6 ? 4 : NO_CHECKSUM;
	case IP_PROTO_ICMP6:
	case PROTO_PIM: return l->is_ip6 ? 2 : NO_CHECKSUM;
	case PROTO_VRRP: return l->is_ip6 ? 6 : NO_CHECKSUM;
	case PROTO_OSPF: return l->is_ip6 ? 12 : NO_CHECKSUM;
	default: return NO_CHECKSUM;
	}
}

void ip_layout_update_l4(const struct ip_layout *l, uint8_t *packet, uint32_t n_bytes, uint16_t delta)
{
	const uint32_t off = checksum_off(l);
	if (off == NO_CHECKSUM || l->l4_off + off + 2 > n_bytes)
		return;
	uint8_t *checksum = packet + l->l4_off + off;
	if (l->protocol == IP_PROTO_UDP || l->protocol == IP_PROTO_UDPLITE)
		store16(checksum, checksum_apply_udp(load16(checksum), delta));
	else
		store16(checksum, checksum_apply(load16(checksum), delta));
}

uint32_t ip_layout_quote_off(const struct ip_layout *l, const uint8_t *packet, uint32_t n_bytes)
{
	const uint32_t quote_off = l->l4_off + (uint32_t)sizeof(struct icmp_header);
	if (l->protocol != (l->is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP))
		return 0;
	if (quote_off + (l->is_ip6 ? IP6_BYTES : IP4_BYTES) > n_bytes || packet[quote_off] >> 4 != (l->is_ip6 ? 6 : 4))
		return 0;
	const uint8_t type = packet[l->l4_off];
	const bool is_error = l->is_ip6 ? icmp6_type_is_error(type) : icmp_type_is_error(type);
	return is_error ? quote_off : 0;
}
