// The burst path from the uplink to a VM (burst.h).
#pragma once

#include "common/base/wide_compare.h"
#include "hostagent/core/chain/chain.h"
#include "hostagent/core/path/burst/burst.h"

// The first 32 bytes of a frame with IPv4 in IPv4, or IPv6 in IPv6, as far as they are known.
struct usual_start {
	uint64_t words __attribute__((vector_size(32)));
};

// Builds the pattern that inbound_burst_is_usual compares frames of this family with.
FOR_EACH_FAMILY void inbound_burst_usual(const struct agent *a, struct usual_start *ret_usual, bool is_ip6)
{
	const struct usual_start of[] = {
		{ { 0, (uint64_t)be16_from(ETHER_IP4) << 32 | 0x45ull << 48, (uint64_t)IP_PROTO_IPIP << 56 } },
		{ { 0, (uint64_t)be16_from(ETHER_IP6) << 32 | 0x60ull << 48, (uint64_t)IP_PROTO_IP6 << 32 } },
	};
	ret_usual->words = of[is_ip6].words | (struct usual_start){ { mac48(&a->settings.uplink_mac) } }.words;
}

// Returns true if the frame begins like the pattern `usual`, and is neither too short nor a large frame.
FOR_EACH_FAMILY bool inbound_burst_is_usual(const struct agent_packet *p, const struct usual_start *usual, bool is_ip6)
{
	static const struct usual_start masks[] = {
		// destination MAC; Ethernet type, version and header length; more fragments, offset and protocol
		{ { 0xffffffffffffull, 0xffffffull << 32, 0xff00ff3f00000000ull } },
		// destination MAC; Ethernet type and version; next header
		{ { 0xffffffffffffull, 0xf0ffffull << 32, 0xffull << 32 } },
	};
	return burst_beyond_min(p, ETH_BYTES + burst_header_bytes(is_ip6), is_ip6) <= BURST_BEYOND_MAX &&
	       wide_match(p->frame, usual, &masks[is_ip6]);
}

// Returns true if the outer header is a plain one, comes from a source that may encapsulate, and encloses a packet of
// `total` bytes.
FOR_EACH_FAMILY bool inbound_burst_is_tunnel(const struct agent *a, const uint8_t *outer, uint32_t total,
                                             bool is_outer6, bool is_ip6)
{
	const bool is_matched = is_outer6 == is_ip6; // by inbound_burst_is_usual
	if (is_outer6)
		return (is_matched || outer[0] >> 4 == 6) && be16_to(load16(outer + 4)) == total &&
		       (__builtin_expect(agent_config_is_usual_source(a->config, outer + 8, true), 1) ||
		        agent_config_is_encap_source6(a->config, outer + 8, agent_lookup_handle(a, outer + 8), outer[7]));
	const bool is_plain = is_matched || (load64(outer) & BURST_IP4_START_BITS) == 0x45;
	return is_plain && be16_to(load16(outer + 2)) == total + ENCAP_BYTES &&
	       (__builtin_expect(agent_config_is_usual_source(a->config, outer + 12, false), 1) ||
	        agent_config_is_encap_source(a->config, load32(outer + 12), outer[8]));
}

// Returns true if the outer header has ECN bits that the inner packet lacks.
FOR_EACH_FAMILY bool inbound_burst_brings_ecn(const uint8_t *outer, const uint8_t *ip, bool is_outer6, bool is_ip6)
{
	if (is_outer6 && is_ip6)
		return (outer[1] & ~ip[1] & ECN_MASK << 4) != 0;
	return (outer[1] >> (is_outer6 ? 4 : 0) & ~(ip[1] >> (is_ip6 ? 4 : 0)) & ECN_MASK) != 0;
}

