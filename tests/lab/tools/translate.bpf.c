// Replaces one address of each family in the frames of a NIC, as a network plugin does that serves Services there.
// tcx.py attaches it. -DFROM4, -DTO4, -DFROM6 and -DTO6 give the addresses as lists of 32-bit words. With -DIS_INGRESS=1 it
// replaces destinations, and otherwise sources. Like Cilium, it ends the chain of programs. These are optional:
//
//   FROM_PORT, TO_PORT   it translates only this port, and changes it too
//   VERDICT              what it returns in the end
//   POD_LINK             translated packets go straight into the pod behind this veth, past netfilter
//   DENIED_PORT          a network policy drops the clients with this port, unless tc_index says that a proxy sent them
//   SEES_ALL             it drops IPv4 packets that somebody else has translated already
//   LAST_HOST            IP-in-IP passes only between addresses that end in at most this byte
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/in6.h>
#include <linux/pkt_cls.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#ifndef IS_INGRESS // the linter compiles it without addresses
#define IS_INGRESS 1
#define FROM4 0
#define TO4 0
#define FROM6 0, 0, 0, 0
#define TO6 0, 0, 0, 0
#endif

#ifndef FROM_PORT
#define FROM_PORT 0
#define TO_PORT 0
#endif
#ifndef VERDICT
#define VERDICT TC_ACT_OK
#endif

enum { IP4_BYTES = 20, IP6_BYTES = 40, FRAGMENT_BYTES = 8, TCP_CHECKSUM = 16, UDP_CHECKSUM = 6 };

// Where a packet has its address and its checksums. 0: it has no such checksum.
struct places {
	__u32 address;
	__u32 ip_checksum;
	__u32 checksum;
	__u32 ports;
};

static __always_inline __u32 find_checksum(__u8 protocol, __u32 header, int is_later_fragment)
{
	if (is_later_fragment)
		return 0;
	return header + (protocol == IPPROTO_TCP ? TCP_CHECKSUM : UDP_CHECKSUM);
}

static __always_inline int replace(struct __sk_buff *skb, struct places at, const __u32 *from, const __u32 *to,
                                   __u32 n_words)
{
	__u32 present[4];
	if (bpf_skb_load_bytes(skb, at.address, present, 4 * n_words) != 0)
		return VERDICT;
#ifdef SEES_ALL
	if (n_words == 1 && present[0] == to[0])
		return TC_ACT_SHOT;
#endif
	for (__u32 i = 0; i < n_words; i++)
		if (present[i] != from[i])
			return VERDICT;
	__be16 ports[2] = { 0 };
	const __be16 new_port = bpf_htons(TO_PORT);
	if (FROM_PORT != 0 && at.checksum != 0) {
		if (bpf_skb_load_bytes(skb, at.ports, ports, sizeof ports) != 0 || ports[IS_INGRESS] != bpf_htons(FROM_PORT))
			return VERDICT;
		bpf_l4_csum_replace(skb, at.checksum, ports[IS_INGRESS], new_port, 2);
		bpf_skb_store_bytes(skb, at.ports + 2 * IS_INGRESS, &new_port, 2, 0);
	}
	for (__u32 i = 0; i < n_words; i++) {
		const __u32 word = to[i];
		if (at.ip_checksum != 0)
			bpf_l3_csum_replace(skb, at.ip_checksum, from[i], word, 4);
		if (at.checksum != 0)
			bpf_l4_csum_replace(skb, at.checksum, from[i], word, 4 | BPF_F_PSEUDO_HDR);
		bpf_skb_store_bytes(skb, at.address + 4 * i, &word, 4, BPF_F_RECOMPUTE_CSUM * (at.ip_checksum == 0));
	}
#ifdef DENIED_PORT
	if (ports[0] == bpf_htons(DENIED_PORT) && (skb->tc_index & 1) == 0)
		return TC_ACT_SHOT;
#endif
#ifdef POD_LINK
	return (int)bpf_redirect_peer(POD_LINK, 0);
#else
	return VERDICT;
#endif
}

int translate(struct __sk_buff *skb);
int translate(struct __sk_buff *skb)
{
	__u8 ip[IP6_BYTES + FRAGMENT_BYTES] = { 0 };
	if (skb->protocol == bpf_htons(ETH_P_IP) && bpf_skb_load_bytes(skb, ETH_HLEN, ip, IP4_BYTES) == 0) {
		const int is_later = ((ip[6] & 0x1f) | ip[7]) != 0;
		const struct places at = { ETH_HLEN + 12 + 4 * IS_INGRESS, ETH_HLEN + 10,
			                       find_checksum(ip[9], ETH_HLEN + IP4_BYTES, is_later), ETH_HLEN + IP4_BYTES };
		const __u32 from[] = { FROM4 };
		const __u32 to[] = { TO4 };
		if (ip[9] == IPPROTO_TCP || ip[9] == IPPROTO_UDP)
			return replace(skb, at, from, to, 1);
#ifdef LAST_HOST
		if (ip[9] == IPPROTO_IPIP && (ip[15] > LAST_HOST || ip[19] > LAST_HOST))
			return TC_ACT_SHOT;
#endif
	} else if (skb->protocol == bpf_htons(ETH_P_IPV6) && bpf_skb_load_bytes(skb, ETH_HLEN, ip, sizeof ip) == 0) {
		const int is_fragment = ip[6] == IPPROTO_FRAGMENT;
		const int is_later = is_fragment && (ip[IP6_BYTES + 2] | (ip[IP6_BYTES + 3] & 0xf8)) != 0;
		const __u8 protocol = is_fragment ? ip[IP6_BYTES] : ip[6];
		const __u32 header = ETH_HLEN + IP6_BYTES + FRAGMENT_BYTES * is_fragment;
		const struct places at = { ETH_HLEN + 8 + 16 * IS_INGRESS, 0, find_checksum(protocol, header, is_later),
			                       header };
		const __u32 from[] = { FROM6 };
		const __u32 to[] = { TO6 };
		if (protocol == IPPROTO_TCP || protocol == IPPROTO_UDP)
			return replace(skb, at, from, to, 4);
	}
	return VERDICT;
}
