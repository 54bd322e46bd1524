#include "hostagent/dpdk/loop_usage.h"

#include "common/packet/segments.h"
#include "hostagent/core/path/packet/addresses.h"
#include "hostagent/dpdk/loop_parts.h"

static_assert(USAGE_PORTS == AGENT_PORTS_MAX, "each port has its counters");

enum { NOT_COUNTED = USAGE_ZONES };

static HOT_PATH bool is_ip6_frame(const struct rte_mbuf *m)
{
	return frame_ether_type(rte_pktmbuf_mtod(m, const uint8_t *)) == be16_from(ETHER_IP6);
}

// Returns the address of the other end of an IP frame, or NULL for any other frame.
static HOT_PATH const uint8_t *find_remote(const struct rte_mbuf *m, enum usage_direction direction)
{
	const uint8_t *frame = rte_pktmbuf_mtod(m, const uint8_t *);
	if (m->data_len >= ETH_BYTES + IP4_BYTES && frame_ether_type(frame) == be16_from(ETHER_IP4))
		return frame + ETH_BYTES + (direction == USAGE_IN ? 12 : 16);
	if (m->data_len >= ETH_BYTES + IP6_BYTES && is_ip6_frame(m))
		return frame + ETH_BYTES + (direction == USAGE_IN ? 8 : 24);
	return nullptr;
}

// The agent's own probes, DHCP and Neighbor Discovery are no traffic of the VM.
static HOT_PATH uint32_t classify_remote(const struct loop *l, const uint8_t *remote, bool is_ip6)
{
	if (remote == nullptr || l->usage == nullptr || agent_is_prober(&l->agent, remote, is_ip6))
		return NOT_COUNTED;
	if (is_ip6 && ip6_is_link_local(remote))
		return NOT_COUNTED;
	if (is_ip6)
		return site_table_zone_of(&l->usage->site, (uint64_t[]){ load64(remote), load64(remote + 8) }, true);
	if (load32(remote) == be32_from(AGENT_DHCP_SERVER))
		return NOT_COUNTED;
	return site_table_zone_of(&l->usage->site, (uint64_t[]){ 0, (uint64_t)load32(remote) << 32 | 0xffff0000u }, false);
}

APART static struct usage_volume measure_large(const struct rte_mbuf *m)
{
	struct segments s;
	if (!segments_begin(&s, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len, m->pkt_len, m->tso_segsz))
		return (struct usage_volume){ 1, m->pkt_len - ETH_BYTES };
	return (struct usage_volume){ s.n_left, m->pkt_len - ETH_BYTES + (s.n_left - 1u) * (s.headers_bytes - ETH_BYTES) };
}

// Measures an IP frame. A short one may be padded, so its header has the length.
static HOT_PATH struct usage_volume measure(const struct rte_mbuf *m)
{
	const uint8_t *ip = rte_pktmbuf_mtod_offset(m, const uint8_t *, ETH_BYTES);
	if (__builtin_expect(frame_is_large(m), 0))
		return measure_large(m);
	const uint32_t n_bytes = is_ip6_frame(m) ? IP6_BYTES + be16_to(load16(ip + 4)) : be16_to(load16(ip + 2));
	return (struct usage_volume){ 1, RTE_MIN(n_bytes, m->pkt_len - ETH_BYTES) };
}

static HOT_PATH void add_volume(struct usage_volume *counters, uint64_t n_packets, uint64_t n_bytes)
{
	counter_add(&counters->packets, n_packets);
	counter_add(&counters->bytes, n_bytes);
}

// ---- From a VM ----

void loop_usage_note(const struct loop *l, const struct rte_mbuf *m, uint16_t port, struct usage_note *ret_note)
{
	const uint8_t *remote = find_remote(m, USAGE_OUT);
	const uint32_t zone = classify_remote(l, remote, remote != nullptr && is_ip6_frame(m));
	if (zone == NOT_COUNTED || l->agent.config == nullptr) {
		*ret_note = (struct usage_note){ .port = port };
		return;
	}
	const struct agent_config *c = l->agent.config;
	const struct usage_volume volume = measure(m);
	*ret_note = (struct usage_note){
		.n_packets = (uint32_t)volume.packets,
		.n_bytes = (uint32_t)volume.bytes,
		.frame_bytes = m->pkt_len,
		.port = port,
		.zone = (uint8_t)zone,
		.has_route =
			c->had_routes && agent_config_lookup_route(c, c->network_of_port[port], remote, is_ip6_frame(m)) != nullptr,
	};
}

