// How a new flow finds its meter and begins its handshake (metering.h). It is inline for the burst path of SYNs.
#pragma once

#include "hostagent/core/path/packet/addresses.h"

#define TICK_US 32u
#define TICK_BITS 19u // they wrap after 16 s
#define TICK_MASK ((1u << TICK_BITS) - 1)

#define OPEN_STATES                                                                                             \
	(1u << FLOW_ESTABLISHED | 1u << FLOW_FIN_IN | 1u << FLOW_FIN_OUT | 1u << FLOW_DISPUTED | 1u << FLOW_ASKED | \
	 1u << FLOW_UDP | 1u << FLOW_UDP_IN | 1u << FLOW_UDP_DOUBTED | 1u << FLOW_ICMP | FLOW_QUERY_STATES)

enum phase { PHASE_DONE, PHASE_NO_METER_YET, PHASE_ASKED, PHASE_ANSWERED };

// A flow's word in flow_table.handshakes.
struct __attribute__((may_alias)) handshake {
	uint32_t phase : 2; // enum phase
	uint32_t is_open : 1; // it counts among the meter's open ones
	uint32_t credibility : 2; // enum credibility, should it time out
	uint32_t isn : 8; // the lowest bits of the client's. After the handshake: what the flow counts for (limits.c)
	uint32_t begun : TICK_BITS; // after the handshake: metering_on_client_end
};

static inline struct handshake *handshake_at(const struct agent *a, size_t place)
{
	return (struct handshake *)&a->flows.handshakes[place];
}

static inline uint32_t handshake_ticks(struct mono_time time)
{
	return (uint32_t)(time.us / TICK_US);
}

// Returns true if a first packet looks like a real client's, as all do but TCP with few options. Operating systems
// offer at least MSS, window scaling and SACK. Scanners and floods mostly send no option, or only the MSS.
static inline bool metering_fits_a_client(uint8_t protocol, uint32_t header_bytes)
{
	return protocol != IP_PROTO_TCP || header_bytes >= sizeof(struct tcp_header) + 12;
}

static inline uint32_t metering_isn_of(const struct packet *p, uint8_t protocol)
{
	return protocol == IP_PROTO_TCP ? be32_to(packet_tcp(p)->seq) : 0;
}

// Returns the initial sequence number of a client's first packet, and whether it looks like a real client's.
static HOT_PATH struct first_packet metering_attempt_of(const struct packet *p, uint8_t protocol)
{
	const uint32_t header_bytes = protocol == IP_PROTO_TCP ? (packet_tcp(p)->data_offset >> 4) * 4u : 0;
	return (struct first_packet){ metering_isn_of(p, protocol), metering_fits_a_client(protocol, header_bytes) };
}

static HOT_PATH struct meter_key metering_endpoint_key(const struct agent *a, struct addr_ref vip, be16 port,
                                                       uint8_t ip_protocol, struct addr_ref dip)
{
	const uint8_t protocol =
		__builtin_expect(ip_protocol == IP_PROTO_TCP, 1) ? IP_PROTO_TCP : ip_protocol_of_endpoint(ip_protocol);
	if (a->config->ranges.n > 0)
		port = agent_config_first_port(a->config, vip, port, protocol);
	return (struct meter_key){ vip, dip, port, protocol, TRAFFIC_OF_ENDPOINT };
}

// Returns true if the flow counts as an open connection in its meter.
static HOT_PATH bool metering_is_open(const struct flow_entry *e)
{
	return (OPEN_STATES >> flow_entry_state(e) & 1) != 0;
}

static HOT_PATH struct meter_key metering_key_of_flow(const struct agent *a, const struct flow_entry *e)
{
	if (flow_entry_is_begun_by_vm(e))
		return (struct meter_key){ .vip = e->vip, .dip = e->dip, .kind = TRAFFIC_OF_SNAT };
	if (whole_has_flow(a, e))
		return (struct meter_key){ .vip = e->vip, .dip = e->dip, .kind = TRAFFIC_OF_WHOLE };
	return metering_endpoint_key(a, e->vip, e->vip_port, flow_entry_protocol(e), e->dip);
}

// Adds the flow at `place` to its meter, which it creates if needed. Returns the meter, or NULL if there is no room.
static HOT_PATH struct meter *metering_join(struct agent *a, const struct flow_entry *e, uint32_t place)
{
	const uint16_t number = meters_get(a->meters, a->config, metering_key_of_flow(a, e));
	if (number == METER_NONE) {
		counter_add(&a->counters.flows_unmetered, 1);
		return nullptr;
	}
	struct meter *meter = &a->meters->items[number];
	meter->n_flows++;
	meter->counts.open += metering_is_open(e);
	a->flows.meters[place] = number;
	return meter;
}

static HOT_PATH void metering_begin_handshake(struct agent *a, struct meter *meter, uint32_t place, bool is_open,
                                              struct first_packet attempt)
{
	meter->counts.begun++;
	meter->n_pending++;
	a->meters->n_waiting_flows++;
	*handshake_at(a, place) = (struct handshake){ .phase = PHASE_ASKED,
		                                          .is_open = is_open,
		                                          .credibility = attempt.fits_a_client ? CREDIBLE_HARDLY : CREDIBLE_NOT,
		                                          .isn = (uint8_t)attempt.isn,
		                                          .begun = handshake_ticks(a->now) & TICK_MASK };
}

// Adds a new flow to its meter, and begins to follow its handshake. `e` may be a copy of the entry at `place`. `first`
// is the packet that begins the connection, or NULL if it began earlier.
static HOT_PATH void metering_on_opened(struct agent *a, const struct flow_entry *e, uint32_t place,
                                        const struct packet *first)
{
	struct meter *meter =
		a->meters != nullptr && !addr_ref_equal(e->vip, e->dip) ? metering_join(a, e, place) : nullptr;
	if (meter == nullptr)
		return;
	if (first == nullptr || meter->key.kind == TRAFFIC_OF_WHOLE || (e->state != FLOW_SYN && e->state != FLOW_UDP_IN)) {
		meter->counts.begun += flow_entry_is_begun_by_vm(e);
		*handshake_at(a, place) = (struct handshake){ .is_open = metering_is_open(e) };
		return;
	}
	metering_begin_handshake(a, meter, place, e->state == FLOW_UDP_IN,
	                         metering_attempt_of(first, flow_entry_protocol(e)));
}
