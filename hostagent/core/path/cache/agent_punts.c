#include "hostagent/core/path/cache/agent_punts.h"

#include "common/base/memory.h"
#include "common/packet/signed/path_probe.h"
#include "hostagent/core/path/cache/record_sync.h"
#include "hostagent/core/path/cache/special_flows.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/metering_begin.h"
#include "hostagent/core/path/packet/frame.h"

enum { NOTES_MAX = 2 * AGENT_BURST }; // a burst from the uplink, and one from the machine

struct punt_note {
	struct punt punt;
	enum flow_direction direction;
	uint32_t n_packets;
};

struct agent_punts {
	struct punt_counts total;
	// The meter of the last reply with ports. The machine sends a datagram's fragments in a row.
	uint16_t meter_of_reply;
	uint32_t n_notes;
	struct punt_note notes[NOTES_MAX];
	struct punt_counts of_meters[];
};

bool agent_punts_create(struct agent *a)
{
	const size_t n_meters = a->cache != nullptr ? a->meters->capacity + 1 : 0;
	a->punts = memory_array(1, sizeof *a->punts + n_meters * sizeof *a->punts->of_meters);
	if (a->punts == nullptr)
		return false;
	if (a->cache != nullptr)
		a->meters->punts = a->punts->of_meters;
	return true;
}

// ---- A packet's flow and meter ----

static const uint8_t *remote_of(const struct capture_ends *packet, enum flow_direction direction)
{
	return direction == FLOW_INBOUND ? packet->src : packet->dst;
}

static const struct flow_entry *find_flow(const struct agent *a, const struct capture_ends *packet,
                                          enum flow_direction direction)
{
	struct cache_key key = { .ports = packet->src_port | (uint32_t)packet->dst_port << 16,
		                     .protocol = packet->protocol,
		                     .action = direction == FLOW_REPLY ? CACHE_REPLY : CACHE_UNWRAP };
	memcpy(key.src, packet->src, sizeof key.src);
	memcpy(key.dst, packet->dst, sizeof key.dst);
	return reach_find_flow(a, &key);
}

// Returns the whole VIP that a packet comes to or would leave with, or NULL.
static const struct agent_whole *find_whole(const struct agent *a, const struct capture_ends *packet,
                                            enum flow_direction direction)
{
	if (direction == FLOW_INBOUND)
		return reach_find_whole(a, packet->dst);
	const struct addr_ref src = reach_ref_of(a, packet->src);
	const struct addr_ref dst = reach_ref_of(a, packet->dst);
	if (!whole_any(a) || agent_is_inside(a, dst, addr_ref_is_ip6(src) ? packet->dst : nullptr))
		return nullptr;
	return whole_map_lookup(&a->config->wholes, src);
}

// Returns the meter of a packet without a translated flow. `dip` is that of an inbound packet.
static uint16_t find_meter_without_flow(struct agent *a, const struct capture_ends *packet,
                                        enum flow_direction direction, struct addr_ref dip)
{
	const struct agent_whole *w = find_whole(a, packet, direction);
	if (w != nullptr && w->port != AGENT_NO_PORT &&
	    (direction == FLOW_REPLY || !whole_has_endpoint(w, packet->protocol, be16_to(packet->dst_port))))
		return metering_meter_of_whole(a, w->vip, w->dip);
	if (direction == FLOW_REPLY)
		return packet->is_fragment ? a->punts->meter_of_reply : METER_NONE;
	const struct addr_ref vip = reach_ref_of(a, packet->dst);
	if (packet->is_fragment)
		return metering_meter_of_fragment(a, vip, dip);
	return meters_lookup(a->meters, metering_endpoint_key(a, vip, packet->dst_port, packet->protocol, dip));
}

// ---- Reasons ----

static bool has_machine(const struct agent *a)
{
	return a->config != nullptr && a->config->machine_port != AGENT_NO_PORT;
}

static bool is_local_dip(const struct agent *a, const uint8_t *addr)
{
	return agent_config_lookup_dip(a->config, reach_ref_of(a, addr)) != AGENT_NO_PORT;
}

// The muxes may probe an agent before it has a configuration.
static bool is_path_probe(const struct agent *a, const struct capture_ends *packet)
{
	if (packet->protocol != IP_PROTO_UDP || packet->dst_port != be16_from(PATH_PORT))
		return false;
	return !has_machine(a) || is_local_dip(a, packet->dst);
}

// Returns true for a mux's path probe, and for the machine's answer to a health check.
static bool is_control(const struct agent *a, const struct capture_ends *packet, enum flow_direction direction)
{
	if (direction == FLOW_INBOUND)
		return is_path_probe(a, packet);
	return memcmp(packet->dst, ip_addr_from_v4(a->settings.probe_address).bytes, IP6_ADDR_BYTES) == 0 ||
	       memcmp(packet->dst, a->settings.probe_address6, IP6_ADDR_BYTES) == 0;
}

