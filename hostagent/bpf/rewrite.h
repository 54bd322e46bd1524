// Rewrites the addresses and ports of a packet, with its checksums.
#pragma once

#include "common/bpf/lib/parse.h"

enum {
	UDP_CHECKSUM = offsetof(struct udp_header, checksum),
	TCP_CHECKSUM = offsetof(struct tcp_header, checksum),
	ICMP_CHECKSUM = offsetof(struct icmp_header, checksum),
};

// Writes the source or destination of the IP header at `off`, and corrects IPv4's header checksum.
// Returns the difference for other checksums that cover the address.
static __always_inline __u32 write_addr(struct __sk_buff *skb, __u32 off, struct packet *p, bool is_src,
                                        struct shared_addr to)
{
	const __u32 difference = bpf_csum_diff(is_src ? p->src.words : p->dst.words, sizeof to, to.words, sizeof to, 0);
	if (p->is_ip6) {
		off += is_src ? offsetof(struct ipv6hdr, saddr) : offsetof(struct ipv6hdr, daddr);
		bpf_skb_store_bytes(skb, off, &to, sizeof to, BPF_F_RECOMPUTE_CSUM); // no header checksum makes up for it
	} else {
		bpf_l3_csum_replace(skb, off + offsetof(struct iphdr, check), 0, difference, 0);
		off += is_src ? offsetof(struct iphdr, saddr) : offsetof(struct iphdr, daddr);
		bpf_skb_store_bytes(skb, off, &to.words[3], sizeof to.words[3], 0);
	}
	return difference;
}

static __always_inline void fix_l4_checksum(struct __sk_buff *skb, const struct packet *p, __u32 difference)
{
	if (p->fragment == LATER_FRAGMENT)
		return;
	if (p->protocol == IPPROTO_TCP)
		bpf_l4_csum_replace(skb, p->l4_off + TCP_CHECKSUM, 0, difference, BPF_F_PSEUDO_HDR);
	else if (p->protocol == IPPROTO_UDP)
		bpf_l4_csum_replace(skb, p->l4_off + UDP_CHECKSUM, 0, difference, BPF_F_PSEUDO_HDR | BPF_F_MARK_MANGLED_0);
	else if (p->protocol == IPPROTO_ICMPV6)
		bpf_l4_csum_replace(skb, p->l4_off + ICMP_CHECKSUM, 0, difference, BPF_F_PSEUDO_HDR);
}

// Writes the ports of a TCP or UDP packet, and corrects its checksum. `ports` has both, as the wire has them.
static __always_inline void write_ports(struct __sk_buff *skb, struct packet *p, __u32 ports)
{
	const __u32 before = join_ports(p->l4.src_port, p->l4.dst_port);
	if (ports == before)
		return;
	if (p->protocol == IPPROTO_TCP)
		bpf_l4_csum_replace(skb, p->l4_off + TCP_CHECKSUM, before, ports, sizeof ports);
	else
		bpf_l4_csum_replace(skb, p->l4_off + UDP_CHECKSUM, before, ports, sizeof ports | BPF_F_MARK_MANGLED_0);
	bpf_skb_store_bytes(skb, p->l4_off, &ports, sizeof ports, 0);
}

static __always_inline __u32 fold_sum(__u64 sum)
{
	sum = (sum & UINT32_MAX) + (sum >> 32);
	return sum + (sum >> 32);
}

// Rewrites one address and both ports of a TCP or UDP packet whose IPv4 header has no options. Each helper costs as
// much as all the arithmetic, so this writes the header's checksum, the addresses and the ports together.
__noinline int translate_ip4(struct __sk_buff *skb, __be32 addr, __u32 ports, int is_src)
{
	struct {
		__u8 ttl;
		__u8 protocol;
		__u16 checksum;
		__be32 src;
		__be32 dst;
		__u32 ports;
	} h __attribute__((aligned(8)));
	const __u32 off = ETH_BYTES + offsetof(struct iphdr, ttl);
	if (!LOAD(skb, off, &h))
		return 0;
	const __be32 before = is_src ? h.src : h.dst;
	const __u32 l4_checksum = ETH_BYTES + IP4_BYTES + (h.protocol == IPPROTO_TCP ? TCP_CHECKSUM : UDP_CHECKSUM);
	const __u32 flags = h.protocol == IPPROTO_TCP ? 0 : BPF_F_MARK_MANGLED_0;
	if (ports != h.ports)
		bpf_l4_csum_replace(skb, l4_checksum, h.ports, ports, sizeof ports | flags);
	else if (addr == before)
		return 0;
	if (addr != before) {
		const __u32 difference = fold_sum((__u64)~before + addr);
		const __u32 sum = fold_sum((__u64)difference + (__u16)~h.checksum);
		h.checksum = ~(sum + (sum << 16 | sum >> 16)) >> 16;
		bpf_l4_csum_replace(skb, l4_checksum, 0, difference, BPF_F_PSEUDO_HDR | flags);
	}
	h.src = is_src ? addr : h.src;
	h.dst = is_src ? h.dst : addr;
	h.ports = ports;
	bpf_skb_store_bytes(skb, off, &h, sizeof h, 0);
	return 0;
}

SUBPROGRAM int translate_any(struct __sk_buff *skb, struct packet *p, const struct shared_addr *addr, __u32 ports,
                             int is_src)
{
	if (p == nullptr || addr == nullptr)
		return 0;
	if (!addr_equal(is_src ? &p->src : &p->dst, addr))
		fix_l4_checksum(skb, p, write_addr(skb, ETH_BYTES, p, is_src, *addr));
	write_ports(skb, p, ports);
	return 0;
}

// Corrects a NIC's sum of a packet that gets these ports, if it has no checksum that makes up for them.
static __always_inline void adjust_nic_sum(struct __sk_buff *skb, const struct packet *p, __u32 ports)
{
	const __be16 udp_checksum = p->l4.echo_sequence; // they lie in the same place
	if (p->protocol == IPPROTO_UDP && udp_checksum == 0)
		bpf_csum_update(skb, fold_sum((__u64)~join_ports(p->l4.src_port, p->l4.dst_port) + ports));
}

// Rewrites the source or destination address and both ports of a TCP or UDP packet, and updates `p`.
static __always_inline void translate(struct __sk_buff *skb, struct packet *p, const struct shared_addr *addr,
                                      __u32 ports, bool is_src)
{
	adjust_nic_sum(skb, p, ports);
	if (p->l4_off == ETH_BYTES + IP4_BYTES)
		translate_ip4(skb, addr->words[3], ports, is_src);
	else
		translate_any(skb, p, addr, ports, is_src);
	*(is_src ? &p->src : &p->dst) = *addr;
	__builtin_memcpy(&p->l4, &ports, sizeof ports);
}

// Replaces the client's address when the machine is both client and server of a connection, also in the packet that an
// ICMP error quotes.
// The kernel would refuse a packet from its own address, and would deliver the reply without passing any interface of
// ours.
static __always_inline void hairpin_replace(struct __sk_buff *skb, struct packet *p, bool is_src, struct shared_addr to)
{
	struct packet quoted = {};
	fix_l4_checksum(skb, p, write_addr(skb, ETH_BYTES, p, is_src, to));
	if (!parse_quoted(skb, p, &quoted))
		return;
	const bool quotes_client = is_src ? addr_equal(&quoted.dst, &p->src) : addr_equal(&quoted.src, &p->dst);
	if (quotes_client)
		fix_l4_checksum(skb, p, write_addr(skb, p->l4_off + ICMP_BYTES, &quoted, !is_src, to));
}
