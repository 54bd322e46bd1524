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
// All of it is soft state. A side that sends and hears nothing makes a query, and goes by the muxes when no answer
// comes. So does a side that hears the other one through muxes although it was direct. After FASTPATH_FAILURES in a row
// the tunnel destination, or the remote that does not answer offers, is left alone for FASTPATH_DISTRUST_MS.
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

// Returns true if the configuration lets this flow leave the muxes.
bool fastpath_is_allowed(const struct agent *a, const struct flow_entry *flow);

// Records the sequence number of the SYN with which a VM has begun a flow of SNAT, if Fastpath is allowed for the flow.
void fastpath_on_begun(struct agent *a, const struct packet *p, struct flow_entry *flow);

// Opens an offer for a flow whose VM answers a SYN, if one may be made. Returns true if the SYN-ACK must leave inside
// the offer.
bool fastpath_on_syn_ack(struct agent *a, const struct packet *p, struct flow_entry *flow);

// Marks a translated UDP flow whose remote has port 0, since some of its packets may be Fastpath messages.
void fastpath_watch(struct agent *a, struct flow_entry *flow);

// Offers Fastpath for a flow that has no Fastpath state, every FASTPATH_AGAIN_S if it is eligible. Call it for the
// flow's first packet in each second.
void fastpath_on_second(struct agent *a, struct flow_entry *flow);

// Ends the flow's Fastpath state, so that its packets go by the muxes from now on.
void fastpath_leave(struct agent *a, struct flow_entry *flow);

// Updates the number of direct flows after a flow with Fastpath has changed its state (flow_state.h). The flow may be
// over by now, or no longer.
void fastpath_on_moved(struct agent *a, const struct flow_entry *flow, bool was_over);

// Restarts the flow's idle time for a packet in either direction. The first packet of a second may cause a Fastpath
// offer.
static inline void agent_flow_see(struct agent *a, struct flow_entry *flow)
{
	if (__builtin_expect(flow->seen_s == a->flows.now_s, 1))
		return;
	flow->seen_s = a->flows.now_s;
	if (a->fastpath != nullptr && !flow_entry_has_fastpath(flow))
		fastpath_on_second(a, flow);
}

// Switches the flow to FASTPATH_DIRECT. Both sides must have agreed, and no packet of the VM may be on its way by the
// muxes.
void fastpath_go_direct(struct agent *a, const struct flow_entry *flow);

// Packs the Fastpath state of a steady IPv4 flow into its entry, if all is as usual. Call it when a packet came direct,
// or after a VM's packet if the flow was packed before.
void fastpath_pack(const struct agent *a, struct flow_entry *flow);

// Moves the Fastpath state of a packed flow out of its entry again. Returns false if the flow was not packed.
bool fastpath_unpack(const struct agent *a, struct flow_entry *flow);

// Returns true if this packet of a VM must wait for its stream's gap, and then counts it as held. `len` is the length
// of its frame.
bool fastpath_hold(struct agent *a, const struct packet *p, uint32_t len, const struct flow_entry *flow);

// Returns true if the wait of the packets with AGENT_HOLD_STREAM is over. All of them must then go through
// agent_outbound again, in order and with was_held, before any other.
// Call it in each loop iteration before the VM ports are read, each for one burst, and do not sleep while any packet
// waits. An edge that does so sets fastpath->stream.is_possible, and has room for FASTPATH_HOLD_PACKETS.
bool agent_release_stream(struct agent *a);

// Handles an authentic Fastpath message about a flow of this host. `syn_ack` is the segment that an offer brings, or
// NULL. Returns DROP_NONE if the message was understood.
enum drop_reason fastpath_on_message(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m,
                                     const struct tcp_header *syn_ack);

// ---- Packets of flows with a state ----

// Returns the length of the longest packet that fits the direct path with an outer header of this family.
static inline uint16_t fastpath_most_bytes(const struct agent *a, bool is_ip6)
{
	return (uint16_t)(a->settings.mss + IP4_TCP_BYTES - (is_ip6 ? ENCAP6_BYTES - ENCAP_BYTES : 0));
}

// Returns true if a VM's packet may go direct, although not everything is as usual. It advances or ends the flow's
// Fastpath state.
bool fastpath_reconsider(struct agent *a, const struct packet *p, struct flow_entry *flow);

// Returns true if the packet is no fragment and fits the direct path with an outer header. The muxes would report a
// longer one to the VM, or cut it. Nothing fits a flow that is not direct.
static HOT_PATH bool fastpath_fits(const struct packet *p, const struct fastpath_flow *d)
{
	return packet_fits(p, d->most_bytes) && !packet_is_piece(p);
}

// Returns true if the VM expects an answer to this packet. A bare acknowledgement gets none; its headers have 40 to 120
// bytes.
static inline bool packet_wants_answer(const struct packet *p)
{
	if (p->ip.l3_bytes > 120 || p->ip.protocol != IP_PROTO_TCP)
		return true;
	if (p->ip.l3_bytes == IP4_TCP_BYTES)
		return false;
	const struct tcp_header *tcp = (const struct tcp_header *)(p->frame + p->ip.l4_off);
	return p->ip.l4_off + (tcp->data_offset >> 4) * 4u < (uint32_t)p->ip.l3_off + p->ip.l3_bytes;
}

// Returns true if a VM's packet can go direct without further checks.
static HOT_PATH bool fastpath_is_sure(const struct agent *a, const struct packet *p, const struct fastpath_flow *d)
{
	return fastpath_fits(p, d) && d->config == (uint32_t)a->config->version &&
	       (d->waits_ms == 0 || a->fastpath->now_ms - d->waits_ms < FASTPATH_TCP_TIMEOUT_MS);
}

// Records and counts a packet that came direct for a direct flow.
static HOT_PATH void fastpath_hear(struct agent *a, struct fastpath_flow *d, const struct packet *p)
{
	struct fastpath_vip *vip = &a->fastpath->vips[d->vip];
	d->heard_ms = a->fastpath->now_ms;
	d->waits_ms = 0;
	d->is_asked = false;
	counter_add(&vip->packets, p->n_packets);
	counter_add(&vip->bytes, packet_all_bytes(p));
}

// Updates the Fastpath state for an inbound packet that did not come direct, or whose flow is not direct yet. The flow
// may fall back to the muxes.
void fastpath_hear_other(struct agent *a, struct flow_entry *flow, be16 mark);