static enum punt_reason refine_reason(const struct agent *a, const struct punt_note *note,
                                      const struct capture_ends *packet, const struct flow_entry *flow)
{
	const struct punt *p = &note->punt;
	if (is_local_dip(a, remote_of(packet, note->direction)))
		return PUNT_CLIENT;
	if (flow != nullptr && flow_entry_is_balanced(flow)) {
		const struct cache_key of_client = agent_flow_cache_key(a, flow, CACHE_UNWRAP);
		const struct cache_key of_port = agent_flow_port_key(a, flow);
		// A reply does not name its port. The filters see only that its flow has no permit.
		if (note->direction == FLOW_REPLY && p->reason == PUNT_NO_ENTRY)
			return flow_cache_refine_by_port(a->cache, PUNT_FLOW_STATE, &of_client, of_port);
		return flow_cache_refine_by_port(a->cache, p->reason, &of_client, of_port);
	}
	if (flow == nullptr && capture_tunnel(&p->headers) != nullptr && reach_find_whole(a, packet->dst) == nullptr)
		return flow_cache_refine_by_port(a->cache, p->reason, &p->key,
		                                 cache_serve_key(&p->key, p->headers.ends[0].dst));
	return flow_cache_refine_by_flow(a->cache, p->reason, &p->key);
}

// Returns the reason for a noted punt. Sets *meter only for a VIP's traffic at a port that the filters reach, and
// *ret_flow if the packet has a flow there.
static enum punt_reason classify_note(struct agent *a, const struct punt_note *note, uint16_t *meter,
                                      const struct flow_entry **ret_flow)
{
	const struct punt *p = &note->punt;
	const struct capture_ends *packet = capture_inner(&p->headers);
	if (packet == nullptr || p->reason == PUNT_NEIGHBOR)
		return p->reason;
	if (is_control(a, packet, note->direction))
		return PUNT_CONTROL;
	if (a->config == nullptr)
		return PUNT_RESTART;
	const struct flow_entry *flow = packet->is_fragment ? nullptr : find_flow(a, packet, note->direction);
	const bool is_by_flow =
		flow != nullptr && capture_tunnel(&p->headers) == nullptr; // the outside address names no DIP
	const struct addr_ref dip = is_by_flow ? flow->dip : reach_find_dip_behind(a, p->headers.ends[0].dst);
	const uint16_t port = agent_config_lookup_dip(a->config, dip);
	if (note->direction == FLOW_INBOUND && (port == AGENT_NO_PORT || !reach_has_port(a, port)))
		return PUNT_VM;
	const bool is_translated = flow != nullptr && !addr_ref_equal(flow->vip, flow->dip);
	*meter = is_translated ? metering_meter_of(a, flow) : find_meter_without_flow(a, packet, note->direction, dip);
	if (note->direction == FLOW_REPLY)
		a->punts->meter_of_reply = *meter;
	else if (!reach_has_dip(a, dip))
		return PUNT_VM;
	*ret_flow = flow;
	return refine_reason(a, note, packet, flow);
}

// ---- Counting ----

void agent_punts_flush(struct agent *a)
{
	struct agent_punts *punts = a->punts;
	for (const struct punt_note *note = punts->notes; note < punts->notes + punts->n_notes; note++) {
		uint16_t meter = METER_NONE;
		const struct flow_entry *flow = nullptr;
		const enum punt_reason reason = classify_note(a, note, &meter, &flow);
		if (flow != nullptr)
			special_flows_on_punt(a, flow);
		counter_add(&punts->total.packets[reason], note->n_packets);
		punts->of_meters[meter].packets[reason] += note->n_packets;
	}
	punts->n_notes = 0;
}

void agent_punts_on_frame(struct agent *a, uint8_t *frame, uint32_t n_bytes, enum cache_action action,
                          uint32_t n_packets)
{
	if (a->punts->n_notes == NOTES_MAX)
		agent_punts_flush(a);
	struct punt_note *note = &a->punts->notes[a->punts->n_notes++];
	note->punt = news_on_frame(a, frame, n_bytes, action);
	note->direction = action == CACHE_REPLY ? FLOW_REPLY : FLOW_INBOUND;
	note->n_packets = n_packets;
}

struct punt_counts agent_punts_total(const struct agent *a, uint64_t n_received)
{
	struct punt_counts c = {};
	for (uint32_t reason = 0; reason < PUNT_END; reason++)
		c.packets[reason] = counter_read(&a->punts->total.packets[reason]);
	if (a->cache == nullptr)
		c.packets[PUNT_CACHE_OFF] = n_received;
	return c;
}

static bool is_empty(const struct punt_counts *counts)
{
	return counts->packets[PUNT_NONE] == 0 && punt_counts_punted(counts) == 0;
}

struct punt_counts agent_punts_of_meter(const struct agent *a, uint16_t meter)
{
	const uint64_t n_packets = a->volumes.of[meter][FLOW_INBOUND].packets + a->volumes.of[meter][FLOW_REPLY].packets;
	const struct meter_key *key = &a->meters->items[meter].key;
	const bool is_of_vm = !agent_config_is_machine(a->config, key->dip);
	if (a->cache == nullptr && !is_of_vm)
		return (struct punt_counts){ .packets[PUNT_CACHE_OFF] = n_packets };
	// The worker notes nothing for the meters of a port that the filters have never reached.
	if (a->cache == nullptr || (is_of_vm && is_empty(&a->punts->of_meters[meter])))
		return (struct punt_counts){ .packets[PUNT_VM] = n_packets };
	return a->punts->of_meters[meter];
}
