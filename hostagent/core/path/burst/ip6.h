// The burst path over IPv6 (burst.h), both ways.
//
// As over IPv4, but that addresses have handles and hashes (common/packet/addr_ref.h): stage 1 looks them up, and leaves them in p->in.ip.src and
// p->in.ip.dst. Whose DIP the outer header names is compared with the flow's own. Packets of Fastpath are in direct6.h.
#pragma once

#include "hostagent/core/chain/chain.h"
#include "hostagent/core/path/burst/burst.h"

enum { INBOUND_BURST6_L3 = ETH_BYTES + ENCAP6_BYTES };

// As burst_packet_bytes, over IPv6; UDP has a checksum there (RFC 8200 section 8.1).
static HOT_PATH uint32_t burst6_packet_bytes(const uint8_t *ip, uint32_t beyond_min)
{
	uint32_t content = (uint32_t)be16_to(load16(ip + 4)) - 20;
	if (__builtin_expect(ip[0] >> 4 != 6 || content > beyond_min, 0))
		return 0;
	if (__builtin_expect(!burst_has_l4(ip + IP6_BYTES, ip[6], content), 0))
		return 0;
	if (ip[6] == IP_PROTO_UDP && __builtin_expect(load16(ip + IP6_BYTES + 6) == 0, 0))
		return 0;
	return IP6_BYTES + 20 + content;
}

enum { BURST6_PACKET_BYTES_MIN = IP6_BYTES + 20 }; // as BURST_PACKET_BYTES_MIN

// With two headers no length may overflow.
static inline uint32_t burst6_beyond_max(uint32_t mtu)
{
	const uint32_t most = UINT16_MAX - IP6_BYTES;
	return burst_beyond_max(mtu < most ? mtu : most, BURST6_PACKET_BYTES_MIN);
}

// By how many bytes the frame is longer than the least one, whose inner packet is at l3_off.
static inline uint32_t burst6_beyond_min(const struct agent_packet *p, uint32_t l3_off)
{
	return p->len - (l3_off + BURST6_PACKET_BYTES_MIN);
}

static HOT_PATH void burst6_wait(struct agent *a, struct agent_packet *p, const uint8_t *ip,
                                 enum flow_direction direction)
{
	struct flow_key key = { .addrs = load64(&p->in.ip.src),
		                    .ports = load32(ip + IP6_BYTES),
		                    .protocol = ip[6],
		                    .direction = (uint8_t)direction };
	p->wait = WAIT_BURST6;
	p->reason = DROP_NONE;
	p->in.hash = flow_table_hash(&a->flows, &key);
	flow_table_prefetch(&a->flows, p->in.hash);
}

static HOT_PATH bool burst6_is_other_flow(const struct agent_packet *p, const uint8_t *ip, const struct flow_entry *e,
                                          const void *addrs, const void *ports)
{
	uint64_t differs = load64(&p->in.ip.src) ^ load64(addrs);
	differs |= load32(ip + IP6_BYTES) ^ load32(ports);
	differs |= (uint64_t)(ip[6] ^ e->protocol);
	return differs != 0;
}

static HOT_PATH void burst6_parse(struct packet *p, uint32_t l3_off)
{
	const uint8_t *ip = p->frame + l3_off;
	p->ip = (struct parsed){ .l3_off = (uint16_t)l3_off,
		                     .l4_off = (uint16_t)(l3_off + IP6_BYTES),
		                     .l3_bytes = (uint16_t)(be16_to(load16(ip + 4)) + IP6_BYTES),
		                     .protocol = ip[6],
		                     .tcp_flags = burst_tcp_flags(ip + IP6_BYTES, ip[6]),
		                     .src = p->ip.src,
		                     .dst = p->ip.dst,
		                     .src_port = load16(ip + IP6_BYTES),
		                     .dst_port = load16(ip + IP6_BYTES + 2),
		                     .is_ip6 = true };
}

// ---- From the uplink ----

static HOT_PATH bool burst6_is_machine(const struct agent *a, const uint8_t *addr)
{
	return agent_config_is_machine(a->config, agent_lookup_handle(a, addr));
}

// Stage 1, of a frame with the type of IPv6 to the uplink's MAC address. There is a configuration.
static HOT_PATH bool inbound_burst6_enter(struct agent *a, struct agent_packet *p, uint32_t beyond_max)
{
	const uint8_t *outer = p->frame + ETH_BYTES;
	const uint8_t *ip = p->frame + INBOUND_BURST6_L3;
	uint32_t beyond_min = burst6_beyond_min(p, INBOUND_BURST6_L3);
	if (__builtin_expect(beyond_min > beyond_max, 0)) // or too short
		return false;
	// version, next header, and ECN that the packet inside may have to learn
	const uint64_t mask = 0x00ff0000000000f0ull | ecn_missing(load64(ip), IP6_ECN_BITS);
	if (__builtin_expect(((load64(outer) ^ (0x60 | (uint64_t)IP_PROTO_IP6 << 48)) & mask) != 0, 0))
		return false;
	uint32_t total = burst6_packet_bytes(ip, beyond_min);
	if (__builtin_expect(total == 0 || be16_to(load16(outer + 4)) != total, 0))
		return false;
	if (__builtin_expect(ip6_addr_equal(outer + 24, a->settings.address6) || ip6_is_link_local(outer + 24), 0) &&
	    !burst6_is_machine(a, outer + 24))
		return false;
	struct addr_ref source = agent_lookup_handle(a, outer + 8);
	if (__builtin_expect(!agent_config_is_encap_source6(a->config, outer + 8, source), 0))
		return false;
	p->in.ip.src = flow_table_addr_hash(&a->flows, ip + 8);
	p->in.ip.dst = agent_lookup_handle(a, ip + 24);
	burst6_wait(a, p, ip, FLOW_INBOUND);
	return true;
}

