// Puts a packet into a tunnel. It is the twin of mux/core/path/encapsulate.c.
#pragma once

#include "common/bpf/lib/addresses.h"
#include "common/bpf/lib/flow_info.h"
#include "common/packet/encap.h"

struct tunnel_dst {
	alignas(8) struct shared_addr to;
	__u32 mark;
	__u8 had_others;
	__u8 is_pinned;
	__u8 is_of_endpoint; // a bucket table has chosen it
};

struct tunnel {
	struct tunnel_dst dst;
	alignas(8) struct shared_addr from;
	__u32 source_number; // counts the outer sources from 1; 0: the machine's address
	__u16 tos;
	__u16 ttl;
	union { // the next hop's MAC address; 0: the kernel must find it
		__u64 gateway;
		__u16 gateway_mac[3];
	};
};

static __always_inline void write_ethernet(struct ethernet_header *e, bool is_ip6, const __u16 *mac)
{
#pragma unroll
	for (int i = 0; i < 3; i++) {
		e->macs.dst[i] = mac[i];
		e->macs.src[i] = settings.mac[i];
	}
	e->type = is_ip6 ? bpf_htons(ETH_P_IPV6) : bpf_htons(ETH_P_IP);
}

static __always_inline FLATTEN void write_outer(struct frame f, __u8 *ip, const struct tunnel *t, bool is_ip6,
                                                __u32 inner_bytes)
{
	struct encap_template ends;
	if (is_ip6) {
		encap_write_ip6(ip, __builtin_assume_aligned(&t->from, 8), __builtin_assume_aligned(&t->dst.to, 8), inner_bytes,
		                true, ip6_begin(t->tos, t->dst.mark));
		ip[offsetof(struct ip6_header, hop_limit)] = t->ttl;
		return;
	}
	encap_template_init(&ends, t->from.words[3], t->dst.to.words[3]);
	ends.sum += t->ttl - ENCAP_TTL;
	encap_write_ip4(ip, &ends, ip4_begin(t->tos, inner_bytes), segment_bytes(f) != 0 ? ENCAP_COUNTED : t->dst.mark);
	ip[offsetof(struct ip4_header, ttl)] = t->ttl;
}

static __always_inline bool push_by_xdp(struct xdp_md *xdp, const struct tunnel *t, const bool is_ip6,
                                        __u32 inner_bytes, const __u16 *mac)
{
	const int n_bytes = is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
	if (bpf_xdp_adjust_head(xdp, -n_bytes) != 0)
		return false;
	__u8 *start = bytes_in_place(XDP_FRAME(xdp), 0, ETH_BYTES + n_bytes);
	if (start == nullptr)
		return false;
	write_ethernet((struct ethernet_header *)start, is_ip6, mac);
	write_outer(XDP_FRAME(xdp), (__u8 *)ANY_ALIGNMENT(start + ETH_BYTES), t, is_ip6, inner_bytes);
	return true;
}

static __always_inline bool push_by_tc(struct __sk_buff *skb, const struct tunnel *t, bool is_ip6, __u32 inner_bytes,
                                       const __u16 *mac)
{
	struct {
		__u16 padding;
		struct ethernet_header ethernet;
		alignas(8) __u8 ip[ENCAP6_BYTES];
	} h;
	if (mac != nullptr)
		write_ethernet(&h.ethernet, is_ip6, mac);
	else
		write_ethernet(&h.ethernet, is_ip6, (const __u16[3]){ 0 });
	write_outer(TC_FRAME(skb), h.ip, t, is_ip6, inner_bytes);
	// The kernel must know of the tunnel in order to cut a frame or to fill in a checksum. It never forgets it, though.
	__u64 flags = TUNNEL_ROOM_FLAGS;
	if (mac != nullptr || skb->gso_size != 0 || !is_own(&t->dst.to))
		flags |= is_ip6 ? BPF_F_ADJ_ROOM_ENCAP_L3_IPV6 : BPF_F_ADJ_ROOM_ENCAP_L3_IPV4;
	if (skb->vlan_present) // a priority tag
		bpf_skb_vlan_pop(skb);
	if (bpf_skb_adjust_room(skb, is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES, BPF_ADJ_ROOM_MAC, flags) != 0)
		return false;
	if (!is_ip6) { // the header's sum is 0, so a NIC's sum of the packet still holds
		bpf_skb_store_bytes(skb, 0, &h.ethernet, ETH_BYTES + ENCAP_BYTES, 0);
		return true;
	}
	bpf_skb_store_bytes(skb, 0, &h.ethernet, ETH_BYTES, 0);
	bpf_skb_store_bytes(skb, ETH_BYTES, h.ip, ENCAP6_BYTES, BPF_F_RECOMPUTE_CSUM);
	return true;
}

// Adds the outer header to a packet, and writes its Ethernet header. Returns false if the kernel cannot make room.
// `mac` is the next hop's, or NULL if the kernel will fill it in.
static __always_inline bool put_outer(struct frame f, const struct tunnel *t, bool is_ip6, __u32 inner_bytes,
                                      const __u16 *mac)
{
	if (!f.is_xdp)
		return push_by_tc(f.skb, t, is_ip6, inner_bytes, mac);
	if (is_ip6)
		return push_by_xdp(f.xdp, t, true, inner_bytes, mac);
	return push_by_xdp(f.xdp, t, false, inner_bytes, mac);
}
