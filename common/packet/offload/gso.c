#include "common/packet/offload/gso.h"

#include <stddef.h>

#include "common/packet/checksum.h"
#include "common/packet/parse.h"

enum {
	PROTO_GRE = 47,
	GRE_BYTES = 4, // then the checksum, if it has one (RFC 2784 section 2.1)
	GRE_HAS_CHECKSUM = 0x80,
	GRE_HAS_SEQUENCE = 0x10, // RFC 2890; the kernel cuts such frames itself
};

static bool is_ip6(const uint8_t *ip)
{
	return ip[0] >> 4 == 6;
}

// Where the payload of the IP header at `off` begins. 0: there is no header whose packet ends with the frame.
static uint32_t skip_ip(const struct gso *g, const uint8_t *frame, uint32_t off, uint8_t *ret_protocol)
{
	if (off + IP6_BYTES <= g->l4_off && is_ip6(frame + off)) {
		const struct ip6_header *ip = (const struct ip6_header *)(frame + off);
		struct ip6_walk walk = { .off = off + IP6_BYTES, .next_header = ip->next_header, .is_first = true };
		if (walk.off + be16_to(ip->payload_length) != g->frame_bytes ||
		    ip6_walk_extensions(frame, g->l4_off, &walk) != DROP_NONE)
			return 0;
		*ret_protocol = walk.next_header;
		return walk.off;
	}
	const struct ip4_header *ip = (const struct ip4_header *)(frame + off);
	const uint32_t ip_bytes = (ip->version_ihl & 0x0fu) * 4u;
	if (ip->version_ihl >> 4 != 4 || ip_bytes < IP4_BYTES || off + be16_to(ip->total_length) != g->frame_bytes ||
	    (ip->fragment & be16_from(IP4_MORE_FRAGMENTS | IP4_OFFSET_MASK)) != 0)
		return 0;
	*ret_protocol = ip->protocol;
	return off + ip_bytes;
}

static bool find_inner(struct gso *g, const uint8_t *frame)
{
	const uint8_t gre_flags = frame[g->tunnel_off];
	uint32_t off = g->tunnel_off;
	if (g->tunnel_protocol == IP_PROTO_UDP)
		off += sizeof(struct udp_header);
	else if (g->tunnel_protocol == PROTO_GRE && (gre_flags & GRE_HAS_SEQUENCE) == 0)
		off += (gre_flags & GRE_HAS_CHECKSUM) != 0 ? 2 * GRE_BYTES : GRE_BYTES;
	else if (!ip_protocol_is_tunnel(g->tunnel_protocol))
		return false;
	for (; off + IP4_BYTES <= g->l4_off; off += 2) {
		uint8_t protocol = 0;
		if (skip_ip(g, frame, off, &protocol) == g->l4_off && protocol == g->protocol) {
			g->l3_off = (uint16_t)off;
			return true;
		}
	}
	return false;
}

uint16_t gso_find_l4(const struct gso *g, const uint8_t *frame, uint32_t n)
{
	struct gso widest = *g;
	widest.l4_off = (uint16_t)(n < GSO_HEADERS_MAX ? n : GSO_HEADERS_MAX);
	for (uint32_t off = ETH_BYTES; off + IP4_BYTES <= widest.l4_off; off += 2) {
		uint8_t protocol = 0;
		const uint32_t l4_off = skip_ip(&widest, frame, off, &protocol);
		if (l4_off != 0 && protocol == g->protocol)
			return (uint16_t)l4_off;
	}
	return 0;
}

bool gso_read(struct gso *g, const uint8_t *frame, uint32_t n)
{
	const bool is_tcp = g->protocol == IP_PROTO_TCP;
	const uint32_t least_bytes = is_tcp ? sizeof(struct tcp_header) : sizeof(struct udp_header);
	if (g->segment_bytes == 0 || g->l4_off < ETH_BYTES + IP4_BYTES || g->l4_off > GSO_HEADERS_MAX ||
	    g->l4_off + least_bytes > n)
		return false;
	const uint32_t l4_bytes =
		is_tcp ? (((const struct tcp_header *)(frame + g->l4_off))->data_offset >> 4) * 4u : least_bytes;
	g->headers_bytes = (uint16_t)(g->l4_off + l4_bytes);
	if (l4_bytes < least_bytes || g->headers_bytes > n || g->headers_bytes >= g->frame_bytes)
		return false;
	g->n_packets = (g->frame_bytes - g->headers_bytes + g->segment_bytes - 1) / g->segment_bytes;

	const uint32_t off = skip_ip(g, frame, ETH_BYTES, &g->tunnel_protocol);
	if (off == 0 || off > g->l4_off)
		return false;
	g->l3_off = ETH_BYTES;
	g->tunnel_off = (uint16_t)(off < g->l4_off ? off : 0);
	return g->tunnel_off != 0 ? find_inner(g, frame) : g->tunnel_protocol == g->protocol;
}

