// Packets at the walls (walls/walls.h); internal to the core.
//
// A connection is judged when its flow begins, and again when the walls change (agent_review_flows). Packets of a flow that exists pass
// without a question. A connection that is not translated gets a flow, too, where the walls must know its replies.
#pragma once

#include "hostagent/core/path/verdict.h"

// At a glance: can the walls have a say about this packet, to or from the VM at `port`?
static HOT_PATH bool walled_is_concerned(const struct agent *a, uint16_t port, const uint8_t *frame,
                                         const struct parsed *ip, enum flow_direction direction)
{
	const struct agent_config *c = a->config;
	if (c->walls == NULL)
		return false;
	if (c->is_walled[port])
		return true;
	if (ip->is_ip6)
		return walls_may_be_infrastructure(c->walls, packet_remote6(frame, ip, direction), true);
	return walls_may_be_infrastructure(c->walls, (const uint8_t *)(direction == FLOW_INBOUND ? &ip->src : &ip->dst),
	                                   false);
}

// Of a packet whose flow without translation was found by its ports: is that all there is to know?
static inline bool walled_is_settled(const struct parsed *ip, const struct flow_entry *flow)
{
	return (ip->tcp_flags & TCP_SYN) == 0 && !flow_entry_is_forbidden(flow) && !ip_protocol_is_icmp(ip->protocol);
}

// Drops the packet, and notes that for the VM at `port` and its groups.
void walled_refuse(struct agent *a, struct agent_packet *p, uint16_t port, const struct flow_tuple *t,
                   enum drop_reason reason);

// May a translated flow begin with a packet in this direction? False: the packet is dropped.
static inline bool walled_admits(struct agent *a, struct agent_packet *p, const struct flow_tuple *t,
                                 enum flow_direction direction)
{
	const enum drop_reason reason =
		direction == FLOW_INBOUND ? walls_judge_in(a->config->walls, t, 0) : walls_judge_out(a->config->walls, t);
	if (reason != DROP_NONE)
		walled_refuse(a, p, p->port, t, reason);
	return reason == DROP_NONE;
}

// May the packet, as its bytes are now, go to the VM at `port` or leave it? Begins and follows its flow. False: it is dropped.
// A TCP segment may pass as an empty keep-alive. Fragments must come through fragmented.h, which lets the later ones follow the first.
bool walled_passes_plain(struct agent *a, struct agent_packet *p, uint16_t port, enum flow_direction direction);

// Judges a flow again, as `t`. True: it has ended now.
bool walled_end_if_forbidden(struct agent *a, struct flow_entry *e, const struct flow_tuple *t);

// ---- The limits of a DIP's way out. They apply to what is forwarded, so ARP and answers to probes always pass ----

struct sender {
	struct addr_ref dip;
	uint16_t port;
};

// Before the packets are rewritten; and when they have their verdicts.
void walled_note_senders(const struct agent *a, const struct agent_packet *packets, uint32_t n,
                         struct sender *ret_senders);
void walled_limit(struct agent *a, struct agent_packet *packets, uint32_t n, const struct sender *senders);
