// The counters of one pass through the stages. A large frame counts as the packets that it stands for.
#pragma once

#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/packet/decision.h"

// Adds the packet to the counter of each note in the decision. For NOTE_MTU_TOLD it also charges the port's limit of
// ICMP errors.
void count_notes(struct agent *a, const struct packet *p, const struct decision *d);

// Returns the meter of a VIP's packet that has no translated flow, or METER_NONE.
uint16_t count_find_meter(struct agent *a, const struct packet *p, const struct decision *d);

static HOT_PATH void count_with_bytes(uint64_t *packets, uint64_t *bytes, const struct packet *p)
{
	counter_add(packets, p->n_packets);
	counter_add(bytes, packet_all_bytes(p));
}

// Counts one pass of a packet: its traffic class, its meter, its drop reason and its notes.
static HOT_PATH void count_packet(struct agent *a, const struct packet *p, const struct decision *d)
{
	struct agent_counters *c = &a->counters;
	const uint32_t n = p->n_packets;
	switch ((enum traffic_class)d->traffic) {
	case COUNT_NOTHING: break;
	case COUNT_PLAIN_IN: counter_add(&c->inbound_plain_packets, n); break;
	case COUNT_PLAIN_OUT: counter_add(&c->outbound_plain_packets, d->action == ACTION_TO_UPLINK ? n : 0); break;
	case COUNT_ROUTED_OUT: counter_add(&c->routed_out_packets, n); break;
	case COUNT_ERROR: counter_add(&c->icmp_errors, n); break;
	case COUNT_CHAIN: counter_add(&c->chain_forwarded, n); break;
	case COUNT_MOVED_AWAY: counter_add(&c->move_forwarded_packets, n); break;
	case COUNT_MOVED_HERE: counter_add(&c->move_received_packets, n); break;
	case COUNT_SNAT_ANSWER: counter_add(&c->snat_answered, n); break;
	case COUNT_INBOUND: count_with_bytes(&c->inbound_packets, &c->inbound_bytes, p); break;
	case COUNT_OUTBOUND: count_with_bytes(&c->outbound_packets, &c->outbound_bytes, p); break;
	case COUNT_FASTPATH: count_with_bytes(&c->fastpath_packets, &c->fastpath_bytes, p); break;
	}
	if (d->traffic >= COUNT_INBOUND) {
		const bool has_flow = d->flow != nullptr && d->by != BY_WHOLE;
		metering_count(a, has_flow ? metering_meter_of(a, d->flow) : count_find_meter(a, p, d), packet_direction(p), n,
		               packet_all_bytes(p));
	}
	if (d->by == BY_WHOLE && d->traffic != COUNT_NOTHING)
		counter_add(p->origin == FROM_VM ? &c->whole_outbound_packets : &c->whole_inbound_packets, n);
	if (d->reason != DROP_NONE)
		counter_add(&c->drops[d->reason], n);
	if (d->notes >= NOTE_KEEPALIVE)
		count_notes(a, p, d);
}