// Checks an encapsulated frame (stage 1), and stores the inner packet's offset, DIP, port and mark in p->in, so that
// the later stages need no outer header. Returns false if the frame is not for the burst path.
// The frame must be addressed to the uplink's MAC, and its type and protocol must name these two families. They differ
// where the DIP has a via.
FOR_EACH_FAMILY bool inbound_burst_read(const struct agent *a, struct agent_packet *p, bool is_outer6, bool is_ip6)
{
	const uint32_t l3_off = ETH_BYTES + (is_outer6 ? ENCAP6_BYTES : ENCAP_BYTES);
	const uint8_t *outer = p->frame + ETH_BYTES;
	const uint8_t *ip = p->frame + l3_off;
	const uint32_t beyond_min = burst_beyond_min(p, l3_off, is_ip6);
	if (__builtin_expect(beyond_min > BURST_BEYOND_MAX, 0)) // or too short
		return false;
	const uint32_t total = burst_total(ip, is_ip6);
	if (__builtin_expect(!burst_is_usual(ip, beyond_min, is_ip6) ||
	                         inbound_burst_brings_ecn(outer, ip, is_outer6, is_ip6) ||
	                         !inbound_burst_is_tunnel(a, outer, total, is_outer6, is_ip6),
	                     0))
		return false;
	const struct addr_ref way = is_outer6 ? agent_lookup_handle(a, outer + 24) : addr_ref_of_ip4(load32(outer + 16));
	const struct addr_ref dip = is_outer6 == is_ip6 ? way : agent_config_dip_of_via(a->config, way);
	const struct addr_slot *slot = addr_map_lookup(&a->config->local_dips, dip);
	if (__builtin_expect(
			slot == nullptr || (!is_outer6 && addr_ref_is_handle(way)) || !burst_port_takes(a, slot->value, total), 0))
		return false;
	if (__builtin_expect(
			is_outer6 ? ip6_addr_equal(outer + 24, a->settings.address6) : way.value == a->settings.address, 0) &&
	    slot->value != a->config->machine_port)
		return false;
	p->in.port = slot->value;
	p->in.dip = dip;
	p->in.ip.l3_off = (uint16_t)l3_off;
	p->in.mark = load16(outer + (is_outer6 ? 2 : 4));
	return true;
}

// Counts a packet that came direct for a packed flow, and ends the VM's wait for it. It writes to the entry only if the
// VM was waiting.
static HOT_PATH void inbound_burst_hear(struct agent *a, struct flow_entry *e, uint32_t total)
{
	struct fastpath_vip *vip = fastpath_vip_of(a->fastpath, e->vip);
	if (e->waits_ms != 0)
		e->waits_ms = 0;
	counter_add(&vip->packets, 1);
	counter_add(&vip->bytes, total);
}

// Counts a rewritten packet, and gives it the verdict AGENT_TO_VM.
FOR_EACH_FAMILY void inbound_burst_finish(struct agent *a, struct agent_packet *p, uint8_t *ip, struct burst_sums *sums,
                                          bool is_ip6)
{
	const uint32_t total = burst_total(ip, is_ip6);
	metering_count_at(a, p->in.candidate, FLOW_INBOUND, total);
	burst_give(a, p, ip, total, p->in.port, is_ip6);
	sums->packets++;
	sums->bytes += total;
}

// Records that the packet came direct and returns true, if it did and its steady flow expects that. This serves IPv6
// flows, which are never packed.
static HOT_PATH bool inbound_burst_hear_unpacked(struct agent *a, const struct agent_packet *p,
                                                 const struct flow_entry *e, uint32_t total)
{
	if (!flow_entry_has_fastpath(e) || !flow_state_is_steady(flow_entry_state(e), FLOW_INBOUND, 0) ||
	    p->in.mark != be16_from(FASTPATH_MARK) || e->remote_port == FASTPATH_PORT ||
	    fastpath_flow_of(a, e)->state != FASTPATH_DIRECT)
		return false;
	fastpath_hear(a, fastpath_flow_of(a, e), &(struct packet){ .n_packets = 1, .ip.l3_bytes = (uint16_t)total });
	return true;
}

// Translates a packet of a steady flow and delivers it to its VM (stage 3). Returns false if the packet leaves the
// burst path, unchanged.
FOR_EACH_FAMILY bool inbound_burst_deliver(struct agent *a, struct agent_packet *p, struct burst_sums *sums,
                                           bool is_ip6)
{
	uint8_t *ip = p->frame + p->in.ip.l3_off;
	struct flow_entry *e = &a->flows.entries[p->in.candidate];
	if (__builtin_expect(burst_is_other_flow(a, p, ip, e, FLOW_INBOUND, is_ip6) || !addr_ref_equal(e->dip, p->in.dip) ||
	                         !burst_is_data(ip, is_ip6),
	                     0))
		return false;
	struct flow_deltas deltas;
	if (!is_ip6 && flow_entry_is_packed(e)) {
		if (__builtin_expect(p->in.mark != be16_from(FASTPATH_MARK), 0))
			return false;
		inbound_burst_hear(a, e, burst_total(ip, false));
		flow_entry_see(&a->flows, e);
		deltas = flow_entry_make_deltas4(e);
	} else {
		if (__builtin_expect(chain_is_detour(p->in.mark), 0))
			return false;
		if (__builtin_expect(!flow_entry_is_steady(e, FLOW_INBOUND, 0), 0) &&
		    !(is_ip6 && inbound_burst_hear_unpacked(a, p, e, burst_total(ip, true))))
			return false;
		agent_flow_see(a, e);
		deltas = flow_entry_deltas(e);
	}
	burst_rewrite_addr(a, ip, e->dip, deltas, FLOW_INBOUND, is_ip6);
	store16(ip + burst_header_bytes(is_ip6) + L4_DST_PORT, e->dip_port);
	inbound_burst_finish(a, p, ip, sums, is_ip6);
	return true;
}
