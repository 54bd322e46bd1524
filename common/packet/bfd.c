#include "common/packet/bfd.h"

#include <stddef.h>

enum { BFD_STATE_UP = 3 };

struct parsed_bfd bfd_parse(const uint8_t *frame, uint32_t len)
{
	struct parsed_bfd f = { .packet = nullptr };
	struct parsed ip;
	uint8_t ttl = 0;
	if (len < ETH_BYTES + IP4_BYTES)
		return f;
	const uint8_t *l3 = frame + ETH_BYTES;
	f.is_ip6 = frame_ether_type(frame) == be16_from(ETHER_IP6);
	if (f.is_ip6 && parse_ip6(frame, len, ETH_BYTES, &ip) == DROP_NONE)
		ttl = ((const struct ip6_header *)l3)->hop_limit;
	else if (frame_ether_type(frame) == be16_from(ETHER_IP4) && parse_ip4(frame, len, ETH_BYTES, &ip) == DROP_NONE)
		ttl = ((const struct ip4_header *)l3)->ttl;
	if (ttl != UINT8_MAX || ip.protocol != IP_PROTO_UDP || ip.dst_port != be16_from(BFD_PORT))
		return f;
	f.addrs = l3 + (f.is_ip6 ? offsetof(struct ip6_header, src) : offsetof(struct ip4_header, src));
	if (len >= ip.l4_off + sizeof(struct udp_header) + sizeof(struct bfd_packet))
		f.packet = (const struct bfd_packet *)(frame + ip.l4_off + sizeof(struct udp_header));
	return f;
}

bool bfd_is_up(const struct bfd_packet *packet)
{
	return packet->state_flags >> 6 == BFD_STATE_UP;
}
