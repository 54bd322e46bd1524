// The burst path, which is tried before the scalar one.
//
// Nearly all packets are whole ones of TCP or UDP, without options of IPv4 or extension headers of IPv6, of a flow that is known and goes on. These take the three
// stages of a burst without being parsed into parts: stage 1 looks whether a frame is of that kind in a few comparisons, and hashes;
// stage 3 compares it with the flow's entry and rewrites it. What is any different leaves the path wherever that is found, and goes on as if it had
// never been on it: the path writes nothing before it is sure. So the scalar stages beside it are its twin, which tests compare it with.
// rounds.h has the order of the stages. known.h and syn.h take more kinds of packets, once they are parsed.
// What is counted is summed up in the burst's own struct.
#pragma once

#include "common/packet/martian.h"
#include "hostagent/core/flows/rewrite.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/fastpath/fastpath.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/packet/frame.h"

enum { BURST_PACKET_BYTES_MIN = IP4_BYTES + 20 }; // with a TCP header: UDP with less than 12 bytes of data is seldom

// How much longer than the least one a packet may be that goes where this MTU is. Large frames (agent.h) are longer in any case.
static inline uint32_t burst_beyond_max(uint32_t mtu, uint32_t least)
{
	return mtu > least ? mtu - least : 0;
}

#define BURST_BEYOND_MAX (UINT16_MAX - AGENT_HEADERS_BYTES) // whatever the MTU: no length overflows
#define BURST_PROTOCOLS (1u << IP_PROTO_TCP | 1u << IP_PROTO_UDP)
#define BURST_IP4_START_BITS 0xff3f0000000000ffull // version and header length; more fragments and offset

static inline uint64_t mac48(const struct mac *m)
{
	return load32(m->bytes) | (uint64_t)load16(m->bytes + 4) << 32;
}

// TCP or UDP, with all of its header? `content`: by how many bytes it is longer than the header of TCP.
static HOT_PATH bool burst_has_l4(const uint8_t *l4, uint32_t protocol, uint32_t content)
{
	if (__builtin_expect(protocol > 31 || (BURST_PROTOCOLS >> protocol & 1) == 0, 0))
		return false;
	// The words of TCP options, in the upper four bits. In a UDP packet (the protocol is odd) the byte is payload, and a branch
	// on it could not be predicted.
	uint32_t options = l4[12] - 0x50u;
	uint32_t options_max = (content * 4 | 15) | -(protocol & 1);
	return __builtin_expect(options <= options_max, 1);
}

// The total length of a packet of the path's kind; 0: it is none. `beyond_min`: by how much it may be longer than BURST_PACKET_BYTES_MIN.
static HOT_PATH uint32_t burst_packet_bytes(const uint8_t *ip, uint32_t beyond_min)
{
	if (__builtin_expect((load64(ip) & BURST_IP4_START_BITS) != 0x45, 0))
		return 0;
	uint32_t total = be16_to(load16(ip + 2));
	uint32_t content = total - BURST_PACKET_BYTES_MIN;
	if (__builtin_expect(content > beyond_min, 0)) // too long, or (below 0 is very large) too short
		return 0;
	return burst_has_l4(ip + IP4_BYTES, ip[9], content) ? total : 0;
}

// The flags of TCP; 0 of UDP.
static inline uint8_t burst_tcp_flags(const uint8_t *l4, uint8_t protocol)
{
	return l4[13] & (uint8_t)((protocol & 1) - 1);
}

FOR_EACH_FAMILY uint32_t burst_total(const uint8_t *ip, bool is_ip6)
{
	return is_ip6 ? (uint32_t)be16_to(load16(ip + 4)) + IP6_BYTES : be16_to(load16(ip + 2));
}

// Without SYN, FIN and RST?
static inline bool burst_is_data(const uint8_t *l4, uint8_t protocol)
{
	return (burst_tcp_flags(l4, protocol) & (TCP_SYN | TCP_FIN | TCP_RST)) == 0;
}

// Has it data, which its receiver acknowledges?
static inline bool burst_has_data(const uint8_t *ip, uint32_t total)
{
	// The upper four bits of that byte are four times the length of TCP's header.
	return ((total - IP4_BYTES) * 4 > (ip[IP4_BYTES + 12] & 0xf0u)) | (ip[9] & 1);
}

