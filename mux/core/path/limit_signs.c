#include "mux/core/path/limit_signs.h"

static const struct tcp_header *tcp_of(const struct limited_packet *l)
{
	return (const struct tcp_header *)(l->frame + l->parsed->l4_off);
}

static bool has_options(const struct limited_packet *l)
{
	return (tcp_of(l)->data_offset >> 4) * 4u >= LIMIT_SIGNS_TCP_BYTES;
}

static bool is_to_a_service(const struct limited_packet *l)
{
	const struct parsed *p = l->parsed;
	return vip_lookup(l->tables, p->dst, p->dst_port, p->protocol) != nullptr ||
	       (p->protocol == IP_PROTO_TCP && (vip_lookup(l->tables, p->dst, 0, 0)->traits & VIP_HAS_VM) != 0);
}

static uint64_t hash_client(const struct limited_packet *l)
{
	const struct parsed *p = l->parsed;
	const struct ip_addr mapped = ip_addr_from_v4(addr_ref_ip4(p->src));
	const uint8_t *src = p->is_ip6 ? parsed_src6(l->frame, p) : mapped.bytes;
	return seen_syns_hash_client(load64(src), load64(src + sizeof(uint64_t)), l->slot, p->dst_port);
}

static uint64_t hash_connection(const struct limited_packet *l)
{
	return seen_syns_hash_connection(hash_client(l), l->parsed->src_port);
}

void limit_signs_on_syn(struct seen_syns *s, struct mux_worker *w, const struct limited_packet *l, bool is_dropped)
{
	struct vip_limit_signs *counts = &w->vips->limit_signs[l->slot];
	counts->syns++;
	if (!has_options(l) || !is_to_a_service(l))
		return;
	counts->syns_retried += seen_syns_put(s, hash_connection(l), be32_to(tcp_of(l)->seq), is_dropped, l->now_us);
	if (is_dropped)
		counts->syns_in_a_row += seen_syns_note_dropped(s, l->slot, hash_client(l));
}

// Timestamps stand in for the SYN of a connection that is older than the table remembers.
static bool is_mid_stream(const struct seen_syns *s, const struct limited_packet *l)
{
	if ((l->parsed->tcp_flags & (TCP_SYN | TCP_RST | TCP_ACK)) != TCP_ACK)
		return l->parsed->protocol == IP_PROTO_UDP;
	return has_options(l) || seen_syns_has(s, hash_connection(l));
}

void limit_signs_on_dropped(const struct seen_syns *s, struct mux_worker *w, const struct limited_packet *l)
{
	w->vips->limit_signs[l->slot].mid_stream += is_mid_stream(s, l) && is_to_a_service(l);
}
