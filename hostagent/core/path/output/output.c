#include "hostagent/core/path/output/output.h"

#include "common/packet/icmp.h"
#include "common/packet/nat.h"
#include "common/packet/sctp.h"
#include "hostagent/core/path/output/count.h"
#include "hostagent/core/path/output/rewrite.h"
#include "hostagent/core/path/output/tunnel.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/packet/handover.h"

static const struct mac gateway_mac = AGENT_GATEWAY_MAC;

// An answer that is lost keeps the reason of the packet that it answers.
static void lose(struct agent_packet *io, struct decision *d, enum drop_reason reason)
{
	decide_drop(d, d->reason != DROP_NONE ? d->reason : reason);
	io->verdict = AGENT_DROP;
}

// The edge cuts the packet into fragments.
static void fragment(struct agent_packet *io, struct decision *d, uint16_t mtu)
{
	io->part_bytes = mtu;
	d->notes |= NOTE_FRAGMENTED;
}

// The error quotes the packet as the VM would have got it, and takes the way of the VM's own errors. That way translates it, and knows the
// sender: a client, a VM by Fastpath, or one of this host. A VM has AGENT_ERROR_PPS of them.
COLD_PATH static void answer_for_vm(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	struct packet *p = &io->in;
	lose(io, d, DROP_TOO_BIG_FOR_VM);
	(void)frame_parse(p->frame, packet_end(p), p->ip.l3_off, p->ip.is_ip6, &p->ip); // it has been rewritten
	if (!icmp_may_answer(p->frame, &p->ip) || !token_bucket_has(&a->error_limit[d->port], a->now))
		return;
	rewrite_into_error(io, ICMP_SAYS_TOO_BIG, a->port_mtu[d->port]);
	eth_put(io->frame, &gateway_mac, &a->config->ports[d->port].mac, p->ip.is_ip6);
	io->port = d->port;
	d->notes |= NOTE_MTU_TOLD;
	decide_again(d, FROM_VM, agent_owns_port(a, d->port) ? d->dip : p->peer);
}

static HOT_PATH void to_vm(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	const struct packet *p = &io->in;
	const uint16_t port = d->port;
	if (__builtin_expect(!a->port_is_open[port], 0)) {
		lose(io, d, DROP_VM_NOT_READY);
		return;
	}
	if (__builtin_expect(p->ip.l3_bytes > a->least_vm_mtu, 0) && !packet_fits_port(a, p, port)) {
		if (!packet_may_be_fragmented(p)) {
			answer_for_vm(a, io, d);
			return;
		}
		fragment(io, d, a->port_mtu[port]);
	}
	io->frame += (uint32_t)p->ip.l3_off - ETH_BYTES;
	io->len = ETH_BYTES + (uint32_t)p->ip.l3_bytes;
	io->port = port;
	io->verdict = AGENT_TO_VM;
	eth_put(io->frame, &a->config->ports[port].mac, &gateway_mac, p->ip.is_ip6);
}

// `is_ip6`: of the outermost header.
static HOT_PATH void to_gateway(const struct agent *a, struct agent_packet *io, struct decision *d, bool is_ip6)
{
	const struct mac *gateway =
		neighbor_table_select(is_ip6 ? &a->neighbors6 : &a->neighbors, (uint32_t)(d->hash >> 32));
	if (__builtin_expect(gateway == nullptr, 0)) {
		lose(io, d, DROP_NO_NEXT_HOP);
		return;
	}
	io->verdict = AGENT_TO_UPLINK;
	eth_put(io->frame, gateway, &a->settings.uplink_mac, is_ip6);
}

// Ingress has stopped a packet that is too long and must not be fragmented.
APART static void to_uplink(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	const struct packet *p = &io->in;
	if (__builtin_expect(p->ip.l3_bytes > a->uplink_mtu, 0) && !p->ip.is_ip6 && p->segment_bytes == 0)
		fragment(io, d, a->uplink_mtu);
	to_gateway(a, io, d, p->ip.is_ip6);
}

APART static void to_tunnel(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	const bool is_ip6 = addr_ref_is_ip6(d->way);
	const struct tunnel t = { agent_own_addr(a, is_ip6), is_ip6 ? d->way6 : (const uint8_t *)&d->way, is_ip6, d->mark };
	const uint32_t name_bytes = d->names.n == CHAIN_NO_NAMES ? 0 : d->names.n * (uint32_t)sizeof *d->names.names;
	if (name_bytes != 0)
		memcpy(io->frame + packet_end(&io->in), d->names.names, name_bytes);
	tunnel_enter(io, &t, name_bytes);
	to_gateway(a, io, d, is_ip6);
}

