// The burst path from a VM to the uplink (burst.h).
#pragma once

#include "common/packet/encap.h"
#include "hostagent/core/path/burst/burst.h"

// An Ethernet header as two words, which overlap.
struct burst_eth {
	uint64_t dst;
	uint64_t src_and_type;
};

struct outbound_family {
	uint32_t beyond_max; // burst_beyond_max of the uplink
	// The sender of the latest packet, since a burst is mostly of one VM.
	uint16_t port; // AGENT_NO_PORT: none yet
	struct addr_ref dip;
	uint64_t src_and_type;
	uint32_t n_gateways;
	struct burst_eth gateways[NEIGHBOR_MAX]; // those that answer
};

// The state of one burst.
struct outbound_burst {
	uint32_t config; // as in entries whose VM does not wait
	uint16_t now_ms;
	uint32_t most_bytes; // that go direct over IPv4
	struct encap_template outer; // of those, to no host
	struct new_connections *news; // of path/outbound.c
	uint8_t dip6[IP6_ADDR_BYTES]; // the address of families[1].dip
	struct outbound_family families[2];
};

FOR_EACH_FAMILY void outbound_family_init(struct outbound_family *f, const struct agent *a, bool is_ip6)
{
	const struct neighbor_table *t = is_ip6 ? &a->neighbors6 : &a->neighbors;
	const uint64_t own = burst_src_and_type(&a->settings.uplink_mac, is_ip6);
	uint32_t n = 0;
	for (uint32_t i = 0; i < t->n; i++)
		if (neighbor_is_used(&t->entries[i]))
			f->gateways[n++] = (struct burst_eth){ mac48(&t->entries[i].mac), own };
	f->n_gateways = n;
	f->beyond_max = burst_beyond_max(a->uplink_mtu, is_ip6);
	f->port = AGENT_NO_PORT;
	f->dip = ADDR_REF_NONE;
	f->src_and_type = 0;
}

// Prepares the state of one outbound burst. This function and those below need a configuration.
static inline void outbound_burst_init(struct outbound_burst *r, const struct agent *a, struct new_connections *news)
{
	r->config = (uint16_t)a->config->version;
	r->now_ms = a->fastpath != nullptr ? (uint16_t)a->fastpath->now_ms : 0;
	r->most_bytes = fastpath_most_bytes(a, false);
	encap_template_init(&r->outer, a->settings.address, 0);
	r->outer.sum += be16_from(FASTPATH_MARK);
	r->news = news;
	outbound_family_init(&r->families[0], a, false);
	outbound_family_init(&r->families[1], a, true);
}

// ---- Stage 1 ----

// Returns true if the frame is of this family and of the kind that the burst path takes, comes from its VM's MAC
// address, and is not addressed to a group.
FOR_EACH_FAMILY bool outbound_burst_is_usual(const struct agent *a, struct outbound_burst *r,
                                             const struct agent_packet *p, bool is_ip6)
{
	struct outbound_family *f = &r->families[is_ip6];
	const uint32_t beyond_min = burst_beyond_min(p, ETH_BYTES, is_ip6);
	if (__builtin_expect(beyond_min > f->beyond_max, 0))
		return false;
	if (__builtin_expect(p->port != f->port, 0)) {
		f->port = p->port;
		f->dip = ADDR_REF_NONE;
		f->src_and_type = burst_src_and_type(&a->config->ports[p->port].mac, is_ip6);
	}
	if (load64(p->frame + MAC_BYTES) != f->src_and_type || __builtin_expect((p->frame[0] & 1) != 0, 0))
		return false;
	return burst_is_usual(p->frame + ETH_BYTES, beyond_min, is_ip6);
}

// Returns true if the source of a frame that has passed outbound_burst_is_usual is a DIP of its VM. Over IPv6 it sets
// p->in.ip.src in any case.
FOR_EACH_FAMILY bool outbound_burst_is_from_dip(const struct agent *a, struct outbound_burst *r, struct agent_packet *p,
                                                const uint8_t *ip, bool is_ip6)
{
	struct outbound_family *f = &r->families[is_ip6];
	const bool is_as_before =
		!addr_ref_is_none(f->dip) && (is_ip6 ? ip6_addr_equal(ip + 8, r->dip6) : load32(ip + 12) == f->dip.value);
	if (__builtin_expect(is_as_before, 1)) {
		if (is_ip6)
			p->in.ip.src = f->dip;
		return true;
	}
	const struct addr_ref src = is_ip6 ? agent_lookup_handle(a, ip + 8) : addr_ref_of_ip4(load32(ip + 12));
	p->in.ip.src = src;
	if (addr_ref_is_handle(src) != is_ip6 || agent_config_lookup_dip(a->config, src) != p->port)
		return false;
	f->dip = src;
	if (is_ip6)
		memcpy(r->dip6, ip + 8, IP6_ADDR_BYTES);
	return true;
}

