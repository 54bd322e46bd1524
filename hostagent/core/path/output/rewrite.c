#include "hostagent/core/path/output/rewrite.h"

#include "common/packet/address_nat.h"
#include "common/packet/icmp.h"
#include "common/packet/nat.h"
#include "common/packet/sctp.h"
#include "common/packet/tcp_reset.h"
#include "hostagent/core/path/fastpath/messages.h"
#include "hostagent/core/path/output/tunnel.h"
#include "common/packet/ethernet.h"

// ---- Translation ----

// By a table of one flow, so that the bytes are those that a real flow gives.
static void translate(const struct agent *a, struct agent_packet *io, const struct flow_tuple *t)
{
	struct flow_entry entry;
	flow_entry_make(t, FLOW_ESTABLISHED, &entry);
	struct flow_addrs addrs;
	const struct flow_table table = { .entries = &entry, .handles = a->flows.handles, .addrs6 = &addrs };
	addr_handles_expand(agent_handles(a), t->vip, addrs.vip);
	addr_handles_expand(agent_handles(a), t->dip, addrs.dip);
	flow_entry_set_deltas(&table, &entry);
	rewrite_by_flow(&table, io, &entry);
}

// SCTP has ports in flows of SNAT only.
static void translate_flow(const struct agent *a, struct agent_packet *io, const struct decision *d)
{
	const struct flow_tuple t = d->flow != nullptr ? flow_entry_tuple(&a->flows, d->flow) : d->tuple;
	const bool is_reply = io->in.origin == FROM_VM;
	if (t.protocol == IP_PROTO_SCTP && t.vip_port != 0)
		sctp_rewrite_ports(io->frame, &io->in.ip, is_reply ? t.vip_port : t.remote_port,
		                   is_reply ? t.remote_port : t.dip_port);
	if (d->flow != nullptr)
		rewrite_by_flow(&a->flows, io, d->flow);
	else
		translate(a, io, &t);
}

static void translate_error_in(const struct agent *a, uint8_t *frame, const struct packet *p,
                               const struct flow_entry *flow)
{
	const struct addr_ref to = flow_entry_addr_at_vm(flow);
	if (p->ip.is_ip6)
		icmp6_rewrite_error_dst(frame, &p->ip, &p->error, agent_addr6(a, to), flow->dip_port);
	else
		icmp_rewrite_error_dst(frame, &p->ip, &p->error, addr_ref_ip4(to), flow->dip_port);
	if (flow_entry_has_shown_port(flow))
		icmp_rewrite_error_dst_far_port(frame, &p->ip, &p->error, flow->shown_port);
}

static void translate_error_out(const struct agent *a, uint8_t *frame, const struct packet *p,
                                const struct flow_entry *flow)
{
	if (p->ip.is_ip6)
		icmp6_rewrite_error_src(frame, &p->ip, &p->error, flow_table_addrs(&a->flows, flow)->vip, flow->vip_port);
	else
		icmp_rewrite_error_src(frame, &p->ip, &p->error, addr_ref_ip4(flow->vip), flow->vip_port);
	if (flow_entry_has_shown_port(flow))
		icmp_rewrite_error_src_far_port(frame, &p->ip, &p->error, flow->remote_port);
}

static void put_address(struct agent_packet *io, enum nat_side side, const uint8_t *addr)
{
	address_nat_rewrite(io->frame + io->in.ip.l3_off, io->in.ip.l3_bytes, side, addr);
}

static void put_destination(const struct agent *a, struct agent_packet *io, struct addr_ref dip, be16 port)
{
	if (io->in.ip.is_ip6)
		nat6_rewrite_dst(io->frame, &io->in.ip, agent_addr6(a, dip), port);
	else
		nat_rewrite_dst(io->frame, &io->in.ip, addr_ref_ip4(dip), port);
}

// Either way the packet comes from the VIP and goes to the DIP.
static void translate_self_call(const struct agent *a, struct agent_packet *io, const struct flow_tuple *t)
{
	const bool is_reply = io->in.origin == FROM_VM;
	const be16 src_port = is_reply ? t->vip_port : t->remote_port;
	if (io->in.ip.is_ip6)
		nat6_rewrite_src(io->frame, &io->in.ip, agent_addr6(a, t->vip), src_port);
	else
		nat_rewrite_src(io->frame, &io->in.ip, addr_ref_ip4(t->vip), src_port);
	put_destination(a, io, t->dip, is_reply ? t->remote_port : t->dip_port);
}