// A next hop on this host gets the tunnel too, so that the receiver's checks are the same for every sender.
COLD_PATH static void to_next_hop(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	const bool is_ip6 = addr_ref_is_ip6(d->dip);
	const struct tunnel t = { agent_addr_bytes(a, &d->way), d->next_hop, is_ip6, 0 };
	if (d->traffic == COUNT_ROUTED_OUT && (io->in.ip.tcp_flags & TCP_SYN) != 0 &&
	    nat_clamp_mss(io->frame, &io->in.ip, rewrite_mss(a, io->in.port, d->dip)))
		d->notes |= NOTE_MSS_CLAMPED;
	tunnel_enter(io, &t, 0);
	if (d->port == AGENT_NO_PORT) {
		to_gateway(a, io, d, is_ip6);
		return;
	}
	eth_put(io->frame, &a->settings.uplink_mac, &a->settings.uplink_mac, is_ip6);
	decide_again(d, FROM_NETWORK, d->next);
}

// The edge submits a frame that it has cut or held once more. One to a VIP then needs an outer header, which says whose it is.
static void to_edge(const struct agent *a, struct agent_packet *io, const struct decision *d)
{
	const struct packet *p = &io->in;
	io->verdict = d->verdict;
	io->hold_slot = d->hold_slot;
	io->part_bytes = d->mtu;
	if (d->verdict == AGENT_CUT && p->origin != FROM_VM)
		io->port = AGENT_NO_PORT;
	if (p->origin == FROM_MUX && !packet_has_outer(p))
		rewrite_encap(a, io, p->dip);
}

// A packet from the network goes on with its outer header, unless it is one to the outside address that was held in one.
APART static void to_shard(const struct agent *a, struct agent_packet *io, const struct decision *d)
{
	const struct packet *p = &io->in;
	const struct handover h = { .dip = d->next,
		                        .mark = be16_from(d->mark),
		                        .trailer_bytes =
		                            (uint16_t)(d->names.n == CHAIN_NO_NAMES ? 0 : d->names.n * sizeof *d->names.names),
		                        .origin = d->again,
		                        .n_hops = (uint8_t)(a->shard.n_hops + (a->shard.n_hops < UINT8_MAX)) };
	if (d->again == FROM_MUX || d->again == FROM_NEIGHBOR || d->by == BY_OUTSIDE) {
		packet_reframe(io, io->frame + p->ip.l3_off, p->ip.l3_bytes);
		eth_put(io->frame, &gateway_mac, &gateway_mac, p->ip.is_ip6);
	}
	if (h.trailer_bytes != 0)
		memcpy(io->frame + io->len, d->names.names, h.trailer_bytes);
	memcpy(io->frame, &h, sizeof h);
	io->len += h.trailer_bytes;
	io->port = d->shard;
	io->verdict = AGENT_HAND_OVER;
}

bool output_hand_over(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	const uint32_t shard = agent_config_shard_of(a->config, d->next);
	if (shard == a->shard.index)
		return false;
	decide_hand_over(d, shard, d->again, d->next, FASTPATH_MARK);
	to_shard(a, io, d);
	return true;
}

static HOT_PATH void write_frame(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	const struct packet *p = &io->in;
	if (d->rewrite == REWRITE_FLOW && d->flow != nullptr && p->ip.protocol != IP_PROTO_SCTP)
		rewrite_by_flow(&a->flows, io, d->flow);
	else if (d->rewrite != REWRITE_NONE)
		rewrite_packet(a, io, d);
	if (d->traffic >= COUNT_INBOUND && (p->ip.tcp_flags & TCP_SYN) != 0 &&
	    nat_clamp_mss(io->frame, &p->ip, rewrite_mss(a, decision_vm_port(d, p), d->dip)))
		d->notes |= NOTE_MSS_CLAMPED;
	if ((d->notes & (NOTE_KEEPALIVE | NOTE_NEW_ID | NOTE_OFFER)) != 0)
		rewrite_by_notes(a, io, d);
	switch ((enum action)__builtin_expect(d->action, ACTION_TO_VM)) {
	case ACTION_DROP: io->verdict = AGENT_DROP; break;
	case ACTION_TO_VM: to_vm(a, io, d); break;
	case ACTION_TO_UPLINK: to_uplink(a, io, d); break;
	case ACTION_TUNNEL: to_tunnel(a, io, d); break;
	case ACTION_ROUTE: to_next_hop(a, io, d); break;
	case ACTION_AS_IS: to_edge(a, io, d); break;
	case ACTION_HAND_OVER: to_shard(a, io, d); break;
	case ACTION_AGAIN: break;
	}
	if (d->reason != DROP_NONE && io->reason == DROP_NONE) // that of the first pass stays
		io->reason = d->reason;
}

void output(struct agent *a, struct agent_packet *io, struct decision *d)
{
	write_frame(a, io, d);
	count_packet(a, &io->in, d);
}

COLD_PATH void output_preview(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	write_frame(a, io, d);
}
