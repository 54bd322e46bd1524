// The burst path, which is tried before the scalar one.
//
// Nearly all packets are whole ones of TCP or UDP, without options of IPv4 or extension headers of IPv6, of a flow that is known and goes on. These take the three
// stages of a burst without being parsed into parts: stage 1 looks whether a frame is of that kind in a few comparisons, and hashes;
// stage 3 compares it with the flow's entry and rewrites it. What is any different leaves the path wherever that is found, and goes on as if it had
// never been on it: the path writes nothing before it is sure. So the scalar stages beside it are its twin, which tests compare it with.
// rounds.h has the order of the stages. known.h and syn.h take more kinds of packets, once they are parsed.
// What is counted is summed up in the burst's own struct.
//
// Each function serves both families. IPv6 addresses have handles and hashes (common/packet/addr_ref.h), which stage 1
// looks up and leaves in p->in.ip.src and p->in.ip.dst.
#pragma once

#include "common/packet/martian.h"
#include "hostagent/core/flows/rewrite.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/fastpath/fastpath.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/packet/frame.h"

#define BURST_BEYOND_MAX (UINT16_MAX - AGENT_HEADERS_BYTES) // whatever the MTU: no length overflows
#define BURST_IP4_START_BITS 0xff3f0000000000ffull // version and header length; more fragments and offset

// Returns a MAC address in the lower 48 bits of a word.
static inline uint64_t mac48(const struct mac *m)
{
	return load32(m->bytes) | (uint64_t)load16(m->bytes + 4) << 32;
}

// Returns the last eight bytes of an Ethernet header: the source address and the type.
static inline uint64_t burst_src_and_type(const struct mac *src, bool is_ip6)
{
	return mac48(src) | (uint64_t)be16_from(is_ip6 ? ETHER_IP6 : ETHER_IP4) << 48;
}

FOR_EACH_FAMILY uint32_t burst_header_bytes(bool is_ip6)
{
	return is_ip6 ? IP6_BYTES : IP4_BYTES;
}

FOR_EACH_FAMILY uint8_t burst_protocol(const uint8_t *ip, bool is_ip6)
{
	return ip[is_ip6 ? 6 : 9];
}

// Returns the length of the IP packet, including its header.
FOR_EACH_FAMILY uint32_t burst_total(const uint8_t *ip, bool is_ip6)
{
	return is_ip6 ? (uint32_t)be16_to(load16(ip + 4)) + IP6_BYTES : be16_to(load16(ip + 2));
}

// Returns the length of the shortest packet that the burst path takes: an IP and a TCP header. UDP with less than 12
// bytes of data is rare.
FOR_EACH_FAMILY uint32_t burst_bytes_min(bool is_ip6)
{
	return burst_header_bytes(is_ip6) + (uint32_t)sizeof(struct tcp_header);
}

// Returns by how many bytes the frame, from l3_off on, exceeds the shortest packet. The result is huge if the frame is
// too short, or a large one (agent.h).
FOR_EACH_FAMILY uint32_t burst_beyond_min(const struct agent_packet *p, uint32_t l3_off, bool is_ip6)
{
	return p->len - (l3_off + burst_bytes_min(is_ip6));
}

// Returns the greatest result of burst_beyond_min with which a packet fits this MTU.
FOR_EACH_FAMILY uint32_t burst_beyond_max(uint32_t mtu, bool is_ip6)
{
	if (is_ip6 && mtu > UINT16_MAX - IP6_BYTES) // a second header must not overflow the length
		mtu = UINT16_MAX - IP6_BYTES;
	return mtu > burst_bytes_min(is_ip6) ? mtu - burst_bytes_min(is_ip6) : 0;
}

// Returns true if the packet is TCP or UDP and has its complete header. `content` is the number of bytes by which it is
// longer than a TCP header without options.
// The function has no branch between the two protocols, which could not be predicted.
static HOT_PATH bool burst_has_l4(const uint8_t *l4, uint8_t protocol, uint32_t content)
{
	// One comparison: TCP's options must fit the content, UDP always passes, and other protocols never do.
	enum { BAR = UINT16_MAX + 1 };
	static const uint64_t credit[256] = { [IP_PROTO_TCP] = BAR, [IP_PROTO_UDP] = INT64_MAX };
	const uint32_t option_words = (l4[12] - 0x50u) / 16; // huge if the header is too short
	return __builtin_expect(content + credit[protocol] >= BAR + 4 * (uint64_t)option_words, 1);
}

