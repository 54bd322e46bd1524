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

// One packet of the flow in this place of the table.
static HOT_PATH void metering_count_at(struct agent *a, uint32_t place, enum flow_direction direction, uint32_t n_bytes)
{
	metering_count(a, a->flows.meters[place], direction, 1, n_bytes);
}

// Prefetches what a change of the flow's state reads.
static inline void metering_prefetch_handshake(const struct agent *a, uint32_t place)
{
	if (a->meters == NULL)
		return;
	const struct meter *meter = &a->meters->items[a->flows.meters[place]];
	cache_prefetch(&a->flows.handshakes[place]);
	cache_prefetch(&meter->n_pending);
	cache_prefetch(&meter->counts.open);
}

static inline uint16_t metering_meter_of(const struct agent *a, const struct flow_entry *e)
{
	return a->flows.meters[e - a->flows.entries];
}

// False may also mean that it cannot tell.
static inline bool metering_has_no_datagrams(const struct agent *a, struct addr_ref vip, struct addr_ref dip)
{
	return a->meters != NULL && a->meters->n_datagram_flows[meters_bin_of_pair(vip, dip)] == 0;
}

// These two begin the meter if there is none.
uint16_t metering_meter_of_endpoint(struct agent *a, const struct flow_tuple *t);
uint16_t metering_meter_of_whole(struct agent *a, struct addr_ref vip, struct addr_ref dip);
__attribute__((cold)) void metering_keep_whole(struct agent *a, const struct agent_whole *w);

_Static_assert(offsetof(struct agent_whole, dip) == offsetof(struct agent_whole, vip) + 4, "both are one word");

static inline size_t metering_place_of(const struct agent_whole *w)
{
	return 2 * (size_t)w->port + addr_ref_is_handle(w->dip);
}

// One packet of a whole VIP whose VM is here.
static HOT_PATH void metering_count_whole(struct agent *a, const struct agent_whole *w, enum flow_direction direction,
                                          uint32_t n_bytes)
{
	if (__builtin_expect(a->volumes.whole_of_port[metering_place_of(w)] != load64(&w->vip), 0))
		metering_keep_whole(a, w);
	metering_count(a, a->volumes.meter_of_port[metering_place_of(w)], direction, 1, n_bytes);
}

// Later fragments have no ports. They count with the latest first fragment between their VIP and DIP.
void metering_on_first_fragment(struct agent *a, const struct flow_entry *e);
uint16_t metering_meter_of_fragment(struct agent *a, struct addr_ref vip, struct addr_ref dip);

void metering_on_adopted(struct agent *a, const struct flow_entry *e);
void metering_on_removed(struct agent *a, const struct flow_entry *e);

// The flow's state may have changed.
void metering_on_state(struct agent *a, const struct flow_entry *e);

// A connection begins on a flow that has no handshake under way.
void metering_on_asked(struct agent *a, const struct flow_entry *e, struct first_packet attempt);

// A connection without a flow has begun and completed its handshake.
void metering_on_served(struct agent *a, uint16_t meter, const struct flow_tuple *t, uint32_t took_us);

// A connection has got no flow. METER_NONE is fine.
void metering_on_rejected(struct agent *a, uint16_t meter, struct addr_ref client, struct first_packet attempt,
                          enum traffic_outcome outcome);

// The client has sent another SYN.
void metering_on_syn(struct agent *a, const struct flow_entry *e, uint32_t isn);

// The client has sent a FIN or a RST. The handshake's word is free by then, and keeps where the client's bytes end.
void metering_on_client_end(struct agent *a, const struct flow_entry *e, const struct packet *p);
void metering_note_client_end(struct agent *a, const struct flow_entry *e, uint32_t seq);

// Does this segment of the client end there, too? Its last acknowledgement and a repeated FIN do.
bool metering_is_client_end(const struct agent *a, const struct flow_entry *e, const struct packet *p);

// The VM has responded in a way that the flow's state does not show.
void metering_on_response(struct agent *a, const struct flow_entry *e, enum traffic_outcome outcome);

// The VM has answered with "port unreachable". For UDP, that is a failure at any age of the flow.
void metering_on_refused(struct agent *a, const struct flow_entry *e);

// A packet to an endpoint was dropped instead of opening a flow.
void metering_on_dropped(struct agent *a, const struct flow_tuple *t, const struct packet *p,
                         enum traffic_outcome outcome);

// Goes through as many flows and meters as are due after this time. There is a configuration.
void metering_tend(struct agent *a, uint64_t elapsed_us);

// The egress limit has dropped a packet of this VM port.
void metering_on_egress_dropped(struct agent *a, uint16_t port);

// Answers the query, if this shard has its DIP.
void metering_sample(const struct agent *a, struct dip_sample *sample);
