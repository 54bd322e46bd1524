// What a decision does to the bytes of its packet (enum rewrite).
#pragma once

#include "common/packet/icmp.h"
#include "hostagent/core/flows/rewrite.h"
#include "hostagent/core/path/packet/decision.h"

// Translates a packet by its existing flow (REWRITE_FLOW). The caller rewrites SCTP's ports.
static HOT_PATH void rewrite_by_flow(const struct flow_table *t, struct agent_packet *io, const struct flow_entry *e)
{
	const struct parsed *ip = &io->in.ip;
	if (flow_entry_is_as_is(e)) {
		rewrite_as_is(io->frame + ip->l4_off, e, packet_direction(&io->in));
		return;
	}
	const struct flow_deltas deltas =
		flow_entry_is_packed(e) ? flow_entry_make_deltas4(e) : flow_entry_any_deltas(t, e);
	if (io->in.origin == FROM_VM)
		rewrite_reply_as(t, io->frame, ip, e, deltas, ip->is_ip6);
	else
		rewrite_inbound_as(t, io->frame, ip, e, deltas, ip->is_ip6);
}

// Returns the MSS to which the handshakes of the VM behind this port are clamped. Segments must fit both the VM's own
// interface and the tunnel that leads to its DIP.
static inline uint16_t rewrite_mss(const struct agent *a, uint16_t port, struct addr_ref dip)
{
	uint32_t headers = IP4_TCP_BYTES;
	uint32_t mss = a->settings.mss; // of IPv4 in IPv4
	if (__builtin_expect(addr_ref_is_ip6(dip) || a->config->vias.n > 0, 0)) {
		uint32_t longer = IP6_BYTES - IP4_BYTES;
		uint32_t more = addr_ref_is_ip6(agent_config_tunnel_dst(a->config, dip)) ? longer : 0;
		headers = addr_ref_is_ip6(dip) ? IP6_TCP_BYTES : IP4_TCP_BYTES;
		more += headers - IP4_TCP_BYTES;
		mss = mss > more ? mss - more : 0;
	}
	uint16_t mtu = a->port_mtu[port];
	return (uint16_t)(mtu > headers && mtu - headers < mss ? mtu - headers : mss);
}

// Carries out the rewrite that the decision names. It may still drop the packet.
void rewrite_packet(const struct agent *a, struct agent_packet *io, struct decision *d);

// Turns the packet into an ICMP error about itself, in the name of its destination.
void rewrite_into_error(struct agent_packet *io, enum icmp_meaning meaning, uint16_t mtu);

// Encapsulates the packet for this DIP (REWRITE_ENCAP).
void rewrite_encap(const struct agent *a, struct agent_packet *io, struct addr_ref dip);

// Carries out the decision's notes for output: a keep-alive, a new Identification or an offer. Call it after the
// translation.
void rewrite_by_notes(const struct agent *a, struct agent_packet *io, const struct decision *d);
