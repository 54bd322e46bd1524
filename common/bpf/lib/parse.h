// Parses a frame's headers for the filters.
#pragma once

#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <stddef.h>

#include <bpf/bpf_endian.h>

#include "common/bpf/lib/clock.h"
#include "common/bpf/lib/frame.h"
#include "common/bpf/lib/maps.h"
#include "common/packet/icmp_error.h"

#pragma clang diagnostic ignored "-Wmissing-prototypes" // the kernel calls the global functions

SET_BY_LOADER struct shared_settings settings SEC(".rodata.settings");

enum { ICMP_BYTES = sizeof(struct icmp_header), EXTENSIONS_MAX = 3, VLAN_ID_MASK = 0xfff };
enum fragment { WHOLE, FIRST_FRAGMENT, LATER_FRAGMENT };

struct ethernet {
	__u16 dst[3];
	__u16 src[3];
};

struct ethernet_header {
	struct ethernet macs;
	__be16 type;
};

struct packet {
	union {
		struct {
			struct shared_addr src;
			struct shared_addr dst;
		};
		__u64 addrs[4];
	};
	__u32 is_ip6;
	__u32 protocol;
	__u32 l4_off;
	__u32 fragment; // enum fragment
	union { // all 0 if the packet does not have these bytes
		struct {
			__be16 src_port;
			__be16 dst_port;
		};
		struct {
			__u8 type;
			__u8 code;
			__be16 checksum;
			__be16 echo_id;
			__be16 echo_sequence;
		};
	} l4;
	__u32 fragment_id;
	__u32 record; // at an agent: 1 + the place of its flow's record (common/bpf/cache/records.h), or 0
};

struct segment {
	__be32 ports;
	__be32 seq;
	__be32 ack;
	__u8 data_offset;
	__u8 flags;
};

static __always_inline bool has_type(const struct __sk_buff *skb, __u16 ether_type)
{
	return protocol_of(skb) == bpf_htons(ether_type);
}

static __always_inline struct shared_addr addr_of_ip4(__be32 addr)
{
	return (struct shared_addr){ { 0, 0, bpf_htonl(0xffff), addr } };
}

// Returns the second 64-bit word of a mapped IPv4 address. A CPU stalls when it loads a word that it has just stored in
// halves.
static __always_inline __u64 mapped_word(__be32 addr)
{
	return (__u64)addr << 32 | bpf_htonl(0xffff);
}

static __always_inline bool addr_is_ip6(const struct shared_addr *a)
{
	return (a->words[0] | a->words[1]) != 0 || a->words[2] != bpf_htonl(0xffff);
}

static __always_inline bool addr_equal(const struct shared_addr *a, const volatile struct shared_addr *b)
{
	if (__builtin_expect(a->words[3] != b->words[3], true))
		return false;
	return ((a->words[0] ^ b->words[0]) | (a->words[1] ^ b->words[1]) | (a->words[2] ^ b->words[2])) == 0;
}

static __always_inline bool mac_equal(const __u16 *a, const volatile __u16 *b)
{
	return a[2] == b[2] && a[1] == b[1] && a[0] == b[0];
}

static __always_inline void load_l4(struct frame f, __u32 off, struct packet *p)
{
	__u64 spare;
	const __u64 *l4 = HEADER(f, off, &spare);
	if (l4 != nullptr)
		__builtin_memcpy(&p->l4, l4, sizeof p->l4);
}

static __always_inline bool load_ip4(struct frame f, __u32 off, struct packet *p)
{
	struct iphdr spare;
	const struct iphdr *ip = HEADER(f, off, &spare);
	if (ip == nullptr)
		return false;
	p->addrs[1] = mapped_word(ip->saddr);
	p->addrs[3] = mapped_word(ip->daddr);
	p->protocol = ip->protocol;
	p->l4_off = off + ip->ihl * 4;
	p->fragment_id = (__u32)ip->protocol << 16 | ip->id;
	if ((ip->frag_off & bpf_htons(IP4_OFFSET_MASK)) != 0) {
		p->fragment = LATER_FRAGMENT;
		return true;
	}
	if ((ip->frag_off & bpf_htons(IP4_MORE_FRAGMENTS)) != 0)
		p->fragment = FIRST_FRAGMENT;
	load_l4(f, p->l4_off, p);
	return true;
}

struct extension_header {
	__u8 next;
	__u8 length;
	__be16 fragment_offset;
	__u32 fragment_id;
};

static __always_inline bool has_options6(const struct packet *p)
{
	return p->protocol == IPPROTO_HOPOPTS || p->protocol == IPPROTO_DSTOPTS;
}