// Returns true if the packet is of the kind that the burst path takes. Over IPv6, UDP must have a checksum (RFC 8200
// section 8.1).
FOR_EACH_FAMILY bool burst_is_usual(const uint8_t *ip, uint32_t beyond_min, bool is_ip6)
{
	if (__builtin_expect(is_ip6 ? ip[0] >> 4 != 6 : (load64(ip) & BURST_IP4_START_BITS) != 0x45, 0))
		return false;
	const uint32_t content = burst_total(ip, is_ip6) - burst_bytes_min(is_ip6);
	if (__builtin_expect(content > beyond_min, 0)) // too long, or (below 0 is very large) too short
		return false;
	if (is_ip6 && __builtin_expect(load16(ip + IP6_BYTES + 6) < (ip[6] & 1), 0))
		return false;
	return burst_has_l4(ip + burst_header_bytes(is_ip6), burst_protocol(ip, is_ip6), content);
}

// Returns the packet's TCP flags, or 0 for UDP.
FOR_EACH_FAMILY uint8_t burst_tcp_flags(const uint8_t *ip, bool is_ip6)
{
	return ip[burst_header_bytes(is_ip6) + 13] & (uint8_t)((burst_protocol(ip, is_ip6) & 1) - 1);
}

// Returns true if the packet has none of the flags SYN, FIN and RST. That holds for all UDP.
FOR_EACH_FAMILY bool burst_is_data(const uint8_t *ip, bool is_ip6)
{
	return (burst_tcp_flags(ip, is_ip6) & (TCP_SYN | TCP_FIN | TCP_RST)) == 0;
}

// Returns true if the packet is UDP, or TCP with data, which its receiver acknowledges.
FOR_EACH_FAMILY bool burst_has_data(const uint8_t *ip, uint32_t total, bool is_ip6)
{
	const uint32_t l4_off = burst_header_bytes(is_ip6);
	// The upper four bits of that byte are four times the length of TCP's header.
	return ((total - l4_off) * 4 > (ip[l4_off + 12] & 0xf0u)) | (burst_protocol(ip, is_ip6) & 1);
}

// Hashes the packet's key, and marks the packet as waiting for its flow. This ends stage 1.
FOR_EACH_FAMILY void burst_wait(struct agent *a, struct agent_packet *p, const uint8_t *ip,
                                enum flow_direction direction, bool is_ip6)
{
	const struct flow_key key = {
		.addrs = is_ip6 ? p->in.ip.src.value | (uint64_t)p->in.ip.dst.value << 32 : load64(ip + 12),
		.ports = load32(ip + burst_header_bytes(is_ip6)),
		.protocol = burst_protocol(ip, is_ip6),
		.direction = (uint8_t)direction,
	};
	p->in.hash = flow_table_hash(&a->flows, &key);
	p->wait = is_ip6 ? WAIT_BURST6 : WAIT_BURST;
	p->reason = DROP_NONE;
}

// Returns true if the packet's candidate entry `e` has another key than the packet.
FOR_EACH_FAMILY bool burst_is_other_flow(const struct agent *a, const struct agent_packet *p, const uint8_t *ip,
                                         const struct flow_entry *e, enum flow_direction direction, bool is_ip6)
{
	const bool is_reply = direction == FLOW_REPLY;
	const uint64_t addrs = is_ip6 ? load64(&p->in.ip.src) : load64(ip + 12);
	if (__builtin_expect(addrs != load64(is_reply ? &e->dip : &e->remote), 0))
		return true;
	const uint32_t ports = load32(ip + burst_header_bytes(is_ip6));
	if (__builtin_expect(ports != load32(is_reply ? &e->dip_port : &e->remote_port), 0))
		return true;
	if (__builtin_expect(burst_protocol(ip, is_ip6) != e->protocol, 0))
		return true;
	return is_ip6 && !ip6_addr_equal(a->flows.addrs6[p->in.candidate].remote, ip + (is_reply ? 24 : 8));
}

