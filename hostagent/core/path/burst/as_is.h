// The burst path (burst.h) of steady as_is flows, of both families. It takes the packets that the usual one leaves, since their entries are
// escaped (flows/flow_table.h), and rewrites only a port of SNAT. Flows with Fastpath are in known.h. False: the packet leaves the path, as it came.
#pragma once

#include "hostagent/core/path/burst/plain.h"

// Returns the packet's candidate entry if that is its flow, as_is and steady. Otherwise it returns NULL. Over IPv6,
// stage 1 has left the VIP's handle in p->in.ip.
FOR_EACH_FAMILY struct flow_entry *as_is_burst_flow(const struct agent *a, const struct agent_packet *p,
                                                    const uint8_t *ip, enum flow_direction direction, bool is_ip6)
{
	struct flow_entry *e = &a->flows.entries[p->in.candidate];
	const uint8_t *l4 = ip + burst_header_bytes(is_ip6);
	const uint8_t protocol = burst_protocol(ip, is_ip6);
	uint64_t addrs = is_ip6 ? load64(&p->in.ip.src) : load64(ip + 12);
	const uint32_t ports = load32(direction == FLOW_REPLY ? &e->dip_port : &e->remote_port);
	if (direction == FLOW_REPLY) // its addresses are the inbound ones, reversed
		addrs = addrs << 32 | addrs >> 32;
	if (!flow_entry_is_as_is(e) || e->as_is_protocol != protocol || load64(&e->remote) != addrs || load32(l4) != ports)
		return nullptr;
	if (is_ip6 && !ip6_addr_equal(flow_table_addrs(&a->flows, e)->remote, ip + (direction == FLOW_INBOUND ? 8 : 24)))
		return nullptr;
	return flow_entry_is_steady(e, direction, burst_tcp_flags(ip, is_ip6)) ? e : nullptr;
}

// ---- From the uplink: stage 3 ----

// Delivers a packet of an as_is flow to its VM. Returns false if the packet leaves the burst path, unchanged.
FOR_EACH_FAMILY bool as_is_burst_deliver(struct agent *a, struct agent_packet *p, struct burst_sums *sums, bool is_ip6)
{
	uint8_t *ip = p->frame + p->in.ip.l3_off;
	struct flow_entry *e = as_is_burst_flow(a, p, ip, FLOW_INBOUND, is_ip6);
	if (e == nullptr || chain_is_detour(p->in.mark) || !addr_ref_equal(e->dip, p->in.dip))
		return false;
	agent_flow_see(a, e);
	rewrite_as_is(ip + burst_header_bytes(is_ip6), e, FLOW_INBOUND);
	inbound_burst_finish(a, p, ip, sums, is_ip6);
	return true;
}

// ---- From a VM ----

// Returns the candidate for the as_is flow of SNAT that the packet may belong to, and prefetches its entry. The key of
// such a flow includes its sender. Stage 2 calls this when it has found no other candidate.
static inline uint32_t as_is_burst_find_leased(const struct agent *a, const struct agent_packet *p)
{
	const bool is_ip6 = p->wait == WAIT_AS_IS6;
	const uint8_t *ip = p->frame + ETH_BYTES;
	const uint8_t *l4 = ip + burst_header_bytes(is_ip6);
	const struct addr_ref vip = is_ip6 ? p->in.ip.src : addr_ref_of_ip4(load32(ip + 12));
	const struct flow_key key = flow_key_make(flow_sender_tag(vip, agent_config_member_at(a->config, p->port, vip)),
	                                          is_ip6 ? p->in.ip.dst : outbound_burst_peer(p, false), load16(l4),
	                                          load16(l4 + 2), burst_protocol(ip, is_ip6), FLOW_REPLY);
	return flow_table_prefetch_entry(&a->flows, flow_table_hash(&a->flows, &key));
}

// Sends a VM's packet of an as_is flow to a gateway (stage 3). Only the flow's own VM may send, and only while it has a
// part in the VIP. Returns false if the packet leaves the burst path, unchanged.
FOR_EACH_FAMILY bool as_is_burst_send(struct agent *a, const struct outbound_burst *r, struct agent_packet *p,
                                      bool is_ip6)
{
	const uint8_t *ip = p->frame + ETH_BYTES;
	struct flow_entry *e =
		p->in.candidate == FLOW_NO_CANDIDATE ? nullptr : as_is_burst_flow(a, p, ip, FLOW_REPLY, is_ip6);
	if (e == nullptr || flow_entry_is_ip6(e) != is_ip6)
		return false;
	if (!addr_ref_equal(agent_config_member_at(a->config, p->port, e->vip), e->dip))
		return false;
	if (r->families[is_ip6].n_gateways == 0 || outbound_burst_is_to_local_vm(a, p, is_ip6))
		return false;
	const uint32_t total = burst_total(ip, is_ip6);
	agent_flow_see(a, e);
	rewrite_as_is(p->frame + ETH_BYTES + burst_header_bytes(is_ip6), e, FLOW_REPLY);
	outbound_burst_to_gateway(&r->families[is_ip6], p, p->frame);
	metering_count_at(a, p->in.candidate, FLOW_REPLY, total);
	counter_add(&a->counters.outbound_packets, 1);
	counter_add(&a->counters.outbound_bytes, total);
	return true;
}