// The error may have cut the packet short.
static void unquote(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	struct packet *p = &io->in;
	if (frame_parse(p->frame, packet_end(p), p->error.l3_off, p->ip.is_ip6, &p->ip) == DROP_NONE)
		put_destination(a, io, d->tuple.dip, d->tuple.dip_port);
	else
		decide_drop(d, DROP_ANSWER_PORT_CLOSED);
}

// ---- Outer headers ----

void rewrite_encap(const struct agent *a, struct agent_packet *io, struct addr_ref dip)
{
	const struct addr_ref way = agent_config_tunnel_dst(a->config, dip);
	const bool is_ip6 = addr_ref_is_ip6(way);
	const struct tunnel t = { agent_own_addr(a, is_ip6), agent_addr_bytes(a, &way), is_ip6, FASTPATH_MARK };
	tunnel_enter(io, &t, 0);
	eth_put(io->frame, &a->settings.uplink_mac, &a->settings.uplink_mac, is_ip6);
}

static void count_hop(uint8_t *packet, bool is_ip6)
{
	if (is_ip6) {
		((struct ip6_header *)packet)->hop_limit--;
		return;
	}
	struct ip4_header *ip = (struct ip4_header *)packet;
	const be16 before = load16(&ip->ttl);
	ip->ttl--;
	ip->checksum = checksum_update16(ip->checksum, before, load16(&ip->ttl));
}

// The formats are in resolve/moves.h.
static void forward_moved(const struct agent *a, struct agent_packet *io)
{
	const struct parsed *ip = &io->in.ip;
	const struct tunnel t = { agent_addr_bytes(a, &ip->dst), agent_addr_bytes(a, &io->in.move->host[ip->is_ip6]),
		                      ip->is_ip6, FASTPATH_MARK };
	count_hop(io->frame + ETH_BYTES, ip->is_ip6);
	if (!packet_is_nodes_tunnel(a, &io->in)) {
		tunnel_enter(io, &t, 0);
		return;
	}
	io->len = packet_end(&io->in);
	put_address(io, NAT_SOURCE, t.src);
	put_address(io, NAT_DESTINATION, t.dst);
}

static bool holds_plain(const struct agent *a, const struct packet *p)
{
	const struct agent_move *m = p->move;
	const struct parsed *outer = &p->ip;
	const bool is_ip6 = addr_ref_is_ip6(m->dip);
	const size_t dst_at =
		outer->l4_off + (is_ip6 ? offsetof(struct ip6_header, dst) : offsetof(struct ip4_header, dst));
	const uint32_t n = is_ip6 ? IP6_ADDR_BYTES : sizeof(be32);
	return p->mark == be16_from(FASTPATH_MARK) && (outer->protocol == IP_PROTO_IP6) == is_ip6 &&
	       dst_at + n <= (uint32_t)outer->l3_off + outer->l3_bytes &&
	       memcmp(p->frame + dst_at, agent_addr_bytes(a, &m->dip), n) == 0;
}

static void restore_moved(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	const struct packet *p = &io->in;
	const struct addr_ref way = packet_sender(a, p);
	if (!holds_plain(a, p)) {
		put_address(io, NAT_SOURCE, agent_own_addr(a, p->ip.is_ip6));
		put_address(io, NAT_DESTINATION, agent_addr_bytes(a, &way));
	} else if (ecn_leave_tunnel(io->frame + p->ip.l4_off, ip_tos(io->frame + ETH_BYTES))) {
		packet_reframe(io, io->frame + p->ip.l4_off, packet_end(p) - p->ip.l4_off);
		eth_put(io->frame, &a->settings.uplink_mac, &a->settings.uplink_mac, addr_ref_is_ip6(p->move->dip));
	} else {
		decide_drop(d, DROP_ENCAP_ECN);
	}
}

// ---- Answers ----

