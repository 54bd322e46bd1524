// Answers a VM's ARP and Neighbor Discovery while the agent is away. The filters carry its flows meanwhile, but without
// an answer it could not send. As from the agent, every answer is the gateway's MAC address. A probe for a duplicate
// address and an announcement get none.
#pragma once

#include "common/bpf/lib/neighbors.h"
#include "hostagent/bpf/decap.h"
#include "hostagent/core/path/state/gateway.h"

static __always_inline bool write_arp_answer(struct __sk_buff *skb, struct mac gateway)
{
	struct arp_packet arp;
	if (!LOAD(skb, ETH_BYTES, &arp) || arp.operation != bpf_htons(ARP_REQUEST))
		return false;
	const __be32 sender = arp.sender_ip;
	if (sender == 0 || sender == arp.target_ip)
		return false;
	arp.operation = bpf_htons(ARP_REPLY);
	arp.target_mac = arp.sender_mac;
	arp.sender_mac = gateway;
	arp.sender_ip = arp.target_ip;
	arp.target_ip = sender;
	return bpf_skb_store_bytes(skb, ETH_BYTES, &arp, sizeof arp, 0) == 0;
}

// A solicitation or an advertisement with one option, from the addresses of its IPv6 header on (RFC 4861 section 4.3).
struct neighbor_message {
	struct shared_addr src;
	struct shared_addr dst;
	__u8 type;
	__u8 code;
	__be16 checksum;
	__be32 flags;
	struct shared_addr target;
	__u8 option;
	__u8 option_length;
	struct mac mac;
};

enum { OPTION_SOURCE_MAC = 1, OPTION_TARGET_MAC = 2 };

#define ROUTER_AND_SOLICITED 0xc0000000u

static __always_inline bool write_advertisement(struct __sk_buff *skb, struct mac gateway)
{
	const __u32 off = ETH_BYTES + offsetof(struct ipv6hdr, saddr);
	struct neighbor_message m;
	__u8 next = 0;
	if (!LOAD(skb, ETH_BYTES + offsetof(struct ipv6hdr, nexthdr), &next) || next != IPPROTO_ICMPV6)
		return false;
	if (bpf_skb_load_bytes(skb, off, &m, sizeof m) != 0)
		return false;
	if (m.type != ICMP6_NEIGHBOR_SOLICITATION || m.option != OPTION_SOURCE_MAC)
		return false;
	__u32 difference = bpf_csum_diff((__be32 *)&m, sizeof m, nullptr, 0, 0);
	m.dst = m.src;
	m.src = m.target;
	m.type = ICMP6_NEIGHBOR_ADVERTISEMENT;
	m.flags = bpf_htonl(ROUTER_AND_SOLICITED);
	m.option = OPTION_TARGET_MAC;
	m.mac = gateway;
	difference = bpf_csum_diff(nullptr, 0, (__be32 *)&m, sizeof m, difference);
	bpf_skb_store_bytes(skb, off, &m, sizeof m, 0);
	return bpf_l4_csum_replace(skb, off + offsetof(struct neighbor_message, checksum), 0, difference, 0) == 0;
}

// Turns a VM's request into its answer. Returns false if the frame is no such request, or if the worker answers.
__noinline int answer_neighbor(struct __sk_buff *skb)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	struct mac macs[2];
	if (!is_agent_away() || is_cache_expired() || !LOAD(skb, 0, &macs))
		return false;
	macs[0] = macs[1];
	macs[1] = gateway;
	if (has_type(skb, ETH_P_ARP) ? !write_arp_answer(skb, gateway)
	                             : !has_type(skb, ETH_P_IPV6) || !write_advertisement(skb, gateway))
		return false;
	return bpf_skb_store_bytes(skb, 0, macs, sizeof macs, 0) == 0;
}
