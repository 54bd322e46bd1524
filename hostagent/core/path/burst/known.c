#include "hostagent/core/path/burst/known.h"

#include "hostagent/core/path/commit/follow.h"
#include "hostagent/core/path/lookup/lookup.h"
#include "hostagent/core/path/output/rewrite.h"
#include "hostagent/core/path/output/tunnel.h"
#include "hostagent/core/path/resolve/resolve.h"
#include "hostagent/core/path/resolve/whole.h"

// The walls track a whole VIP's connection as one of its DIP. True: it has a steady flow there, or needs none (NULL).
static HOT_PATH bool passes_walls(struct agent *a, const struct packet *p, enum flow_direction direction,
                                  const struct flow_entry **ret_flow)
{
	*ret_flow = nullptr;
	if (!walls_are_concerned(a, p, p->port))
		return true;
	struct flow_key key = packet_key(p->frame, &p->ip, direction);
	key.addrs = direction == FLOW_INBOUND ? p->ip.src.value | (uint64_t)p->dip.value << 32
	                                      : p->dip.value | (uint64_t)p->ip.dst.value << 32;
	*ret_flow = flow_of_hash(a, key, flow_table_hash(&a->flows, &key), FLOW_NO_CANDIDATE);
	if (*ret_flow != nullptr)
		return flow_entry_is_steady(*ret_flow, direction, 0);
	struct flow_tuple t = packet_tuple(p, direction);
	t.vip = t.dip = p->dip;
	return !agent_wants_flow(a, &t);
}

static HOT_PATH void rewrite_whole(const struct agent *a, struct agent_packet *io, const struct agent_whole *w,
                                   bool is_reply)
{
	uint8_t *ip = io->frame + io->in.ip.l3_off;
	const uint16_t delta = is_reply ? (uint16_t)~w->delta : w->delta;
	const struct addr_ref addr = is_reply ? w->vip : w->dip;
	if (w->as_is)
		return;
	burst_rewrite_l4(io->frame + io->in.ip.l4_off, io->in.ip.protocol, delta);
	if (io->in.ip.is_ip6) {
		memcpy(ip + (is_reply ? 8 : 24), agent_addr6(a, addr), IP6_ADDR_BYTES);
	} else {
		store16(ip + 10, burst_checksum_apply(load16(ip + 10), delta));
		store32(ip + (is_reply ? 12 : 16), addr_ref_ip4(addr));
	}
}

// ---- From the uplink ----

// The packet has its destination's handle already. Only an address inside a VIP's prefix needs the full search.
static HOT_PATH const struct agent_whole *find_receiver(const struct agent *a, const struct packet *p)
{
	const struct agent_whole *w = whole_any(a) ? whole_map_lookup(&a->config->wholes, p->ip.dst) : nullptr;
	if (w == nullptr || !addr_ref_equal(w->vip, p->ip.dst) || addr_ref_is_handle(w->vip) != p->ip.is_ip6)
		return whole_of_receiver(a, p);
	return w->port != AGENT_NO_PORT ? w : nullptr;
}

// A datagram may displace a flow that has its reply key (resolve/whole.c).
static bool deliver_whole(struct agent *a, struct agent_packet *io)
{
	const struct packet *p = &io->in;
	const struct agent_whole *w = find_receiver(a, p);
	const struct flow_entry *tracked;
	if (w == nullptr || !addr_ref_equal(w->dip, p->dip) || !agent_owns_port(a, w->port) || packet_is_from_martian(p) ||
	    packet_is_from_prober(a, p) || (w->rules != nullptr && !whole_rules_pass(p, w)) || whole_needs_flow(a, p, w) ||
	    !network_allows_client(a, p, w->port) || !passes_walls(a, p, FLOW_INBOUND, &tracked))
		return false;
	if (tracked != nullptr && flow_entry_is_direct(tracked))
		return false;
	if (tracked != nullptr)
		flow_entry_see(&a->flows, flow_to_change(a, tracked));
	else if (p->ip.protocol == IP_PROTO_UDP && dip_flows_has_any(&a->dip_flows, w->dip) &&
	         flow_of_key(a, packet_reply_key(p, w->dip, p->ip.dst_port)) != nullptr)
		return false;
	rewrite_whole(a, io, w, false);
	metering_count_whole(a, w, FLOW_INBOUND, p->ip.l3_bytes);
	counter_add(&a->counters.whole_inbound_packets, 1);
	return true;
}

static bool deliver_flow(struct agent *a, struct agent_packet *io, struct flow_entry *flow)
{
	if (!flow_state_is_steady(flow_entry_state(flow), FLOW_INBOUND, 0))
		return false;
	commit_inbound(a, &io->in, flow);
	rewrite_by_flow(&a->flows, io, flow);
	metering_count(a, metering_meter_of(a, flow), FLOW_INBOUND, 1, io->in.ip.l3_bytes);
	return true;
}

// A flow keeps its DIP, whichever one the packet names. The exception is a VIP that another VM now has as a whole.
static uint16_t port_of(const struct agent *a, const struct packet *p, const struct flow_entry *flow)
{
	if (flow == nullptr || addr_ref_equal(flow->dip, p->dip))
		return p->port;
	return whole_map_lookup(&a->config->wholes, flow->vip) != nullptr ? AGENT_NO_PORT
	                                                                  : agent_config_lookup_dip(a->config, flow->dip);
}