// Advances `p` past IPv6 options and a fragment header, and reads the start of the L4 header.
// It always copies, which leaves the verifier fewer paths.
SUBPROGRAM int skip_extensions(struct __sk_buff *skb, struct packet *p)
{
	struct extension_header h;
	if (p == nullptr)
		return false;
#pragma unroll
	for (int i = 0; i < EXTENSIONS_MAX; i++) {
		if (!has_options6(p) || bpf_skb_load_bytes(skb, p->l4_off, &h, sizeof h) != 0)
			break;
		p->protocol = h.next;
		p->l4_off += (h.length + 1) * 8;
	}
	if (p->protocol == IPPROTO_FRAGMENT && bpf_skb_load_bytes(skb, p->l4_off, &h, sizeof h) == 0) {
		p->protocol = h.next;
		p->l4_off += sizeof h;
		p->fragment = (h.fragment_offset & bpf_htons(IP6_OFFSET_MASK)) != 0 ? LATER_FRAGMENT : FIRST_FRAGMENT;
		p->fragment_id = h.fragment_id;
	}
	if (p->fragment != LATER_FRAGMENT)
		bpf_skb_load_bytes(skb, p->l4_off, &p->l4, sizeof p->l4);
	return true;
}

// Parses the IPv6 packet at `off` into `p`. Returns false if the frame is too short. Under XDP, it also returns false
// for options or a fragment header, which tc must handle.
static __always_inline bool load_ip6(struct frame f, __u32 off, struct packet *p)
{
	__u8 next;
	if (!LOAD_FROM(f, off + offsetof(struct ipv6hdr, saddr), &p->addrs))
		return false;
	if (!LOAD_FROM(f, off + offsetof(struct ipv6hdr, nexthdr), &next))
		return false;
	p->protocol = next;
	p->l4_off = off + IP6_BYTES;
	if (has_options6(p) || p->protocol == IPPROTO_FRAGMENT)
		return !f.is_xdp && skip_extensions(f.skb, p);
	load_l4(f, off + IP6_BYTES, p);
	return true;
}

static __always_inline bool parse_packet(struct frame f, __u32 off, bool is_ip6, struct packet *p)
{
	*p = (struct packet){ .is_ip6 = is_ip6 };
	return is_ip6 ? load_ip6(f, off, p) : load_ip4(f, off, p);
}

static __always_inline bool parse_ip(struct __sk_buff *skb, __u32 off, int is_ip6, struct packet *p)
{
	return parse_packet(TC_FRAME(skb), off, is_ip6, p);
}

static __always_inline bool parse_frame(struct __sk_buff *skb, struct packet *p)
{
	if (has_type(skb, ETH_P_IP))
		return parse_ip(skb, ETH_BYTES, false, p);
	return has_type(skb, ETH_P_IPV6) && parse_ip(skb, ETH_BYTES, true, p);
}

static __always_inline bool is_icmp_error(const struct packet *p)
{
	if (p->protocol == IPPROTO_ICMPV6)
		return icmp6_type_is_error(p->l4.type);
	return p->protocol == IPPROTO_ICMP && icmp_type_is_error(p->l4.type);
}

// Parses the packet that an ICMP error quotes. Returns false if `p` is no ICMP error, or if the quote is too short.
static __always_inline bool parse_quoted(struct __sk_buff *skb, const struct packet *p, struct packet *quoted)
{
	if (!is_icmp_error(p))
		return false;
	return parse_ip(skb, p->l4_off + ICMP_BYTES, (int)p->is_ip6, quoted);
}

static __always_inline bool is_advertisement(const struct packet *p)
{
	return p->protocol == IPPROTO_ICMPV6 && p->l4.type == ICMP6_NEIGHBOR_ADVERTISEMENT;
}

static __always_inline bool is_nd(const struct packet *p)
{
	if (p->protocol != IPPROTO_ICMPV6)
		return false;
	return p->l4.type == ICMP6_NEIGHBOR_SOLICITATION || p->l4.type == ICMP6_NEIGHBOR_ADVERTISEMENT;
}

// Returns true if the frame has a VLAN ID, and so belongs to another interface on top of this one.
static __always_inline bool is_tagged(const struct __sk_buff *skb)
{
	return skb->vlan_present && (skb->vlan_tci & VLAN_ID_MASK) != 0;
}

// Returns the size of an IP header of the packet's family, without options.
static __always_inline __u32 ip_bytes(const struct packet *p)
{
	return p->is_ip6 ? IP6_BYTES : IP4_BYTES;
}

static __always_inline bool is_udp_to(const struct packet *p, __u16 port)
{
	return p->protocol == IPPROTO_UDP && p->fragment == WHOLE && p->l4.dst_port == bpf_htons(port);
}

static __always_inline bool is_syn(const struct segment *s)
{
	return (s->flags & (TCP_SYN | TCP_ACK)) == TCP_SYN;
}

static __always_inline bool has_ports(const struct packet *p)
{
	return p->protocol == IPPROTO_TCP || p->protocol == IPPROTO_UDP;
}

// Returns both ports as one word, in the order of the wire.
static __always_inline __u32 join_ports(__be16 src_port, __be16 dst_port)
{
	return src_port | (__u32)dst_port << 16;
}

// Returns the address of one family from a pair in the settings. Older verifiers refuse an index that they cannot
// bound.
static __always_inline struct shared_addr of_family(const volatile struct shared_addr addrs[2], __u32 is_ip6)
{
	return is_ip6 ? addrs[1] : addrs[0];
}