// Makes a frame that has passed outbound_burst_is_usual wait for its flow. Any source but a DIP may be the VIP of an
// as_is flow. Returns false if the frame is not for the burst path.
FOR_EACH_FAMILY bool outbound_burst_enter(struct agent *a, struct outbound_burst *r, struct agent_packet *p,
                                          bool is_ip6)
{
	const uint8_t *ip = p->frame + ETH_BYTES;
	if (is_ip6) {
		if (__builtin_expect(ip6_is_martian(ip + 24), 0))
			return false;
		p->in.peer = addr_handles_lookup_remote(agent_handles(a), ip + 24);
		p->in.ip.dst = flow_table_addr_hash(&a->flows, ip + 24);
	}
	if (__builtin_expect(outbound_burst_is_from_dip(a, r, p, ip, is_ip6), 1)) {
		burst_wait(a, p, ip, FLOW_REPLY, is_ip6);
		return true;
	}
	if (a->flows.n_as_is == 0)
		return false;
	burst_wait(a, p, ip, FLOW_REPLY, is_ip6);
	p->wait = is_ip6 ? WAIT_AS_IS6 : WAIT_AS_IS;
	return true;
}

// ---- Stage 3 ----

// Returns the packet's destination as the configuration knows it, or 0 for an IPv6 address without a handle.
FOR_EACH_FAMILY struct addr_ref outbound_burst_peer(const struct agent_packet *p, bool is_ip6)
{
	return is_ip6 ? p->in.peer : addr_ref_of_ip4(load32(p->frame + ETH_BYTES + 16));
}

FOR_EACH_FAMILY bool outbound_burst_is_to_local_vm(const struct agent *a, const struct agent_packet *p, bool is_ip6)
{
	const struct addr_ref peer = outbound_burst_peer(p, is_ip6);
	if (is_ip6 && addr_ref_is_none(peer))
		return false;
	return __builtin_expect(addr_map_lookup(&a->config->local_dips, peer) != nullptr, 0);
}

// Addresses the frame to a gateway, and gives it the verdict AGENT_TO_UPLINK. The family must have a gateway. If it has
// several, p->in.hash chooses one.
static HOT_PATH void outbound_burst_to_gateway(const struct outbound_family *f, struct agent_packet *p, uint8_t *frame)
{
	struct burst_eth eth = f->gateways[0];
	if (__builtin_expect(f->n_gateways != 1, 0))
		eth = f->gateways[(uint32_t)(p->in.hash >> 32) % f->n_gateways];
	store64(frame, eth.dst);
	store64(frame + MAC_BYTES, eth.src_and_type);
	p->verdict = AGENT_TO_UPLINK;
}

// Replaces the packet's source with the flow's VIP and port, and counts the packet in the flow's meter.
FOR_EACH_FAMILY void outbound_burst_translate(struct agent *a, const struct agent_packet *p, uint8_t *ip,
                                              const struct flow_entry *e, struct flow_deltas deltas, uint32_t total,
                                              bool is_ip6)
{
	burst_rewrite_addr(a, ip, e->vip, deltas, FLOW_REPLY, is_ip6);
	store16(ip + burst_header_bytes(is_ip6) + L4_SRC_PORT, e->vip_port);
	metering_count_at(a, p->in.candidate, FLOW_REPLY, total);
}

// Returns true if a packet of this packed flow can go direct without further checks.
static HOT_PATH bool outbound_burst_is_direct(const struct outbound_burst *r, const struct flow_entry *e,
                                              uint32_t total)
{
	if (__builtin_expect(total > r->most_bytes, 0))
		return false;
	if (load32(&e->config) == r->config) // config and waits_ms in one
		return true;
	return e->config == r->config && (uint16_t)(r->now_ms - e->waits_ms) < FASTPATH_TCP_TIMEOUT_MS;
}

