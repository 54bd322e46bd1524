// Stage 3 of the burst path (burst.h) for IPv6 flows that go direct, which are never packed. False: the packet leaves the path, as it came.
#pragma once

#include "hostagent/core/path/burst/ip6.h"
#include "hostagent/core/path/output/tunnel.h"

// The candidate, if it is the packet's flow, steady, and has a state of Fastpath; else NULL.
static HOT_PATH struct flow_entry *direct_burst6_flow(const struct agent *a, const struct agent_packet *p,
                                                      enum flow_direction direction, struct packet *ret_view)
{
	struct flow_entry *e = &a->flows.entries[p->in.candidate];
	*ret_view =
		(struct packet){ .frame = p->frame, .n_packets = 1, .ip = { .src = p->in.ip.src, .dst = p->in.ip.dst } };
	burst6_parse(ret_view, direction == FLOW_INBOUND ? INBOUND_BURST6_L3 : ETH_BYTES);
	const struct flow_key key = packet_key(p->frame, &ret_view->ip, direction);
	return flow_entry_has_fastpath(e) && flow_entry_has_key(&a->flows, e, &key) && !addr_ref_equal(e->vip, e->dip) &&
	               flow_state_is_steady(flow_entry_state(e), direction, ret_view->ip.tcp_flags)
	           ? e
	           : NULL;
}

static HOT_PATH bool direct_burst6_deliver(struct agent *a, struct agent_packet *p)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	const uint8_t *outer = p->frame + ETH_BYTES;
	struct packet view;
	struct flow_entry *e = direct_burst6_flow(a, p, FLOW_INBOUND, &view);
	if (e == NULL || load16(outer + 2) != be16_from(FASTPATH_MARK) || view.ip.src_port == FASTPATH_PORT)
		return false;
	const struct flow_addrs *addrs = flow_table_addrs(&a->flows, e);
	const uint16_t port = agent_config_lookup_dip(a->config, e->dip);
	if (fastpath_flow_of(a, e)->state != FASTPATH_DIRECT || !ip6_addr_equal(addrs->dip, outer + 24) ||
	    port == AGENT_NO_PORT || !a->port_is_open[port])
		return false;
	fastpath_hear(a, fastpath_flow_of(a, e), &view);
	flow_entry_see(&a->flows, e);
	rewrite_inbound6(p->frame, &view.ip, e, addrs, flow_entry_deltas(e));
	p->frame += ENCAP6_BYTES;
	p->len = ETH_BYTES + (uint32_t)view.ip.l3_bytes;
	p->port = port;
	p->verdict = AGENT_TO_VM;
	eth_put(p->frame, &a->config->ports[port].mac, &gateway, true);
	metering_count_at(a, p->in.candidate, FLOW_INBOUND, view.ip.l3_bytes);
	counter_add(&a->counters.inbound_packets, 1);
	counter_add(&a->counters.inbound_bytes, view.ip.l3_bytes);
	return true;
}

static HOT_PATH bool direct_burst6_send(struct agent *a, struct agent_packet *p)
{
	struct packet view;
	struct flow_entry *e = direct_burst6_flow(a, p, FLOW_REPLY, &view);
	if (e == NULL)
		return false;
	struct fastpath_flow *f = fastpath_flow_of(a, e);
	const bool is_ip6 = addr_ref_is_ip6(f->way);
	const struct mac *gateway =
		neighbor_table_select(is_ip6 ? &a->neighbors6 : &a->neighbors, (uint32_t)(p->in.hash >> 32));
	if (!fastpath_is_sure(a, &view, f) || f->is_here || gateway == NULL)
		return false;
	const struct tunnel t = { agent_own_addr(a, is_ip6),
		                      is_ip6 ? a->fastpath->ways6[p->in.candidate] : (const uint8_t *)&f->way, is_ip6,
		                      FASTPATH_MARK };
	if (f->waits_ms == 0 && packet_wants_answer(&view))
		f->waits_ms = a->fastpath->now_ms;
	flow_entry_see(&a->flows, e);
	rewrite_reply6(p->frame, &view.ip, e, flow_table_addrs(&a->flows, e), flow_entry_deltas(e));
	p->in.ip = view.ip;
	tunnel_enter(p, &t, 0);
	p->verdict = AGENT_TO_UPLINK;
	eth_put(p->frame, gateway, &a->settings.uplink_mac, is_ip6);
	metering_count_at(a, p->in.candidate, FLOW_REPLY, view.ip.l3_bytes);
	counter_add(&a->counters.fastpath_packets, 1);
	counter_add(&a->counters.fastpath_bytes, view.ip.l3_bytes);
	return true;
}