void rewrite_into_error(struct agent_packet *io, enum icmp_meaning meaning, uint16_t mtu)
{
	const struct parsed *ip = &io->in.ip;
	const struct icmp_answer answer = icmp_answer_make(ip, meaning, mtu);
	const uint32_t n_bytes = icmp_write_answer(io->frame, ip, &answer);
	packet_reframe(io, io->frame + ip->l3_off - icmp_error_bytes(ip), n_bytes);
}

void rewrite_packet(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	struct packet *p = &io->in;
	const bool is_reply = p->origin == FROM_VM;
	switch ((enum rewrite)d->rewrite) {
	case REWRITE_NONE: break;
	case REWRITE_FLOW: translate_flow(a, io, d); break;
	case REWRITE_ERROR: (is_reply ? translate_error_out : translate_error_in)(a, io->frame, p, d->flow); break;
	case REWRITE_ADDRESS:
		put_address(io, is_reply ? NAT_SOURCE : NAT_DESTINATION, agent_addr_bytes(a, is_reply ? &d->vip : &d->dip));
		break;
	case REWRITE_SELF_CALL: translate_self_call(a, io, &d->tuple); break;
	case REWRITE_QUOTED: unquote(a, io, d); break;
	case REWRITE_ENCAP: rewrite_encap(a, io, d->next); break;
	case REWRITE_MOVED_AWAY: forward_moved(a, io); break;
	case REWRITE_MOVED_HERE: restore_moved(a, io, d); break;
	case REWRITE_RESET: packet_reframe(io, io->frame + p->ip.l3_off, tcp_write_reset(io->frame, &p->ip)); break;
	case REWRITE_PROHIBITED: rewrite_into_error(io, ICMP_SAYS_PROHIBITED, 0); break;
	case REWRITE_TOO_BIG: rewrite_into_error(io, ICMP_SAYS_TOO_BIG, d->mtu); break;
	}
}

// ---- Notes ----

// RFC 9293 section 3.8.4.
static void convert_to_keepalive(struct agent_packet *io)
{
	struct packet *p = &io->in;
	uint8_t *packet = io->frame + p->ip.l3_off;
	const struct tcp_header *old = packet_tcp(p);
	const struct tcp_header tcp = { .src_port = old->src_port,
		                            .dst_port = old->dst_port,
		                            .seq = be32_from(be32_to(old->seq) - 1),
		                            .ack = old->ack,
		                            .flags = TCP_ACK,
		                            .window = old->window };
	const uint32_t n_bytes = p->ip.is_ip6
	                             ? tcp_write_segment6(packet, packet_src(p), packet_dst(p), &tcp)
	                             : tcp_write_segment(packet, load32(packet_src(p)), load32(packet_dst(p)), &tcp);
	packet_reframe(io, packet, n_bytes);
}

static void put_id(uint8_t *frame, const struct parsed *ip, uint32_t id)
{
	if (ip->is_ip6)
		store32(frame + ip->fragment_off + offsetof(struct ip6_fragment, id), be32_from(id));
	else
		ip4_put_id((struct ip4_header *)(frame + ip->l3_off), be16_from((uint16_t)id));
}

static void put_into_offer(const struct agent *a, struct agent_packet *io, const struct flow_entry *flow)
{
	struct packet *p = &io->in;
	const struct fastpath_message offer = fastpath_offer_of(a, flow);
	const uint32_t n_front = fastpath_write_signed(a, &offer, io->frame + p->ip.l3_off, p->ip.l3_bytes);
	p->frame = io->frame -= n_front;
	p->ip.l3_off = (uint16_t)(p->ip.l3_off + n_front);
	p->ip.l4_off = (uint16_t)(p->ip.l4_off + n_front);
	io->len = packet_end(p);
}

void rewrite_by_notes(const struct agent *a, struct agent_packet *io, const struct decision *d)
{
	if ((d->notes & NOTE_KEEPALIVE) != 0)
		convert_to_keepalive(io);
	if ((d->notes & NOTE_NEW_ID) != 0)
		put_id(io->frame, &io->in.ip, d->id);
	if ((d->notes & NOTE_OFFER) != 0)
		put_into_offer(a, io, d->flow);
}
