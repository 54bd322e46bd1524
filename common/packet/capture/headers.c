#include "common/packet/capture/headers.h"

#include <string.h>

enum { ETHER_VLAN = 0x8100, VLAN_BYTES = 4, ICMP_HEADER_BYTES = 8, EXTENSIONS_MAX = 8 };

// Where the reading stands.
struct place {
	const uint8_t *frame;
	uint32_t off;
	uint32_t end;
};

static bool has(const struct place *at, uint32_t n)
{
	return at->end - at->off >= n;
}

static void put_ip4(uint8_t *to, be32 addr)
{
	static const uint8_t mapped[12] = { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff };
	memcpy(to, mapped, sizeof mapped);
	memcpy(to + sizeof mapped, &addr, sizeof addr);
}

// Up to what the packet carries, as the two after it.
static bool read_ip4(struct place *at, struct capture_ends *e)
{
	if (!has(at, IP4_BYTES))
		return false;
	const struct ip4_header *ip = (const struct ip4_header *)(at->frame + at->off);
	const uint32_t n = (ip->version_ihl & 0x0fu) * 4u;
	put_ip4(e->src, ip->src);
	put_ip4(e->dst, ip->dst);
	e->protocol = ip->protocol;
	e->is_fragment = (ip->fragment & be16_from(IP4_OFFSET_MASK)) != 0;
	at->off = n >= IP4_BYTES && has(at, n) ? at->off + n : at->end;
	return true;
}

static void skip_extensions(struct place *at, struct capture_ends *e)
{
	for (uint32_t i = 0; i < EXTENSIONS_MAX && has(at, IP6_FRAGMENT_BYTES); i++) {
		const struct ip6_extension *x = (const struct ip6_extension *)(at->frame + at->off);
		uint32_t n = (x->length + 1u) * 8u;
		if (e->protocol == IP_PROTO_FRAGMENT) {
			const struct ip6_fragment *f = (const struct ip6_fragment *)x;
			e->is_fragment = (f->offset_more & be16_from(IP6_OFFSET_MASK)) != 0;
			n = IP6_FRAGMENT_BYTES;
		} else if (e->protocol != IP_PROTO_HOP_BY_HOP && e->protocol != IP_PROTO_ROUTING &&
		           e->protocol != IP_PROTO_DESTINATION) {
			return;
		}
		e->protocol = x->next_header;
		at->off = has(at, n) ? at->off + n : at->end;
		if (e->is_fragment)
			return;
	}
}

static bool read_ip6(struct place *at, struct capture_ends *e)
{
	if (!has(at, IP6_BYTES))
		return false;
	const struct ip6_header *ip = (const struct ip6_header *)(at->frame + at->off);
	memcpy(e->src, ip->src, sizeof e->src);
	memcpy(e->dst, ip->dst, sizeof e->dst);
	e->protocol = ip->next_header;
	at->off += IP6_BYTES;
	skip_extensions(at, e);
	return true;
}

static void read_ports(const struct place *at, struct capture_ends *e)
{
	if ((e->protocol != IP_PROTO_TCP && e->protocol != IP_PROTO_UDP) || e->is_fragment || !has(at, 4))
		return;
	e->src_port = load16(at->frame + at->off);
	e->dst_port = load16(at->frame + at->off + 2);
	e->has_ports = true;
}

// To the packet that this one carries, or quotes. False: there is none.
static bool go_inside(struct place *at, const struct capture_ends *e, bool *is_quoted)
{
	if (e->is_fragment)
		return false;
	if (ip_protocol_is_tunnel(e->protocol))
		return true;
	if (!ip_protocol_is_icmp(e->protocol) || !has(at, ICMP_HEADER_BYTES))
		return false;
	const uint8_t type = at->frame[at->off];
	const bool is_error = e->protocol == IP_PROTO_ICMP6 ? type < ICMP6_INFORMATIONAL
	                                                    : type == ICMP_UNREACHABLE || type == ICMP_TIME_EXCEEDED ||
	                                                          type == ICMP_PARAMETER_PROBLEM;
	at->off += ICMP_HEADER_BYTES;
	*is_quoted = true;
	return is_error;
}

// To the first IP header. False: there is none.
static bool skip_ethernet(struct place *at)
{
	if (!has(at, ETH_BYTES))
		return false;
	be16 type = ((const struct eth_header *)at->frame)->ether_type;
	at->off = ETH_BYTES;
	if (type == be16_from(ETHER_VLAN) && has(at, VLAN_BYTES)) {
		type = load16(at->frame + at->off + 2);
		at->off += VLAN_BYTES;
	}
	return type == be16_from(ETHER_IP4) || type == be16_from(ETHER_IP6);
}

void capture_read_headers(const uint8_t *frame, uint32_t n_bytes, struct capture_headers *ret_headers)
{
	struct capture_headers *h = ret_headers;
	struct place at = { frame, 0, n_bytes };
	bool is_quoted = false;
	memset(h, 0, sizeof *h);
	if (!skip_ethernet(&at))
		return;
	while (h->n < CAPTURE_DEPTH_MAX && has(&at, 1)) {
		struct capture_ends *e = &h->ends[h->n];
		const uint8_t version = frame[at.off] >> 4;
		if (!(version == 4 ? read_ip4(&at, e) : version == 6 && read_ip6(&at, e)))
			return;
		e->is_quoted = is_quoted;
		read_ports(&at, e);
		h->l4_offset = at.off;
		h->n++;
		if (!go_inside(&at, e, &is_quoted))
			return;
	}
}

const struct capture_ends *capture_inner(const struct capture_headers *h)
{
	uint32_t n = h->n;
	while (n > 0 && h->ends[n - 1].is_quoted)
		n--;
	return n > 0 ? &h->ends[n - 1] : nullptr;
}
