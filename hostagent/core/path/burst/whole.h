// The usual packet of a whole VIP (resolve/whole.h), done in stage 1 with one lookup: TCP without SYN or UDP, over IPv4, of a VM without security
// groups and without flows. As on the burst path (burst.h), nothing is written before that is sure, and the scalar stages are its twin.
#pragma once

#include "common/packet/dhcp/dhcp.h"
#include "hostagent/core/path/burst/inbound.h"
#include "hostagent/core/path/burst/outbound.h"

// A burst is mostly of one VM, so what was found for the last packet is kept.
struct whole_burst {
	uint64_t key; // what it was found by; 0: nothing yet
	const struct agent_whole *whole; // NULL: such packets go the usual way
	uint64_t n_packets;
	uint64_t n_bytes;
};

static inline bool whole_burst_is_simple(const struct agent *a, const struct agent_whole *w)
{
	return w != NULL && w->port != AGENT_NO_PORT && !a->config->has_walls[w->port] &&
	       !dip_flows_has_any(&a->dip_flows, w->dip);
}

// A remote that needs no closer look: no martian, no address of the infrastructure, not that of probes.
static HOT_PATH bool whole_burst_is_usual(const struct agent *a, const uint8_t *ip, const uint8_t *remote)
{
	const struct walls *walls = a->config->walls;
	return (burst_tcp_flags(ip + IP4_BYTES, ip[9]) & TCP_SYN) == 0 && !ip4_is_martian(load32(remote)) &&
	       load32(remote) != a->settings.probe_address &&
	       (walls == NULL || !walls_may_be_infrastructure(walls, remote, false));
}

// `key`: the VIP, and the outer destination.
static inline const struct agent_whole *whole_burst_find_receiver(const struct agent *a, uint64_t key)
{
	const struct addr_ref vip = { (uint32_t)key };
	const struct agent_whole *w = addr_ref_is_ip6(vip) ? NULL : whole_map_lookup(&a->config->wholes, vip);
	return whole_burst_is_simple(a, w) && addr_ref_equal(w->vip, vip) && w->dip.value == key >> 32 &&
	               w->rules == NULL && a->port_is_open[w->port]
	           ? w
	           : NULL;
}

// Of a frame that inbound_burst_read has taken. False: it is not of that kind.
static HOT_PATH bool whole_burst_deliver(struct agent *a, struct whole_burst *r, struct agent_packet *p, uint32_t total)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	uint8_t *ip = p->frame + INBOUND_BURST_L3;
	const uint64_t key = load32(ip + 16) | (uint64_t)load32(p->frame + ETH_BYTES + 16) << 32;
	if (key != r->key) {
		r->key = key;
		r->whole = whole_burst_find_receiver(a, key);
	}
	const struct agent_whole *w = r->whole;
	if (w == NULL || load16(ip + IP4_BYTES) == FASTPATH_PORT || !whole_burst_is_usual(a, ip, ip + 12))
		return false;
	const uint16_t port = w->port;
	if (!w->as_is) {
		burst_rewrite_checksums(ip, w->delta, w->delta);
		store32(ip + 16, (uint32_t)(key >> 32));
	}
	eth_put(ip - ETH_BYTES, &a->config->ports[port].mac, &gateway, false);
	p->frame = ip - ETH_BYTES;
	p->len = ETH_BYTES + total;
	p->port = port;
	p->verdict = AGENT_TO_VM;
	p->reason = DROP_NONE;
	p->wait = WAIT_NOTHING;
	metering_count_whole(a, w, FLOW_INBOUND, total);
	r->n_packets++;
	r->n_bytes += total;
	return true;
}

// `key`: the source, and the VM's port.
static inline const struct agent_whole *whole_burst_find_sender(const struct agent *a, uint64_t key)
{
	const struct addr_ref src = { (uint32_t)key };
	const struct agent_whole *w = addr_ref_is_ip6(src) ? NULL : whole_map_lookup(&a->config->wholes, src);
	return whole_burst_is_simple(a, w) && w->port == key >> 32 && w->as_is == addr_ref_equal(w->vip, src) ? w : NULL;
}

// Of any frame of a VM. With several gateways the flow's hash chooses.
static HOT_PATH bool whole_burst_send(struct agent *a, const struct outbound_burst *burst, struct whole_burst *r,
                                      struct agent_packet *p)
{
	const struct agent_config *c = a->config;
	uint8_t *ip = p->frame + ETH_BYTES;
	const uint32_t beyond_min = p->len - (ETH_BYTES + BURST_PACKET_BYTES_MIN);
	if (beyond_min > burst->beyond_max || burst->n_gateways == 0)
		return false;
	const uint64_t key = load32(ip + 12) | (uint64_t)p->port << 32;
	if (key != r->key) {
		r->key = key;
		r->whole = whole_burst_find_sender(a, key);
	}
	const struct agent_whole *w = r->whole;
	if (w == NULL || (p->frame[0] & 1) != 0 ||
	    load64(p->frame + MAC_BYTES) != (mac48(&c->ports[p->port].mac) | (uint64_t)be16_from(ETHER_IP4) << 48))
		return false;
	const uint32_t total = burst_packet_bytes(ip, beyond_min);
	const be32 dst = load32(ip + 16);
	if (total == 0 || load16(ip + IP4_BYTES + 2) == be16_from(DHCP_SERVER_PORT) ||
	    !whole_burst_is_usual(a, ip, ip + 16) || agent_config_is_inside(c, dst) ||
	    whole_map_lookup(&c->wholes, addr_ref_of_ip4(dst)) != NULL)
		return false;
	const struct flow_key flow = { load64(ip + 12), load32(ip + 20), ip[9], FLOW_REPLY, NULL };
	const uint64_t hash = burst->n_gateways > 1 ? flow_table_hash(&a->flows, &flow) : 0;
	if (!w->as_is) {
		burst_rewrite_checksums(ip, (uint16_t)~w->delta, (uint16_t)~w->delta);
		store32(ip + 12, addr_ref_ip4(w->vip));
	}
	eth_put(p->frame, outbound_burst_gateway(burst, hash), &a->settings.uplink_mac, false);
	p->verdict = AGENT_TO_UPLINK;
	p->reason = DROP_NONE;
	p->wait = WAIT_NOTHING;
	metering_count_whole(a, w, FLOW_REPLY, total);
	r->n_packets++;
	r->n_bytes += total;
	return true;
}