static void finish_ip(uint8_t *l3, uint32_t n_bytes, uint32_t idx)
{
	if (is_ip6(l3)) {
		((struct ip6_header *)l3)->payload_length = be16_from((uint16_t)(n_bytes - IP6_BYTES));
		return;
	}
	struct ip4_header *ip = (struct ip4_header *)l3;
	ip->total_length = be16_from((uint16_t)n_bytes);
	ip->id = be16_from((uint16_t)(be16_to(ip->id) + idx));
	ip->checksum = 0;
	ip->checksum = checksum_compute(ip, (ip->version_ihl & 0x0fu) * 4u);
}

static uint32_t sum_pseudo_header(const uint8_t *l3, uint8_t protocol, uint32_t l4_bytes)
{
	const uint32_t sum = (uint32_t)be16_from(protocol) + be16_from((uint16_t)l4_bytes);
	return is_ip6(l3) ? checksum_add(l3 + offsetof(struct ip6_header, src), 32, sum)
	                  : checksum_add(l3 + offsetof(struct ip4_header, src), 8, sum);
}

// Of the n bytes at `header`, which include the field, and of `sum`. Never 0, which for UDP means none (RFC 768).
static void write_checksum(uint8_t *header, uint32_t n, uint32_t field_off, uint32_t sum)
{
	store16(header + field_off, 0);
	const uint16_t folded = checksum_fold(checksum_add(header, n, sum));
	store16(header + field_off, folded == UINT16_MAX ? UINT16_MAX : (be16)~folded);
}

static void finish_tunnel(const struct gso *g, uint8_t *packet, uint32_t n_bytes, uint32_t payload_sum)
{
	uint8_t *tunnel = packet + g->tunnel_off;
	const uint32_t n_headers = (uint32_t)g->headers_bytes - g->tunnel_off;
	if (g->tunnel_protocol == IP_PROTO_UDP) {
		struct udp_header *udp = (struct udp_header *)tunnel;
		udp->length = be16_from((uint16_t)n_bytes);
		if (udp->checksum != 0)
			write_checksum(tunnel, n_headers, offsetof(struct udp_header, checksum),
			               payload_sum + sum_pseudo_header(packet + ETH_BYTES, IP_PROTO_UDP, n_bytes));
	} else if (g->tunnel_protocol == PROTO_GRE && (tunnel[0] & GRE_HAS_CHECKSUM) != 0) {
		write_checksum(tunnel, n_headers, GRE_BYTES, payload_sum);
	}
}

void gso_finish(const struct gso *g, uint8_t *packet, uint32_t idx)
{
	const uint32_t payload_bytes = gso_payload_bytes(g, idx);
	const uint32_t end = g->headers_bytes + payload_bytes;
	const uint32_t payload_sum = checksum_fold(checksum_add(packet + g->headers_bytes, payload_bytes, 0));
	uint8_t *l4 = packet + g->l4_off;
	uint32_t field_off = offsetof(struct udp_header, checksum);
	if (g->protocol == IP_PROTO_TCP) {
		struct tcp_header *tcp = (struct tcp_header *)l4;
		field_off = offsetof(struct tcp_header, checksum);
		tcp->seq = be32_from(be32_to(tcp->seq) + idx * g->segment_bytes);
		if (idx > 0)
			tcp->flags &= (uint8_t)~TCP_CWR;
		if (idx + 1 < g->n_packets)
			tcp->flags &= (uint8_t) ~(TCP_FIN | TCP_PSH);
	} else {
		((struct udp_header *)l4)->length = be16_from((uint16_t)(end - g->l4_off));
	}
	write_checksum(l4, (uint32_t)g->headers_bytes - g->l4_off, field_off,
	               payload_sum + sum_pseudo_header(packet + g->l3_off, g->protocol, end - g->l4_off));
	finish_ip(packet + g->l3_off, end - g->l3_off, idx);
	if (g->tunnel_off != 0) {
		finish_tunnel(g, packet, end - g->tunnel_off, payload_sum);
		finish_ip(packet + ETH_BYTES, end - ETH_BYTES, idx);
	}
}
