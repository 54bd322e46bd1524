// The burst path from a VM to the uplink (burst.h).
#pragma once

#include "common/packet/encap.h"
#include "hostagent/core/path/burst/burst.h"
#include "hostagent/core/path/burst/ip6.h"

// What is constant for a burst; and of the VM whose packet was last, as a burst is mostly of one.
struct outbound_burst {
	uint16_t port;
	struct addr_ref dip; // 0: none yet
	uint64_t source; // its MAC address, and the Ethernet type
	uint32_t config; // as in entries whose VM does not wait
	uint16_t now_ms;
	uint32_t most_bytes; // that go direct
	uint32_t beyond_max; // by which a frame may be longer than the least one: the uplink takes it
	uint32_t beyond6_max; // the same of IPv6
	struct encap_template outer; // of those, to no host
	struct new_connections *news; // of path/outbound.c
	uint32_t n_gateways;
	const struct mac *gateways[NEIGHBOR_MAX]; // those that answer
};

static inline struct outbound_burst outbound_burst_of(const struct agent *a)
{
	struct outbound_burst r = { .port = AGENT_NO_PORT,
		                        .most_bytes = fastpath_most_bytes(a, false),
		                        .beyond_max = burst_beyond_max(a->uplink_mtu, BURST_PACKET_BYTES_MIN),
		                        .beyond6_max = burst6_beyond_max(a->uplink_mtu) };
	if (a->config != NULL && a->fastpath != NULL) {
		r.config = (uint16_t)a->config->version;
		r.now_ms = (uint16_t)a->fastpath->now_ms;
		encap_template_init(&r.outer, a->settings.address, 0);
		r.outer.sum += be16_from(FASTPATH_MARK);
	}
	for (uint32_t i = 0; i < a->neighbors.n; i++)
		if (neighbor_is_used(&a->neighbors.entries[i]))
			r.gateways[r.n_gateways++] = &a->neighbors.entries[i].mac;
	return r;
}

// Is it what the VM behind this port may send from?
static HOT_PATH bool outbound_burst_is_own(const struct agent *a, struct outbound_burst *r, uint16_t port,
                                           const uint8_t *frame)
{
	struct addr_ref src = addr_ref_of_ip4(load32(frame + ETH_BYTES + 12));
	if (__builtin_expect(port != r->port, 0)) {
		r->port = port;
		r->dip = ADDR_REF_NONE;
		r->source = mac48(&a->config->ports[port].mac) | (uint64_t)be16_from(ETHER_IP4) << 48;
	}
	if (__builtin_expect(load64(frame + MAC_BYTES) != r->source, 0))
		return false;
	if (__builtin_expect(addr_ref_equal(src, r->dip) && !addr_ref_is_none(src), 1))
		return true;
	if (addr_ref_is_handle(src) || agent_config_lookup_dip(a->config, src) != port)
		return false;
	r->dip = src;
	return true;
}

// Stage 1. False: the frame is not for the path. There is a configuration.
static HOT_PATH bool outbound_burst_enter(struct agent *a, struct outbound_burst *r, struct agent_packet *p)
{
	const uint8_t *d = p->frame;
	uint32_t beyond_min = p->len - (ETH_BYTES + BURST_PACKET_BYTES_MIN);
	if (__builtin_expect(beyond_min > r->beyond_max, 0)) // or too short
		return false;
	if (__builtin_expect(!outbound_burst_is_own(a, r, p->port, d) || (d[0] & 1) != 0, 0))
		return false;
	if (__builtin_expect(burst_packet_bytes(d + ETH_BYTES, beyond_min) == 0, 0))
		return false;
	burst_wait(a, p, d + ETH_BYTES, FLOW_REPLY);
	return true;
}

static HOT_PATH const struct mac *outbound_burst_gateway(const struct outbound_burst *r, uint64_t hash)
{
	return r->gateways[__builtin_expect(r->n_gateways == 1, 1) ? 0 : (uint32_t)(hash >> 32) % r->n_gateways];
}

// Does it go direct without a question? What would say otherwise is seldom, so that all is asked at once.
static HOT_PATH bool outbound_burst_is_direct(const struct outbound_burst *r, const struct flow_entry *e,
                                              uint32_t total)
{
	if (__builtin_expect(total > r->most_bytes, 0))
		return false;
	if (load32(&e->config) == r->config) // config and waits_ms in one
		return true;
	return e->config == r->config && (uint16_t)(r->now_ms - e->waits_ms) < FASTPATH_TCP_PATIENCE_MS;
}

// Puts the outer header in front of a packet that was rewritten; returns where the frame begins now.
static HOT_PATH uint8_t *outbound_burst_encapsulate(const struct outbound_burst *r, uint8_t *ip, struct flow_entry *e,
                                                    uint32_t total)
{
	const be32 way = addr_ref_ip4(e->way);
	if (burst_has_data(ip, total) && e->waits_ms == 0)
		e->waits_ms = r->now_ms;
	encap_write_plain(ip - ENCAP_BYTES, &r->outer, way, ip, total, FASTPATH_MARK);
	return ip - ENCAP_BYTES - ETH_BYTES;
}

// Stage 3. False: it leaves the path, as it came.
static HOT_PATH bool outbound_burst_forward(struct agent *a, const struct outbound_burst *r, struct agent_packet *p,
                                            struct burst_sums *sums)
{
	uint8_t *ip = p->frame + ETH_BYTES;
	struct flow_entry *e = &a->flows.entries[p->in.candidate];
	if (addr_ref_equal(e->vip, e->dip) || __builtin_expect(burst_is_other_flow(ip, e, &e->dip, &e->dip_port), 0))
		return false;
	uint32_t total = be16_to(load16(ip + 2));
	bool is_direct = flow_entry_is_packed(e);
	if (__builtin_expect(!burst_is_data(ip + IP4_BYTES, ip[9]) || r->n_gateways == 0, 0))
		return false;
	struct flow_deltas deltas;
	if (is_direct) {
		if (__builtin_expect(!outbound_burst_is_direct(r, e, total), 0))
			return false;
		flow_entry_see(&a->flows, e);
		deltas = flow_entry_make_deltas4(e);
	} else {
		if (__builtin_expect(!flow_entry_is_steady(e, FLOW_REPLY, 0), 0))
			return false;
		if (__builtin_expect(agent_config_lookup_dip(a->config, addr_ref_of_ip4(load32(ip + 16))) != AGENT_NO_PORT, 0))
			return false; // to a VM of this host
		agent_flow_see(a, e);
		deltas = flow_entry_deltas(e);
	}
	burst_rewrite_checksums(ip, (uint16_t)~deltas.ip, (uint16_t)~deltas.l4);
	store32(ip + 12, addr_ref_ip4(e->vip));
	store16(ip + 20, e->vip_port);
	uint8_t *frame = ip - ETH_BYTES;
	if (is_direct) {
		frame = outbound_burst_encapsulate(r, ip, e, total);
		p->len = ETH_BYTES + ENCAP_BYTES + total;
		sums->direct_packets++;
		sums->direct_bytes += total;
	} else {
		sums->packets++;
		sums->bytes += total;
	}
	metering_count_at(a, p->in.candidate, FLOW_REPLY, total);
	eth_put(frame, outbound_burst_gateway(r, p->in.hash), &a->settings.uplink_mac, false);
	p->frame = frame;
	p->verdict = AGENT_TO_UPLINK;
	return true;
}
