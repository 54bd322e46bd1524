// The usual packet of a whole VIP (resolve/whole.h), done in stage 1 with one lookup: TCP without SYN or UDP, over IPv4, of a VM without security
// groups and without flows. As on the burst path (burst.h), nothing is written before that is sure, and the scalar stages are its twin.
// known.h takes the other packets of whole VIPs.
#pragma once

#include "common/packet/dhcp/dhcp.h"
#include "hostagent/core/path/burst/inbound.h"
#include "hostagent/core/path/burst/outbound.h"

// An outbound burst is mostly of one VM, so what was found for the last packet is kept.
struct whole_burst {
	uint64_t key; // what it was found by; 0: nothing yet
	const struct agent_whole *whole; // NULL: such packets go the usual way
	uint64_t n_packets;
	uint64_t n_bytes;
};

// Returns true if the whole VIP belongs to a local VM without walls, flows, routes or direct connections to
// the outside. `w` may be NULL.
static inline bool whole_burst_is_simple(const struct agent *a, const struct agent_whole *w)
{
	if (w == nullptr || w->port == AGENT_NO_PORT)
		return false;
	const struct agent_network *network = a->config->network_of_port[w->port];
	return !a->config->has_walls[w->port] && !dip_flows_has_any(&a->dip_flows, w->dip) &&
	       !a->has_outside_remotes[w->port][false] && (network == nullptr || network->routes == nullptr);
}

// Returns true if the packet is no SYN and its remote needs no closer look: it is not a martian, an address of the
// infrastructure, or the probe address.
static HOT_PATH bool whole_burst_is_usual(const struct agent *a, const uint8_t *ip, const uint8_t *remote)
{
	const struct walls *walls = a->config->walls;
	return (burst_tcp_flags(ip, false) & TCP_SYN) == 0 && !ip4_is_martian(load32(remote)) &&
	       load32(remote) != a->settings.probe_address &&
	       (walls == nullptr || !walls_may_be_infrastructure(walls, remote, false));
}

// Delivers the usual packet to a whole VIP, for a VM without walls. inbound_burst_read has taken the frame, and `w` is
// the map's entry for its destination. Returns false if the packet is not of that kind.
static HOT_PATH bool whole_burst_deliver(struct agent *a, struct whole_burst *r, struct agent_packet *p,
                                         const struct agent_whole *w)
{
	uint8_t *ip = p->frame + p->in.ip.l3_off;
	const uint32_t total = burst_total(ip, false);
	if (w->vip.value != load32(ip + 16) || addr_ref_is_handle(w->vip) || !addr_ref_equal(w->dip, p->in.dip) ||
	    w->rules != nullptr || dip_flows_has_any(&a->dip_flows, w->dip))
		return false;
	if (a->config->may_be_inside[ip[12]] || load16(ip + IP4_BYTES) == FASTPATH_PORT ||
	    !whole_burst_is_usual(a, ip, ip + 12))
		return false;
	if (!w->as_is)
		burst_rewrite_addr(a, ip, w->dip, (struct flow_deltas){ w->delta, w->delta }, FLOW_INBOUND, false);
	burst_give(a, p, ip, total, w->port, false);
	p->reason = DROP_NONE;
	p->wait = WAIT_NOTHING;
	metering_count_whole(a, w, FLOW_INBOUND, total);
	r->n_packets++;
	r->n_bytes += total;
	return true;
}

// Returns the hash of the flow by which the walls track an inbound packet to a whole VIP.
FOR_EACH_FAMILY uint64_t whole_burst_tracked_hash(const struct agent *a, const struct agent_packet *p, bool is_ip6)
{
	const uint8_t *ip = p->frame + p->in.ip.l3_off;
	const struct flow_key key = { (is_ip6 ? p->in.ip.src.value : load32(ip + 12)) | (uint64_t)p->in.dip.value << 32,
		                          load32(ip + burst_header_bytes(is_ip6)), burst_protocol(ip, is_ip6), FLOW_INBOUND,
		                          nullptr };
	return flow_table_hash(&a->flows, &key);
}

// Returns the whole VIP with which a VM's packets may leave on this path, or NULL. `key` has the source address in its
// lower half and the VM's port in its upper half.
static inline const struct agent_whole *whole_burst_find_sender(const struct agent *a, uint64_t key)
{
	const struct addr_ref src = { (uint32_t)key };
	const struct agent_whole *w = addr_ref_is_ip6(src) ? nullptr : whole_map_lookup(&a->config->wholes, src);
	return whole_burst_is_simple(a, w) && w->port == key >> 32 && w->as_is == addr_ref_equal(w->vip, src) ? w : nullptr;
}

// Sends the usual packet of a VM with a whole VIP to a gateway. outbound_burst_is_usual has taken the frame. Returns
// false if the packet is not of that kind.
static HOT_PATH bool whole_burst_send(struct agent *a, const struct outbound_burst *burst, struct whole_burst *r,
                                      struct agent_packet *p)
{
	const struct agent_config *c = a->config;
	uint8_t *ip = p->frame + ETH_BYTES;
	const struct outbound_family *family = &burst->families[0];
	const uint64_t key = load32(ip + 12) | (uint64_t)p->port << 32;
	if (key != r->key) {
		r->key = key;
		r->whole = whole_burst_find_sender(a, key);
	}
	const struct agent_whole *w = r->whole;
	if (w == nullptr || family->n_gateways == 0)
		return false;
	const uint32_t total = burst_total(ip, false);
	const be32 dst = load32(ip + 16);
	if (load16(ip + IP4_BYTES + 2) == be16_from(DHCP_SERVER_PORT) || !whole_burst_is_usual(a, ip, ip + 16) ||
	    agent_config_is_inside(c, dst) || whole_map_lookup(&c->wholes, addr_ref_of_ip4(dst)) != nullptr)
		return false;
	if (family->n_gateways > 1)
		burst_wait(a, p, ip, FLOW_REPLY, false); // for its hash
	if (!w->as_is)
		burst_rewrite_addr(a, ip, w->vip, (struct flow_deltas){ w->delta, w->delta }, FLOW_REPLY, false);
	outbound_burst_to_gateway(family, p, p->frame);
	p->reason = DROP_NONE;
	p->wait = WAIT_NOTHING;
	metering_count_whole(a, w, FLOW_REPLY, total);
	r->n_packets++;
	r->n_bytes += total;
	return true;
}