// Fills in p->ip, which the scalar stages need, for a packet on the burst path that begins `l3_off` into its frame.
FOR_EACH_FAMILY void burst_parse(struct packet *p, uint32_t l3_off, bool is_ip6)
{
	const uint8_t *ip = p->frame + l3_off;
	const uint8_t *l4 = ip + burst_header_bytes(is_ip6);
	p->ip.l3_off = (uint16_t)l3_off;
	p->ip.l4_off = (uint16_t)(l3_off + burst_header_bytes(is_ip6));
	p->ip.l3_bytes = (uint16_t)burst_total(ip, is_ip6);
	p->ip.protocol = burst_protocol(ip, is_ip6);
	p->ip.tcp_flags = burst_tcp_flags(ip, is_ip6);
	if (!is_ip6) {
		p->ip.src = addr_ref_of_ip4(load32(ip + 12));
		p->ip.dst = addr_ref_of_ip4(load32(ip + 16));
	}
	p->ip.src_port = load16(l4);
	p->ip.dst_port = load16(l4 + 2);
	p->ip.is_ip6 = is_ip6;
	p->ip.reserved = 0;
	p->ip.fragment_off = 0;
}

// Applies a delta to a checksum like checksum_apply, for which GCC needs three times as many instructions.
static HOT_PATH be16 burst_checksum_apply(be16 checksum, uint16_t delta)
{
#ifdef __x86_64__
	__asm__("sub %1, %0\n\tsbb $0, %0" : "+r"(checksum) : "r"(delta) : "cc");
	return checksum;
#else
	return checksum_apply(checksum, delta);
#endif
}

// Updates the TCP or UDP checksum like rewrite_l4, but without a branch on the protocol. The caller writes the ports.
static HOT_PATH void burst_rewrite_l4(uint8_t *l4, uint8_t protocol, uint16_t l4_delta)
{
	const uint16_t is_udp = protocol & 1;
	uint8_t *l4_checksum = l4 + 22 - (protocol & ~(size_t)1); // 16 for TCP, and 6 for UDP
	const be16 before = load16(l4_checksum);
	// RFC 768: 0 says that there is none, and a sum of 0 is sent as 0xffff.
	if (__builtin_expect(before < is_udp, 0))
		return;
	const be16 after = burst_checksum_apply(before, l4_delta);
	store16(l4_checksum, (be16)(after - (after < is_udp)));
}

// Replaces an inbound packet's destination or a reply's source. `d` is that of the inbound direction.
FOR_EACH_FAMILY void burst_rewrite_addr(const struct agent *a, uint8_t *ip, struct addr_ref addr, struct flow_deltas d,
                                        enum flow_direction direction, bool is_ip6)
{
	const bool is_reply = direction == FLOW_REPLY;
	const uint16_t sign = is_reply ? UINT16_MAX : 0;
	burst_rewrite_l4(ip + burst_header_bytes(is_ip6), burst_protocol(ip, is_ip6), d.l4 ^ sign);
	if (is_ip6) {
		memcpy(ip + (is_reply ? 8 : 24), agent_addr6(a, addr), IP6_ADDR_BYTES);
	} else {
		store16(ip + 10, burst_checksum_apply(load16(ip + 10), d.ip ^ sign));
		store32(ip + (is_reply ? 12 : 16), addr_ref_ip4(addr));
	}
}

// Returns true if the VM port is open, and an IP packet of `total` bytes fits its MTU.
static HOT_PATH bool burst_port_takes(const struct agent *a, size_t port, uint32_t total)
{
	return a->port_is_open[port] && total - 1 <= a->port_mtu[port] - 1u; // an MTU of 0 is no limit
}

// Writes the Ethernet header in front of the packet at `ip`, and gives it the verdict AGENT_TO_VM for `port`.
static HOT_PATH void burst_give(const struct agent *a, struct agent_packet *p, uint8_t *ip, uint32_t total,
                                uint16_t port, bool is_ip6)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	static_assert(offsetof(struct agent_vm_port, mac) + 8 <= sizeof(struct agent_vm_port), "one word is read");
	store64(ip - ETH_BYTES, load64(&a->config->ports[port].mac)); // the next store overwrites its last two bytes
	store64(ip - ETH_BYTES + MAC_BYTES, burst_src_and_type(&gateway, is_ip6));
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
