#include "hostagent/core/path/ingress/classify.h"

// ---- Large frames ----

// With an outer header in front of it, its length must be one that IP can say.
#define LARGE_PACKET_BYTES_MAX (UINT16_MAX - ENCAP6_BYTES)

// Without extension headers, which may be longer than what is in the first buffer.
static bool is_plain_ip6(const uint8_t *frame, uint32_t len, uint32_t l3_off)
{
	if (len < l3_off + IP6_BYTES)
		return false;
	uint8_t next_header = ((const struct ip6_header *)(frame + l3_off))->next_header;
	return next_header == IP_PROTO_TCP || ip_protocol_is_tunnel(next_header);
}

static bool parse(const struct agent_packet *p, uint32_t l3_off, bool is_ip6, struct parsed *ret_ip)
{
	if (is_ip6 && !is_plain_ip6(p->frame, p->len, l3_off))
		return false;
	return frame_parse(p->frame, p->len, l3_off, is_ip6, ret_ip) == DROP_NONE;
}

// The packet, behind its outer header if it has one.
static bool parse_inner(const struct agent_packet *p, struct parsed *ret_ip)
{
	if (p->len < ETH_BYTES || !parse(p, ETH_BYTES, frame_ether_type(p->frame) == be16_from(ETHER_IP6), ret_ip))
		return false;
	if (!ip_protocol_is_tunnel(ret_ip->protocol))
		return true;
	bool has_options = ret_ip->l4_off > ETH_BYTES + ENCAP6_BYTES;
	return !has_options && parse(p, ret_ip->l4_off, ret_ip->protocol == IP_PROTO_IP6, ret_ip);
}

// A whole TCP packet with headers that everybody expects, without SYN and RST, which begin and end flows?
static bool measure_large(struct agent_packet *p)
{
	struct parsed ip;
	p->len &= ~AGENT_LARGE;
	if (!parse_inner(p, &ip) || ip.protocol != IP_PROTO_TCP || (ip.tcp_flags & (TCP_SYN | TCP_RST)) != 0)
		return false;
	const struct tcp_header *tcp = (const struct tcp_header *)(p->frame + ip.l4_off);
	uint32_t payload_off = ip.l4_off + (uint32_t)(tcp->data_offset >> 4) * 4;
	uint32_t end = (uint32_t)ip.l3_off + ip.l3_bytes;
	if (payload_off >= end || end != p->len || ip.l3_bytes > LARGE_PACKET_BYTES_MAX)
		return false;
	p->in.segment_bytes = p->segment_bytes;
	p->in.n_packets = (uint16_t)((end - payload_off + p->segment_bytes - 1) / p->segment_bytes);
	p->in.header_bytes = (uint16_t)(payload_off - ip.l3_off);
	return true;
}

// ---- All frames ----

bool classify_begin(struct agent_packet *io, enum packet_origin origin)
{
	struct packet *p = packet_reset(io, origin);
	p->hash = 0;
	p->candidate = 0; // as good as any: the flow is looked up
	p->dip = ADDR_REF_NONE;
	p->port = io->port;
	p->mark = 0;
	if (io->segment_bytes != 0 && !measure_large(io))
		p->kind = PACKET_UNCUT;
	else if (io->len < ETH_BYTES)
		classify_invalid(p, DROP_RUNT);
	return p->kind == PACKET_FLOW;
}

bool classify_parse(struct packet *p, uint32_t len, uint32_t l3_off, bool is_ip6)
{
	p->status = (uint8_t)frame_parse(p->frame, len, l3_off, is_ip6, &p->ip);
	if (p->status == DROP_NONE || p->status == DROP_FRAGMENT || p->status == DROP_L4_LENGTH)
		return true;
	p->kind = PACKET_INVALID;
	return false;
}

// Reads the ICMP error that `ip` is, with the 32 bits of its addresses. False: it is none, nothing can be learned from it, or it is
// not for who sent the packet inside.
static bool error_read(const struct agent *a, const uint8_t *frame, const struct parsed *ip,
                       enum flow_direction direction, struct icmp_error *ret_error)
{
	if (icmp_error_parse(frame, ip, ret_error) != DROP_NONE)
		return false;
	if (!ip->is_ip6)
		return addr_ref_equal(ret_error->src, ip->dst);
	const uint8_t *src = icmp_error_src6(frame, ret_error);
	const uint8_t *dst = icmp_error_dst6(frame, ret_error);
	ret_error->src = direction == FLOW_INBOUND ? agent_lookup_handle(a, src) : flow_table_addr_hash(&a->flows, src);
	ret_error->dst = direction == FLOW_INBOUND ? flow_table_addr_hash(&a->flows, dst) : agent_lookup_handle(a, dst);
	return ip6_addr_equal(src, parsed_dst6(frame, ip));
}

// A protocol without ports, or whose ports nobody looks at, has flows by addresses and protocol.
static enum packet_kind kind_of(const struct agent *a, struct packet *p)
{
	if (p->status != DROP_NONE)
		return p->status == DROP_FRAGMENT ? PACKET_FRAGMENT : PACKET_OTHER;
	if (packet_has_ports(&p->ip))
		return PACKET_FLOW;
	if (packet_is_icmp(&p->ip)) {
		if (packet_read_echo(a, p))
			return PACKET_FLOW;
		return error_read(a, p->frame, &p->ip, packet_direction(p), &p->error) ? PACKET_ERROR : PACKET_OTHER;
	}
	if (p->origin == FROM_VM)
		return !ip_protocol_is_tunnel(p->ip.protocol) && packet_has_l4(&p->ip) ? PACKET_FLOW : PACKET_OTHER;
	return ip_protocol_is_any(p->ip.protocol) ? PACKET_FLOW : PACKET_OTHER;
}

void classify_packet(const struct agent *a, struct packet *p)
{
	p->kind = (uint8_t)kind_of(a, p);
	if (p->kind == PACKET_ERROR) {
		const struct flow_key key = error_key(p->frame, &p->error, packet_direction(p));
		p->hash = flow_table_hash(&a->flows, &key);
	} else {
		p->hash = packet_hash(a, p);
	}
	flow_table_prefetch(&a->flows, p->hash);
}
