#include "common/packet/offload/refragment.h"

#include "common/packet/checksum.h"
#include "common/packet/parse.h"

static bool can_cut_ip4(const struct ip4_header *ip, uint32_t n_bytes)
{
	return ip->version_ihl == 0x45 && be16_to(ip->total_length) == n_bytes && ip->protocol != IP_PROTO_TCP &&
	       (ip->fragment & be16_from(IP4_MORE_FRAGMENTS | IP4_OFFSET_MASK)) == 0 &&
	       checksum_compute(ip, IP4_BYTES) == 0;
}

static bool can_cut_ip6(const struct ip6_header *ip, uint32_t n_bytes)
{
	const uint8_t next = ip->next_header;
	return IP6_BYTES + (uint32_t)be16_to(ip->payload_length) == n_bytes && next != IP_PROTO_TCP &&
	       next != IP_PROTO_HOP_BY_HOP && next != IP_PROTO_ROUTING && next != IP_PROTO_FRAGMENT;
}

bool refragment_read(struct refragment *r, const uint8_t *frame, uint32_t n)
{
	if (n < ETH_BYTES + IP6_BYTES + IP6_FRAGMENT_BYTES || r->frame_bytes < n)
		return false;
	const bool is_ip6 = frame_ether_type(frame) == be16_from(ETHER_IP6);
	const void *ip = frame + ETH_BYTES;
	r->payload_off = ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES);
	r->headers_bytes = (uint16_t)(r->payload_off + (is_ip6 ? IP6_FRAGMENT_BYTES : 0));
	r->n_fragments = (r->frame_bytes - r->payload_off + REFRAGMENT_PAYLOAD_BYTES - 1) / REFRAGMENT_PAYLOAD_BYTES;
	return is_ip6 ? can_cut_ip6(ip, r->frame_bytes - ETH_BYTES)
	              : frame_ether_type(frame) == be16_from(ETHER_IP4) && can_cut_ip4(ip, r->frame_bytes - ETH_BYTES);
}

void refragment_finish(const struct refragment *r, uint8_t *fragment, uint32_t idx)
{
	const uint32_t n_bytes = refragment_payload_bytes(r, idx);
	const uint32_t offset = idx * REFRAGMENT_PAYLOAD_BYTES;
	const bool has_more = idx + 1 < r->n_fragments;
	if (r->headers_bytes == r->payload_off) {
		struct ip4_header *ip = (struct ip4_header *)(fragment + ETH_BYTES);
		ip->total_length = be16_from((uint16_t)(IP4_BYTES + n_bytes));
		ip->fragment = be16_from((uint16_t)(offset / 8 | (has_more ? IP4_MORE_FRAGMENTS : 0)));
		ip->checksum = 0;
		ip->checksum = checksum_compute(ip, IP4_BYTES);
		return;
	}
	struct ip6_header *ip = (struct ip6_header *)(fragment + ETH_BYTES);
	*(struct ip6_fragment *)(fragment + r->payload_off) =
		(struct ip6_fragment){ .next_header = ip->next_header,
		                       .offset_more = be16_from((uint16_t)(offset | (has_more ? IP6_MORE_FRAGMENTS : 0))),
		                       .id = be32_from(r->id) };
	ip->next_header = IP_PROTO_FRAGMENT;
	ip->payload_length = be16_from((uint16_t)(IP6_FRAGMENT_BYTES + n_bytes));
}
