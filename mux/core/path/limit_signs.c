#include "mux/core/path/limit_signs.h"

#include "common/base/hash.h"

#define TICK_US 62500u
#define RETRY_MIN_TICKS 12 // TCP retransmits a SYN after 1 s (RFC 6298 section 2.1), and then after 1 or 2 s
#define RETRY_MAX_TICKS 40

static const struct tcp_header *tcp_of(const struct limited_packet *l)
{
	return (const struct tcp_header *)(l->frame + l->parsed->l4_off);
}

// MSS, window scaling and SACK in a SYN, or timestamps later.
static bool has_options(const struct limited_packet *l)
{
	return (tcp_of(l)->data_offset >> 4) * 4u >= sizeof(struct tcp_header) + 12;
}

static bool is_to_a_service(const struct limited_packet *l)
{
	const struct parsed *p = l->parsed;
	return vip_lookup(l->tables, p->dst, p->dst_port, p->protocol) != NULL ||
	       (p->protocol == IP_PROTO_TCP && (vip_lookup(l->tables, p->dst, 0, 0)->traits & VIP_HAS_VM) != 0);
}

// With the destination port, so that a scan of a range or a whole VIP is not one client.
static uint64_t hash_client(const struct limited_packet *l)
{
	const struct parsed *p = l->parsed;
	const uint64_t service = (uint64_t)l->slot << 48 | (uint64_t)p->dst_port << 32;
	return p->is_ip6 ? hash_bytes(parsed_src6(l->frame, p), 16, service) : hash_mix64(service | p->src.value);
}

static uint64_t hash_connection(const struct limited_packet *l)
{
	return hash_mix64(hash_client(l) + l->parsed->src_port);
}

static bool is_retry(const struct seen_syn *before, const struct seen_syn *syn)
{
	const uint16_t age = (uint16_t)(syn->tick - before->tick);
	return before->is_dropped && before->tag == syn->tag && before->isn == syn->isn && age >= RETRY_MIN_TICKS &&
	       age <= RETRY_MAX_TICKS;
}

void limit_signs_on_syn(struct limit_signs *s, struct mux_worker *w, const struct limited_packet *l, bool is_dropped)
{
	struct vip_limit_signs *counts = &w->vips->limit_signs[l->slot];
	counts->syns++;
	if (!has_options(l) || !is_to_a_service(l))
		return;
	const uint64_t hash = hash_connection(l);
	const struct seen_syn syn = { .tag = (uint32_t)(hash >> 32),
		                          .isn = be32_to(tcp_of(l)->seq) & 0x7fff,
		                          .is_dropped = is_dropped,
		                          .tick = (uint16_t)(w->now.us / TICK_US) };
	counts->syns_retried += is_retry(&s->syns[hash % LIMIT_SIGNS_SYNS], &syn);
	s->syns[hash % LIMIT_SIGNS_SYNS] = syn;
	if (!is_dropped)
		return;
	const uint32_t client = (uint32_t)hash_client(l);
	counts->syns_in_a_row += s->last_dropped_client[l->slot] == client;
	s->last_dropped_client[l->slot] = client;
}

// Timestamps stand in for the SYN of a connection that is older than the table remembers.
static bool is_mid_stream(const struct limit_signs *s, const struct limited_packet *l)
{
	if ((l->parsed->tcp_flags & (TCP_SYN | TCP_RST | TCP_ACK)) != TCP_ACK)
		return l->parsed->protocol == IP_PROTO_UDP;
	const uint64_t hash = hash_connection(l);
	return has_options(l) || s->syns[hash % LIMIT_SIGNS_SYNS].tag == hash >> 32;
}

void limit_signs_on_dropped(const struct limit_signs *s, struct mux_worker *w, const struct limited_packet *l)
{
	w->vips->limit_signs[l->slot].mid_stream += is_mid_stream(s, l) && is_to_a_service(l);
}
