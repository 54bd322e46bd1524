// Fastpath: packets between VMs whose VIPs are both of this data centre go from host to host, without a mux.
//
// VM1 connected from VIP1:t, a leased port, to VIP2:p, which a mux gave to VM2. Both agents have a flow of it. They agree by messages
// (common/packet/signed/fastpath.h); a mux carries the first one, by the port's lease, and vouches for it where hosts have keys of their own:
//
//   SYN          VM1 --> agent1 --> mux --> agent2 --> VM2               agent1 notes its sequence number
//   SYN-ACK      VM2 --> agent2 ==> mux ==> agent1 --> VM1               inside an offer { DIP2 }
//   accept       agent1 ==> agent2                                       { DIP1 }, just before VM1's first packet, on the same way
//   all the rest VM1 --> agent1 ==IPIP(host1 -> DIP2)==> agent2 --> VM2, and back ==IPIP(host2 -> DIP1)==>
//
// Order is kept. In a handshake nothing is in flight when a side learns of the direct way. A flow that is under way (the offer was lost,
// Fastpath was switched on, UDP) is offered alone, accepted and confirmed, and then either side changes over in a gap of
// FASTPATH_GAP_MS in its own packets: longer than one that went by the muxes is on its way. A stream that does not pause is given one: its
// packets wait in the edge (agent.h), of one flow at a time, and go direct after the gap. When they are too many, they go by the muxes as
// before, and nobody waits for FASTPATH_TOO_FAST_MS. Back to the muxes a flow may go at once, which is the longer way.
//
//   (no state) --SYN to a peer--> SYN --offer with the SYN-ACK--> DIRECT           VM1's side
//   (no state) --offer alone--> ACCEPTED --confirm--> AGREED --gap--> DIRECT
//                                                     AGREED --FASTPATH_STREAM_PACKETS without one--> WAITING --gap--> DIRECT
//   (no state) --SYN-ACK, or second by second--> OFFERED --accept--> DIRECT        VM2's side; by way of AGREED when it spoke meanwhile
//   DIRECT, AGREED --silence, refusal, configuration, a packet that does not fit--> (no state): the muxes' way
//
// All of it is soft. Who sends and hears nothing asks, and goes by the muxes when no answer comes; who hears the other side through muxes
// although it was direct does so, too. After FASTPATH_FAILURES in a row the way, or the remote that
// does not answer offers, is left alone for FASTPATH_DISTRUST_MS.
// A packet that comes direct is delivered as one of a mux, and if its flow is not known here it takes the chain (chain.h): nothing is lost
// by a wrong belief about the other side.
//
// Messages are believed only when they answer something that was said lately to just this flow (an offer of a SYN-ACK: the SYN's sequence
// number; all others: a number). So one that is old, repeated, or for another flow does nothing.
//
// Between VMs of one host a packet is handed over inside the agent.
//
// The state, its limits and its cost are in state/fastpath_table.h.
#pragma once

#include "common/packet/encap.h"
#include "hostagent/core/path/packet/addresses.h"

static inline struct fastpath_flow *fastpath_flow_of(const struct agent *a, const struct flow_entry *flow)
{
	return &a->fastpath->flows[flow - a->flows.entries];
}

// ---- A flow begins, goes on, ends ----

// A VM began a flow of SNAT with this packet.
void fastpath_on_begun(struct agent *a, const struct packet *p, struct flow_entry *flow);

// A VM answers a SYN. True: the packet is to leave inside an offer.
bool fastpath_on_syn_ack(struct agent *a, const struct packet *p, struct flow_entry *flow);

// A remote with port 0 speaks to a VM: some of its packets may be messages.
void fastpath_watch(struct agent *a, struct flow_entry *flow);

// The first packet of a second, of a flow that has no state of Fastpath: it may be offered.
void fastpath_on_second(struct agent *a, struct flow_entry *flow);

// The flow goes by muxes from now on.
void fastpath_leave(struct agent *a, struct flow_entry *flow);

// The flow, which has a state of Fastpath, moved on (flow_state.h): it may be over by now, or no longer.
void fastpath_on_moved(struct agent *a, const struct flow_entry *flow, bool was_over);