// Stage 3. False: it leaves the path, as it came.
static HOT_PATH bool inbound_burst6_deliver(struct agent *a, struct agent_packet *p, struct burst_sums *sums)
{
	uint8_t *outer = p->frame + ETH_BYTES;
	uint8_t *ip = p->frame + INBOUND_BURST6_L3;
	struct flow_entry *e = &a->flows.entries[p->in.candidate];
	const struct flow_addrs *addrs = &a->flows.addrs6[p->in.candidate];
	if (__builtin_expect(burst6_is_other_flow(p, ip, e, &e->remote, &e->remote_port), 0))
		return false;
	if (__builtin_expect(!ip6_addr_equal(addrs->remote, ip + 8) || !ip6_addr_equal(addrs->dip, outer + 24), 0))
		return false;
	uint16_t port = agent_config_lookup_dip(a->config, e->dip);
	bool is_usual = (load16(outer + 2) & be16_from(CHAIN_MARKS_DETOUR)) == 0;
	is_usual &= flow_entry_is_steady(e, FLOW_INBOUND, burst_tcp_flags(ip + IP6_BYTES, ip[6]));
	if (__builtin_expect(!is_usual || port == AGENT_NO_PORT || !a->port_is_open[port], 0))
		return false;
	agent_flow_see(a, e);
	uint32_t total = be16_to(load16(outer + 4));
	burst_rewrite_l4(ip + IP6_BYTES, ip[6], e->l4_delta);
	memcpy(ip + 24, addrs->dip, IP6_ADDR_BYTES);
	store16(ip + IP6_BYTES + 2, e->dip_port);
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	eth_put(ip - ETH_BYTES, &a->config->ports[port].mac, &gateway, true);
	p->frame = ip - ETH_BYTES;
	p->len = ETH_BYTES + total;
	p->port = port;
	p->verdict = AGENT_TO_VM;
	metering_count_at(a, p->in.candidate, FLOW_INBOUND, total);
	sums->packets++;
	sums->bytes += total;
	return true;
}

// ---- From a VM ----

// Stage 1, of a frame with the type of IPv6 from the VM's MAC address, to no group. There is a configuration.
static HOT_PATH bool outbound_burst6_enter(struct agent *a, struct agent_packet *p, uint32_t beyond_max)
{
	const uint8_t *ip = p->frame + ETH_BYTES;
	uint32_t beyond_min = burst6_beyond_min(p, ETH_BYTES);
	if (__builtin_expect(beyond_min > beyond_max || burst6_packet_bytes(ip, beyond_min) == 0, 0))
		return false;
	struct addr_ref src = agent_lookup_handle(a, ip + 8);
	if (__builtin_expect(
			addr_ref_is_none(src) || agent_config_lookup_dip(a->config, src) != p->port || ip6_is_martian(ip + 24), 0))
		return false;
	p->in.peer = agent_lookup_handle(a, ip + 24);
	p->in.ip.src = src;
	p->in.ip.dst = flow_table_addr_hash(&a->flows, ip + 24);
	burst6_wait(a, p, ip, FLOW_REPLY);
	return true;
}

// Stage 3. `gateway`: NULL when there is none.
static HOT_PATH bool outbound_burst6_forward(struct agent *a, struct agent_packet *p, struct burst_sums *sums)
{
	uint8_t *ip = p->frame + ETH_BYTES;
	struct flow_entry *e = &a->flows.entries[p->in.candidate];
	const struct flow_addrs *addrs = &a->flows.addrs6[p->in.candidate];
	if (__builtin_expect(burst6_is_other_flow(p, ip, e, &e->dip, &e->dip_port), 0))
		return false;
	bool is_usual = ip6_addr_equal(addrs->remote, ip + 24) && !addr_ref_equal(e->vip, e->dip);
	is_usual &= flow_entry_is_steady(e, FLOW_REPLY, burst_tcp_flags(ip + IP6_BYTES, ip[6]));
	const struct mac *gateway = neighbor_table_select(&a->neighbors6, (uint32_t)(p->in.hash >> 32));
	if (__builtin_expect(!is_usual || gateway == NULL, 0))
		return false;
	if (!addr_ref_is_none(p->in.peer) && agent_config_lookup_dip(a->config, p->in.peer) != AGENT_NO_PORT)
		return false; // to a VM of this host
	agent_flow_see(a, e);
	burst_rewrite_l4(ip + IP6_BYTES, ip[6], (uint16_t)~e->l4_delta);
	memcpy(ip + 8, addrs->vip, IP6_ADDR_BYTES);
	store16(ip + IP6_BYTES, e->vip_port);
	eth_put(p->frame, gateway, &a->settings.uplink_mac, true);
	p->verdict = AGENT_TO_UPLINK;
	const uint32_t total = (uint32_t)be16_to(load16(ip + 4)) + IP6_BYTES;
	metering_count_at(a, p->in.candidate, FLOW_REPLY, total);
	sums->packets++;
	sums->bytes += total;
	return true;
}
