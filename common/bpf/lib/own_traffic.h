// Recognizes the machine's own TCP and UDP traffic without parsing it, so that it pays little for the filters.
#pragma once

#include "common/bpf/lib/addresses.h"

enum { NO_PORT = -1 };

static __always_inline int port_if_known(__u8 protocol, const __be16 ports[2], bool is_sent)
{
	return protocol == IPPROTO_TCP || protocol == IPPROTO_UDP ? ports[!is_sent] : NO_PORT;
}

static __always_inline int read_own_port4(struct __sk_buff *skb, bool is_sent)
{
	struct {
		struct iphdr ip;
		__be16 ports[2];
	} spare;
	const typeof(spare) *h = HEADER(TC_FRAME(skb), ETH_BYTES, &spare);
	if (h == nullptr)
		return NO_PORT;
	const struct shared_addr addr = addr_of_ip4(is_sent ? h->ip.saddr : h->ip.daddr);
	if (!addr_equal(&addr, &settings.own[0]) || h->ip.ihl != IP4_BYTES / 4)
		return NO_PORT;
	if ((h->ip.frag_off & bpf_htons(IP4_OFFSET_MASK | IP4_MORE_FRAGMENTS)) != 0)
		return NO_PORT;
	return port_if_known(h->ip.protocol, h->ports, is_sent);
}

static __always_inline int read_own_port6(struct __sk_buff *skb, bool is_sent)
{
	struct {
		struct ipv6hdr ip;
		__be16 ports[2];
	} spare;
	const typeof(spare) *h = HEADER(TC_FRAME(skb), ETH_BYTES, &spare);
	if (h == nullptr)
		return NO_PORT;
	if (!addr_equal((const struct shared_addr *)(is_sent ? &h->ip.saddr : &h->ip.daddr), &settings.own[1]))
		return NO_PORT;
	return port_if_known(h->ip.nexthdr, h->ports, is_sent);
}

// Returns the machine's port, as on the wire, if this is a whole TCP or UDP packet without options, to the machine's
// own address, or from it if `is_sent`. Returns NO_PORT for any other frame.
static __always_inline int read_own_port(struct __sk_buff *skb, bool is_sent)
{
	if (has_type(skb, ETH_P_IP))
		return read_own_port4(skb, is_sent);
	return has_type(skb, ETH_P_IPV6) ? read_own_port6(skb, is_sent) : NO_PORT;
}