// Returns true if a packet of this IPv6 flow with Fastpath can go direct without further checks. IPv6 flows are never
// packed. known.h takes those with a tunnel of the other family.
static HOT_PATH bool outbound_burst_is_direct6(const struct agent *a, const struct flow_entry *e, uint32_t place,
                                               uint32_t total)
{
	if (!flow_state_is_steady(flow_entry_state(e), FLOW_REPLY, 0))
		return false;
	const struct fastpath_flow *f = &a->fastpath->flows[place];
	if (f->is_here || !addr_ref_is_ip6(f->way))
		return false;
	return fastpath_is_sure(a, &(struct packet){ .ip.l3_bytes = (uint16_t)total }, f);
}

// Translates a packet of a Fastpath flow, and encapsulates it for the other VM's host. Returns false, and changes
// nothing, if the packet cannot go direct without further checks.
FOR_EACH_FAMILY bool outbound_burst_send_direct(struct agent *a, const struct outbound_burst *r, struct agent_packet *p,
                                                struct flow_entry *e, struct burst_sums *sums, bool is_ip6)
{
	uint8_t *ip = p->frame + ETH_BYTES;
	uint8_t *outer = ip - burst_header_bytes(is_ip6);
	const uint32_t total = burst_total(ip, is_ip6);
	const uint32_t place = p->in.candidate;
	if (!(is_ip6 ? outbound_burst_is_direct6(a, e, place, total) : outbound_burst_is_direct(r, e, total)))
		return false;
	outbound_burst_translate(a, p, ip, e, is_ip6 ? flow_entry_deltas(e) : flow_entry_make_deltas4(e), total, is_ip6);
	flow_entry_see(&a->flows, e);
	if (is_ip6) {
		struct fastpath_flow *f = &a->fastpath->flows[place];
		if (burst_has_data(ip, total, true) && f->waits_ms == 0)
			f->waits_ms = a->fastpath->now_ms;
		encap_write_ip6(outer, a->settings.address6, a->fastpath->ways6[place], total, true,
		                encap_begin_ip6(ip, true, FASTPATH_MARK));
	} else {
		if (burst_has_data(ip, total, false) && e->waits_ms == 0)
			e->waits_ms = r->now_ms;
		encap_write_plain(outer, &r->outer, addr_ref_ip4(e->way), ip, total, FASTPATH_MARK);
	}
	p->frame = outer - ETH_BYTES;
	p->len = ETH_BYTES + burst_header_bytes(is_ip6) + total;
	outbound_burst_to_gateway(&r->families[is_ip6], p, outer - ETH_BYTES);
	sums->direct_packets++;
	sums->direct_bytes += total;
	return true;
}

// Translates a VM's packet of a steady flow, and sends it to a gateway or direct. Returns false if the packet leaves
// the burst path, unchanged.
FOR_EACH_FAMILY bool outbound_burst_forward(struct agent *a, const struct outbound_burst *r, struct agent_packet *p,
                                            struct burst_sums *sums, bool is_ip6)
{
	uint8_t *ip = p->frame + ETH_BYTES;
	struct flow_entry *e = &a->flows.entries[p->in.candidate];
	if (addr_ref_equal(e->vip, e->dip) || burst_is_other_flow(a, p, ip, e, FLOW_REPLY, is_ip6))
		return false;
	if (__builtin_expect(!burst_is_data(ip, is_ip6) || r->families[is_ip6].n_gateways == 0, 0))
		return false;
	if (is_ip6 ? flow_entry_has_fastpath(e) : flow_entry_is_packed(e))
		return outbound_burst_send_direct(a, r, p, e, sums, is_ip6);
	if (__builtin_expect(!flow_entry_is_steady(e, FLOW_REPLY, 0), 0) || outbound_burst_is_to_local_vm(a, p, is_ip6))
		return false;
	const uint32_t total = burst_total(ip, is_ip6);
	outbound_burst_translate(a, p, ip, e, flow_entry_deltas(e), total, is_ip6);
	outbound_burst_to_gateway(&r->families[is_ip6], p, ip - ETH_BYTES);
	sums->packets++;
	sums->bytes += total;
	agent_flow_see(a, e);
	return true;
}
