// The burst path from the uplink to a VM (burst.h).
#pragma once

#include "hostagent/core/chain/chain.h"
#include "hostagent/core/path/burst/burst.h"
#include "hostagent/core/path/burst/ip6.h"

enum { INBOUND_BURST_L3 = ETH_BYTES + ENCAP_BYTES }; // where the inner packet begins

// What is constant for a burst.
struct inbound_burst {
	__m256i want; // what the first 32 bytes of a frame must be,
	__m256i mask; // where these bits are set
	uint32_t beyond_max; // by which a frame may be longer than the least one: every VM takes what is inside
	uint32_t beyond6_max; // the same of IPv6
	struct addr_ref host; // its IPv4 address, unless that is a DIP
};

static inline struct inbound_burst inbound_burst_of(const struct agent *a)
{
	uint64_t type_and_version = (uint64_t)be16_from(ETHER_IP4) << 32 | 0x45ull << 48;
	const struct addr_ref host = addr_ref_of_ip4(a->settings.address);
	return (struct inbound_burst){
		.want = _mm256_set_epi64x(0, (long long)IP_PROTO_IPIP << 56, (long long)type_and_version,
		                          (long long)mac48(&a->settings.uplink_mac)),
		// destination MAC; Ethernet type, version and header length; more fragments, offset and protocol
		.mask = _mm256_set_epi64x(0, (long long)0xff00ff3f00000000ull, 0xffffffll << 32, (long long)MAC48),
		.beyond_max = burst_beyond_max(a->least_vm_mtu, BURST_PACKET_BYTES_MIN),
		.beyond6_max = burst6_beyond_max(a->least_vm_mtu),
		.host = agent_config_is_machine(a->config, host) ? ADDR_REF_NONE : host,
	};
}

// Stage 1: the length of the packet inside. 0: the frame is not for the path. There is a configuration.
static HOT_PATH uint32_t inbound_burst_read(const struct agent *a, const struct inbound_burst *r,
                                            const struct agent_packet *p)
{
	const uint8_t *d = p->frame;
	uint32_t beyond_min = p->len - (INBOUND_BURST_L3 + BURST_PACKET_BYTES_MIN);
	if (__builtin_expect(beyond_min > r->beyond_max, 0)) // or too short
		return 0;
	__m256i is_other = _mm256_xor_si256(_mm256_loadu_si256((const __m256i *)(const void *)d), r->want);
	if (__builtin_expect(!_mm256_testz_si256(is_other, r->mask), 0))
		return 0;
	if (__builtin_expect((load64(d + ETH_BYTES) & ecn_missing(load64(d + INBOUND_BURST_L3), IP4_ECN_BITS)) != 0, 0))
		return 0;
	uint32_t total = burst_packet_bytes(d + INBOUND_BURST_L3, beyond_min);
	if (__builtin_expect(total == 0 || be16_to(load16(d + ETH_BYTES + 2)) != total + ENCAP_BYTES, 0))
		return 0;
	struct addr_ref dip = addr_ref_of_ip4(load32(d + ETH_BYTES + 16));
	if (__builtin_expect(addr_ref_equal(dip, r->host) || addr_ref_is_ip6(dip), 0))
		return 0;
	if (__builtin_expect(!agent_config_is_encap_source(a->config, load32(d + ETH_BYTES + 12)), 0))
		return 0;
	return total;
}

// A packet came direct. The entry is written to only when the VM waited for it.
static HOT_PATH void inbound_burst_hear(struct agent *a, struct flow_entry *e, uint32_t total)
{
	struct fastpath_vip *vip = fastpath_vip_of(a->fastpath, e->vip);
	if (e->waits_ms != 0)
		e->waits_ms = 0;
	counter_add(&vip->packets, 1);
	counter_add(&vip->bytes, total);
}

// Stage 3. False: it leaves the path, as it came.
static HOT_PATH bool inbound_burst_deliver(struct agent *a, struct agent_packet *p, struct burst_sums *sums)
{
	uint8_t *d = p->frame;
	uint8_t *ip = d + INBOUND_BURST_L3;
	struct flow_entry *e = &a->flows.entries[p->in.candidate];
	if (__builtin_expect(burst_is_other_flow(ip, e, &e->remote, &e->remote_port), 0))
		return false;
	uint32_t total = be16_to(load16(ip + 2));
	be16 mark = load16(d + ETH_BYTES + 4);
	uint16_t port = agent_config_lookup_dip(a->config, e->dip);
	bool is_usual = addr_ref_equal(e->dip, addr_ref_of_ip4(load32(d + ETH_BYTES + 16))) &&
	                (mark & be16_from(CHAIN_MARKS_DETOUR)) == 0;
	is_usual &= flow_entry_is_steady_or_packed(e, FLOW_INBOUND, burst_tcp_flags(ip + IP4_BYTES, ip[9]));
	if (__builtin_expect(!is_usual || port == AGENT_NO_PORT || !a->port_is_open[port], 0))
		return false;
	struct flow_deltas deltas;
	if (!flow_entry_is_packed(e)) {
		agent_flow_see(a, e);
		deltas = flow_entry_deltas(e);
	} else {
		if (__builtin_expect(mark != be16_from(FASTPATH_MARK), 0))
			return false;
		inbound_burst_hear(a, e, total);
		flow_entry_see(&a->flows, e);
		deltas = flow_entry_make_deltas4(e);
	}
	metering_count_at(a, p->in.candidate, FLOW_INBOUND, total);
	burst_rewrite_checksums(ip, deltas.ip, deltas.l4);
	store32(ip + 16, addr_ref_ip4(e->dip));
	store16(ip + 22, e->dip_port);
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	eth_put(ip - ETH_BYTES, &a->config->ports[port].mac, &gateway, false);
	p->frame = ip - ETH_BYTES;
	p->len = ETH_BYTES + total;
	p->port = port;
	p->verdict = AGENT_TO_VM;
	sums->packets++;
	sums->bytes += total;
	return true;
}