bool known_burst_deliver(struct agent *a, struct agent_packet *io)
{
	const struct packet *p = &io->in;
	const struct flow_entry *flow = lookup_flow(a, p);
	const uint16_t port = port_of(a, p, flow);
	if (port == AGENT_NO_PORT || !burst_port_takes(a, port, p->ip.l3_bytes) ||
	    !(flow != nullptr ? deliver_flow(a, io, flow_to_change(a, flow)) : deliver_whole(a, io)))
		return false;
	io->reason = DROP_NONE;
	burst_give(a, io, io->frame + p->ip.l3_off, p->ip.l3_bytes, port, p->ip.is_ip6);
	counter_add(&a->counters.inbound_packets, 1);
	counter_add(&a->counters.inbound_bytes, p->ip.l3_bytes);
	counter_add(&a->counters.outside_inbound_packets, p->is_to_outside);
	return true;
}

// ---- From a VM ----

struct route {
	const struct mac *gateway; // NULL: none answers
	const uint8_t *way; // the other end of Fastpath's tunnel; NULL: there is none
	bool is_ip6; // of the outermost header
};

static HOT_PATH struct route route_of(const struct agent *a, const struct packet *p, const uint8_t *way, bool is_ip6)
{
	return (struct route){ neighbor_table_select(is_ip6 ? &a->neighbors6 : &a->neighbors, (uint32_t)(p->hash >> 32)),
		                   way, is_ip6 };
}

static HOT_PATH void send_by(struct agent *a, struct agent_packet *io, struct route r)
{
	struct agent_counters *c = &a->counters;
	counter_add(r.way != nullptr ? &c->fastpath_packets : &c->outbound_packets, 1);
	counter_add(r.way != nullptr ? &c->fastpath_bytes : &c->outbound_bytes, io->in.ip.l3_bytes);
	if (r.way != nullptr)
		tunnel_enter(io, &(struct tunnel){ agent_own_addr(a, r.is_ip6), r.way, r.is_ip6, FASTPATH_MARK }, 0);
	eth_put(io->frame, r.gateway, &a->settings.uplink_mac, r.is_ip6);
	io->verdict = AGENT_TO_UPLINK;
	io->reason = DROP_NONE;
}

bool known_burst_send_whole(struct agent *a, struct agent_packet *io, const struct agent_whole *w)
{
	const struct packet *p = &io->in;
	const struct agent_whole *peer = whole_find_peer(a, p, w);
	const struct addr_ref way = peer != nullptr ? agent_config_tunnel_dst(a->config, peer->dip) : w->vip;
	const struct route route =
		route_of(a, p, peer != nullptr ? agent_addr_bytes(a, &way) : nullptr, addr_ref_is_ip6(way));
	if (route.gateway == nullptr || (peer != nullptr && peer->port != AGENT_NO_PORT))
		return false;
	rewrite_whole(a, io, w, true);
	metering_count_whole(a, w, FLOW_REPLY, p->ip.l3_bytes);
	counter_add(&a->counters.whole_outbound_packets, 1);
	send_by(a, io, route);
	return true;
}

// With SNAT, the packet may have a flow under another key.
APART static bool send_whole_as_is(struct agent *a, struct agent_packet *io)
{
	const struct packet *p = &io->in;
	const struct flow_entry *tracked;
	if (agent_config_lookup_dip(a->config, p->peer) != AGENT_NO_PORT ||
	    !network_allows_destination(a, p, packet_src(p)) ||
	    (a->flows.n_as_is != 0 && resolve_leased_flow(a, p) != nullptr) || !passes_walls(a, p, FLOW_REPLY, &tracked) ||
	    !known_burst_send_whole(a, io, p->as_is))
		return false;
	if (tracked != nullptr)
		flow_entry_see(&a->flows, flow_to_change(a, tracked));
	return true;
}

static HOT_PATH bool send_flow(struct agent *a, struct agent_packet *io, struct flow_entry *flow, struct route route)
{
	if (route.gateway == nullptr)
		return false;
	agent_flow_see(a, flow);
	rewrite_by_flow(&a->flows, io, flow);
	metering_count(a, metering_meter_of(a, flow), FLOW_REPLY, 1, io->in.ip.l3_bytes);
	send_by(a, io, route);
	return true;
}

static bool send_direct(struct agent *a, struct agent_packet *io, struct flow_entry *flow)
{
	const struct packet *p = &io->in;
	struct fastpath_flow *f = fastpath_flow_of(a, flow);
	const bool is_ip6 = addr_ref_is_ip6(f->way);
	const struct route route =
		route_of(a, p, is_ip6 ? a->fastpath->ways6[flow - a->flows.entries] : (const uint8_t *)&f->way, is_ip6);
	if (flow_entry_is_packed(flow) || !fastpath_is_sure(a, p, f) || f->is_here)
		return false;
	if (f->waits_ms == 0 && packet_wants_answer(p))
		f->waits_ms = a->fastpath->now_ms;
	return send_flow(a, io, flow, route);
}

bool known_burst_send(struct agent *a, struct agent_packet *io)
{
	const struct packet *p = &io->in;
	const struct flow_entry *flow = flow_of_hash(a, packet_key(p->frame, &p->ip, FLOW_REPLY), p->hash, p->candidate);
	if (p->ip.l3_bytes > a->uplink_mtu)
		return false;
	if (flow == nullptr)
		return p->as_is != nullptr && send_whole_as_is(a, io);
	if (!addr_ref_equal(flow->dip, p->dip) || addr_ref_equal(flow->vip, flow->dip) ||
	    !flow_state_is_steady(flow_entry_state(flow), FLOW_REPLY, 0))
		return false;
	if (a->config->had_routes && network_vip_needs_route(a, flow->vip, flow->dip, packet_dst(p)))
		return false;
	if (flow_entry_has_fastpath(flow))
		return send_direct(a, io, flow_to_change(a, flow));
	return agent_config_lookup_dip(a->config, p->peer) == AGENT_NO_PORT &&
	       send_flow(a, io, flow_to_change(a, flow), route_of(a, p, nullptr, p->ip.is_ip6));
}