// A packet of the flow came, in either direction.
static inline void agent_flow_see(struct agent *a, struct flow_entry *flow)
{
	if (__builtin_expect(flow->seen_s == a->flows.now_s, 1))
		return;
	flow->seen_s = a->flows.now_s;
	if (a->fastpath != NULL && !flow_entry_has_fastpath(flow))
		fastpath_on_second(a, flow);
}

// Both sides know, and nothing of the VM is on its way by the muxes.
void fastpath_go_direct(struct agent *a, const struct flow_entry *flow);

// A packet of this steady flow of IPv4 came direct, or it was packed before this packet of its VM: it is, from now on, if all is as usual.
void fastpath_pack(const struct agent *a, struct flow_entry *flow);

// Everything is in its own place again. False: it was.
bool fastpath_unpack(const struct agent *a, struct flow_entry *flow);

// Does this packet of a VM have to wait for its stream's gap? It is counted as held then. `len`: of its frame.
bool fastpath_hold(struct agent *a, const struct packet *p, uint32_t len, const struct flow_entry *flow);

// Is the wait over of the packets that have AGENT_HOLD_STREAM? All of them go through agent_outbound again, in order and with was_held, before any
// other. To be asked in each turn, before VM ports are looked at, each for one burst; and turns come without a sleep while any waits. An edge that
// does so sets fastpath->stream.is_possible, and has room for FASTPATH_HOLD_PACKETS.
bool agent_release_stream(struct agent *a);

// An authentic message about a flow of this host; `syn_ack` is what an offer brings, or NULL. DROP_NONE: it was understood.
enum drop_reason fastpath_on_message(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m,
                                     const struct tcp_header *syn_ack);

// ---- Packets of flows with a state ----

// Of a packet that fits the way with an outer header of this family.
static inline uint16_t fastpath_most_bytes(const struct agent *a, bool is_ip6)
{
	return (uint16_t)(a->settings.mss + IP4_TCP_BYTES - (is_ip6 ? ENCAP6_BYTES - ENCAP_BYTES : 0));
}

// May this packet go direct, though not everything is as usual? Moves the flow's state on, or ends it.
bool fastpath_reconsider(struct agent *a, const struct packet *p, struct flow_entry *flow);

// Does it fit the way with an outer header? The muxes would say so to the VM, or cut it. Nothing fits a flow that is not direct.
static HOT_PATH bool fastpath_fits(const struct packet *p, const struct fastpath_flow *d)
{
	return packet_fits(p, d->most_bytes) && !packet_is_piece(p);
}

// Does the VM expect an answer to it? To an acknowledgement comes none; its headers have 40 to 120 bytes.
static inline bool packet_wants_answer(const struct packet *p)
{
	if (p->ip.l3_bytes > 120 || p->ip.protocol != IP_PROTO_TCP)
		return true;
	if (p->ip.l3_bytes == IP4_TCP_BYTES)
		return false;
	const struct tcp_header *tcp = (const struct tcp_header *)(p->frame + p->ip.l4_off);
	return p->ip.l4_off + (tcp->data_offset >> 4) * 4u < (uint32_t)p->ip.l3_off + p->ip.l3_bytes;
}

// Does a packet of a VM go direct without a question?
static HOT_PATH bool fastpath_is_sure(const struct agent *a, const struct packet *p, const struct fastpath_flow *d)
{
	return fastpath_fits(p, d) && d->config == (uint32_t)a->config->version &&
	       (d->waits_ms == 0 || a->fastpath->now_ms - d->waits_ms < FASTPATH_TCP_PATIENCE_MS);
}

// A packet came direct for a flow that is.
static HOT_PATH void fastpath_hear(struct agent *a, struct fastpath_flow *d, const struct packet *p)
{
	struct fastpath_vip *vip = &a->fastpath->vips[d->vip];
	d->heard_ms = a->fastpath->now_ms;
	d->waits_ms = 0;
	d->is_asked = false;
	counter_add(&vip->packets, p->n_packets);
	counter_add(&vip->bytes, packet_all_bytes(p));
}

// The same when it is not direct, or the flow is not yet.
void fastpath_hear_other(struct agent *a, struct flow_entry *flow, be16 mark);
