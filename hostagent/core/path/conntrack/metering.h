// Follows each translated flow for its meter (traffic/meters.h): its beginning, the outcome of its handshake, its packets and its end.
//
//   SYN --> ASKED --SYN-ACK--> ANSWERED --ACK--> completed
//             |                   +--the client's RST, the deadline, the flow's end--> incomplete
//             +--the VM's RST or ICMP error--> refused
//             +--the client's RST, the deadline, the flow's end--> unanswered
//
// A flow without connections is completed by its first answer. A flow from another process or host has no outcome here, and gets its meter
// within a second of its DIP's arrival. An agent without meters counts nothing.
#pragma once

#include "hostagent/core/path/packet/packet.h"
#include "hostagent/core/path/state/state.h"

static HOT_PATH void metering_count(struct agent *a, size_t meter, enum flow_direction direction, uint32_t n_packets,
                                    uint32_t n_bytes)
{
	a->volumes.of[meter][direction].packets += n_packets;
	a->volumes.of[meter][direction].bytes += n_bytes;
}

// Counts one packet in the meter of the flow at this place of the table.
static HOT_PATH void metering_count_at(struct agent *a, uint32_t place, enum flow_direction direction, uint32_t n_bytes)
{
	metering_count(a, a->flows.meters[place], direction, 1, n_bytes);
}

// Prefetches what a change of the flow's state reads.
static inline void metering_prefetch_handshake(const struct agent *a, uint32_t place)
{
	if (a->meters == nullptr)
		return;
	const struct meter *meter = &a->meters->items[a->flows.meters[place]];
	__builtin_prefetch(&a->flows.handshakes[place]);
	__builtin_prefetch(&meter->n_pending);
	__builtin_prefetch(&meter->counts.open);
}

static inline uint16_t metering_meter_of(const struct agent *a, const struct flow_entry *e)
{
	return a->flows.meters[e - a->flows.entries];
}

// Returns the meter of the tuple's endpoint and DIP, and creates it if there is none. Returns METER_NONE if the agent
// has no meters or no room.
uint16_t metering_meter_of_endpoint(struct agent *a, const struct flow_tuple *t);
// Returns the meter of a whole VIP and its DIP, and creates it if there is none. Returns METER_NONE if the agent has no
// meters or no room.
uint16_t metering_meter_of_whole(struct agent *a, struct addr_ref vip, struct addr_ref dip);
// Caches a whole VIP's meter under its VM port, for metering_count_whole.
__attribute__((cold)) void metering_keep_whole(struct agent *a, const struct agent_whole *w);

static_assert(offsetof(struct agent_whole, dip) == offsetof(struct agent_whole, vip) + 4, "both are one word");

// Returns the index under which a whole VIP's meter is cached. Each VM port has one for each family.
static inline size_t metering_place_of(const struct agent_whole *w)
{
	return 2 * (size_t)w->port + addr_ref_is_handle(w->dip);
}

// Counts one packet of a whole VIP whose VM is here.
static HOT_PATH void metering_count_whole(struct agent *a, const struct agent_whole *w, enum flow_direction direction,
                                          uint32_t n_bytes)
{
	if (__builtin_expect(a->volumes.whole_of_port[metering_place_of(w)] != load64(&w->vip), 0))
		metering_keep_whole(a, w);
	metering_count(a, a->volumes.meter_of_port[metering_place_of(w)], direction, 1, n_bytes);
}

// Remembers the flow's meter for later fragments, which have no ports. They count with the latest first fragment
// between their VIP and DIP.
void metering_on_first_fragment(struct agent *a, const struct flow_entry *e);
// Returns the meter for a later fragment: that of the latest first fragment between this VIP and DIP, or else that of a
// whole VIP. Returns METER_NONE if there is neither.
uint16_t metering_meter_of_fragment(struct agent *a, struct addr_ref vip, struct addr_ref dip);

// Prepares the metering of a flow from another process or host. metering_tend gives it its meter later.
void metering_on_adopted(struct agent *a, const struct flow_entry *e);
// Counts a flow against its endpoint's limits again (limits.h), after a change of the configuration or a restart.
void metering_review(struct agent *a, const struct flow_entry *e);
// Takes a flow that is being removed out of its meter, and gives up a handshake that is still under way.
void metering_on_removed(struct agent *a, const struct flow_entry *e);

// Updates the meter's open connections and the flow's handshake. Call it whenever the flow's state may have changed.
void metering_on_state(struct agent *a, const struct flow_entry *e);

// Records that a connection begins on an endpoint's flow that has no handshake under way.
void metering_on_asked(struct agent *a, const struct flow_entry *e, struct first_packet attempt);

// Counts a connection without a flow that has begun and completed its handshake.
void metering_on_served(struct agent *a, uint16_t meter, const struct flow_tuple *t, uint32_t took_us);

// Counts a connection that has got no flow as a failed attempt. `meter` may be METER_NONE.
void metering_on_rejected(struct agent *a, uint16_t meter, struct addr_ref client, struct first_packet attempt,
                          enum traffic_outcome outcome);

// Count a connection that a limit of its endpoint has refused (limits.h). That is no evidence against the backend.
void metering_on_syn_over_limit(struct agent *a, uint16_t meter);
void metering_on_ack_over_limit(struct agent *a, const struct flow_entry *e);

// Updates the credibility of a pending handshake whose client has sent another SYN.
void metering_on_syn(struct agent *a, const struct flow_entry *e, uint32_t isn);

// Records where the client's bytes end, when it has sent a FIN or a RST. The handshake's word is free by then, and
// keeps that number.
void metering_on_client_end(struct agent *a, const struct flow_entry *e, const struct packet *p);
// Records `seq` as the end of the client's bytes, unless the flow's handshake is still under way.
void metering_note_client_end(struct agent *a, const struct flow_entry *e, uint32_t seq);

// Returns true if this segment of the client ends where metering_on_client_end has recorded, or just before that
// FIN. The client's last acknowledgement and a repeated FIN do, and so does a segment that the FIN has overtaken.
bool metering_is_client_end(const struct agent *a, const struct flow_entry *e, const struct packet *p);

// Returns the time since an established connection's SYN. It wraps after 16 s, and is arbitrary for an adopted flow.
uint32_t metering_age_us(const struct agent *a, const struct flow_entry *e);

// Concludes a pending handshake with `outcome`, when the VM has responded in a way that the flow's state does not show.
void metering_on_response(struct agent *a, const struct flow_entry *e, enum traffic_outcome outcome);

// Records that the VM has answered with "port unreachable". For UDP, that is a failure at any age of the flow.
void metering_on_refused(struct agent *a, const struct flow_entry *e);

// Counts a failed attempt for a packet to an endpoint that was dropped instead of opening a flow. Recent repeats of the
// attempt do not count.
void metering_on_dropped(struct agent *a, const struct flow_tuple *t, const struct packet *p,
                         enum traffic_outcome outcome);

// Does the periodic work for the share of flows and meters that is due after `elapsed_us`. The agent must have a
// configuration.
void metering_tend(struct agent *a, uint64_t elapsed_us);

// Records the time at which the egress limit has dropped a packet of this VM port.
void metering_on_egress_dropped(struct agent *a, uint16_t port);

// Fills in the answer to the leader's query about one DIP of an endpoint, if this shard has the DIP.
void metering_sample(const struct agent *a, struct dip_sample *sample);