// A frame that is held or cut comes again, and counts then. But one that has reached another VM of this host before it
// is held or cut comes again as if from the uplink.
static HOT_PATH bool has_passed(const struct agent_packet *p, uint16_t port)
{
	switch (p->verdict) {
	case AGENT_TO_UPLINK: return true;
	case AGENT_TO_VM: return p->port != port;
	case AGENT_HAND_OVER: return p->reason == DROP_NONE;
	case AGENT_CUT: return p->port == AGENT_NO_PORT;
	case AGENT_HOLD_FRAGMENT: return p->hold_slot < FRAGMENT_SLOTS;
	case AGENT_DROP:
	case AGENT_TO_TAP:
	case AGENT_HOLD:
	case AGENT_HOLD_STREAM:
	case AGENT_RELAY: break;
	}
	return false;
}

// Returns the part of a frame that has found room in the queue of its egress limit, without any outer header.
COLD_PATH static struct usage_volume measure_delayed(const struct loop *l, const struct agent_packet *p,
                                                     const struct usage_note *note)
{
	const uint64_t outer_bytes = p->len > note->frame_bytes ? p->len - note->frame_bytes : 0;
	return (struct usage_volume){ l->delayed.packets, l->delayed.bytes - l->delayed.packets * outer_bytes };
}

// The router of a private network pays for the Internet traffic that it forwards, so its members do not.
void loop_usage_settle(struct loop *l, struct agent_packet *p, struct rte_mbuf *m, struct mono_time since,
                       const struct usage_note *note)
{
	const bool counts = note->n_packets != 0 && has_passed(p, note->port);
	const bool is_delayed = p->hold_slot != 0 && p->verdict != AGENT_HOLD_FRAGMENT && p->verdict != AGENT_CUT;
	if (is_delayed)
		l->delayed = (struct usage_volume){};
	loop_settle(l, p, m, since, note->port);
	if (!counts)
		return;
	const bool is_routed = note->has_route && (p->verdict != AGENT_TO_UPLINK || p->len > note->frame_bytes);
	struct usage_volume volume = { note->n_packets, note->n_bytes };
	if (is_delayed)
		volume = measure_delayed(l, p, note);
	add_volume(&l->usage->ports[note->port].of[is_routed ? USAGE_SITE : note->zone][USAGE_OUT], volume.packets,
	           volume.bytes);
}

// ---- To a VM ----

void loop_usage_classify(const struct loop *l, struct rte_mbuf *const *frames, uint16_t n)
{
	for (uint16_t i = 0; i < n; i++) {
		struct rte_mbuf *m = frames[i];
		const uint32_t zone = classify_remote(l, find_remote(m, USAGE_IN), is_ip6_frame(m));
		m->hash.usr = zone == USAGE_INTERNET && (m->ol_flags & FRAME_IS_ROUTED) != 0 ? USAGE_SITE : zone;
		m->ol_flags &= ~FRAME_IS_ROUTED;
	}
}

struct usage_sums loop_usage_sum(struct rte_mbuf *const *frames, uint16_t n)
{
	struct usage_sums sums = {};
	for (uint16_t i = 0; i < n; i++) {
		const struct usage_volume volume = measure(frames[i]);
		sums.of[frames[i]->hash.usr].packets += volume.packets;
		sums.of[frames[i]->hash.usr].bytes += volume.bytes;
	}
	return sums;
}

uint32_t loop_usage_count_delivered(struct loop *l, uint16_t port, const struct usage_sums *offered,
                                    const struct usage_sums *refused)
{
	uint64_t n_all = 0;
	for (uint32_t zone = 0; zone <= NOT_COUNTED; zone++) {
		const uint64_t n_packets = offered->of[zone].packets - refused->of[zone].packets;
		n_all += n_packets;
		if (zone != NOT_COUNTED && n_packets != 0)
			add_volume(&l->usage->ports[port].of[zone][USAGE_IN], n_packets,
			           offered->of[zone].bytes - refused->of[zone].bytes);
	}
	return (uint32_t)n_all;
}