// Stage 1 ends: the packet waits for the flow of that key.
static HOT_PATH void burst_wait(struct agent *a, struct agent_packet *p, const uint8_t *ip,
                                enum flow_direction direction)
{
	struct flow_key key = {
		.addrs = load64(ip + 12), .ports = load32(ip + 20), .protocol = ip[9], .direction = (uint8_t)direction
	};
	p->wait = WAIT_BURST;
	p->reason = DROP_NONE;
	p->in.hash = flow_table_hash(&a->flows, &key);
}

// Is it another flow? `addrs`, `ports`: where its key begins in the entry.
static HOT_PATH bool burst_is_other_flow(const uint8_t *ip, const struct flow_entry *e, const void *addrs,
                                         const void *ports)
{
	return load64(ip + 12) != load64(addrs) || load32(ip + 20) != load32(ports) || ip[9] != e->protocol;
}

// What the scalar stages know of a packet on the path, `l3_off` into its frame.
static HOT_PATH void burst_parse(struct packet *p, uint32_t l3_off)
{
	const uint8_t *ip = p->frame + l3_off;
	p->ip = (struct parsed){ .l3_off = (uint16_t)l3_off,
		                     .l4_off = (uint16_t)(l3_off + IP4_BYTES),
		                     .l3_bytes = be16_to(load16(ip + 2)),
		                     .protocol = ip[9],
		                     .tcp_flags = burst_tcp_flags(ip + IP4_BYTES, ip[9]),
		                     .src = addr_ref_of_ip4(load32(ip + 12)),
		                     .dst = addr_ref_of_ip4(load32(ip + 16)),
		                     .src_port = load16(ip + 20),
		                     .dst_port = load16(ip + 22) };
}

// As checksum_apply, for which GCC needs three times as many instructions.
static HOT_PATH be16 burst_checksum_apply(be16 checksum, uint16_t delta)
{
#ifdef __x86_64__
	__asm__("sub %1, %0\n\tsbb $0, %0" : "+r"(checksum) : "r"(delta) : "cc");
	return checksum;
#else
	return checksum_apply(checksum, delta);
#endif
}

// As rewrite_l4, without a branch on the protocol: ports are the caller's to write.
static HOT_PATH void burst_rewrite_l4(uint8_t *l4, uint8_t protocol, uint16_t l4_delta)
{
	const size_t is_udp = protocol & 1;
	uint8_t *l4_checksum = l4 + 16 - 10 * is_udp;
	const be16 before = load16(l4_checksum);
	be16 after = burst_checksum_apply(before, l4_delta);
	// RFC 768: 0 says that there is none, and a sum of 0 is sent as 0xffff.
	if (__builtin_expect((before < after ? before : after) < (uint16_t)is_udp, 0))
		after = before == 0 ? 0 : 0xffff;
	store16(l4_checksum, after);
}

// As rewrite_inbound and rewrite_reply, but for addresses and ports.
static HOT_PATH void burst_rewrite_checksums(uint8_t *ip, uint16_t ip_delta, uint16_t l4_delta)
{
	burst_rewrite_l4(ip + IP4_BYTES, ip[9], l4_delta);
	store16(ip + 10, burst_checksum_apply(load16(ip + 10), ip_delta));
}

static HOT_PATH bool burst_port_takes(const struct agent *a, size_t port, uint32_t total)
{
	return a->port_is_open[port] && total - 1 <= a->port_mtu[port] - 1u; // an MTU of 0 is no limit
}

// The packet at `ip` goes to a VM.
static HOT_PATH void burst_give(const struct agent *a, struct agent_packet *p, uint8_t *ip, uint32_t total,
                                uint16_t port, bool is_ip6)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	memcpy(ip - ETH_BYTES, &a->config->ports[port].mac, MAC_BYTES);
	store64(ip - ETH_BYTES + MAC_BYTES, mac48(&gateway) | (uint64_t)be16_from(is_ip6 ? ETHER_IP6 : ETHER_IP4) << 48);
	p->frame = ip - ETH_BYTES;
	p->len = ETH_BYTES + total;
	p->port = port;
	p->verdict = AGENT_TO_VM;
}

// What a burst has done on the path; both ways use what they need.
struct burst_sums {
	uint64_t packets;
	uint64_t bytes;
	uint64_t direct_packets; // by Fastpath, of VMs
	uint64_t direct_bytes;
};
