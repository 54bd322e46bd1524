// The muxes and servers that take part in MAC forwarding (common/bpf/loader/mac_peers.h).
#pragma once

#include "common/bpf/cache/mac_layout.h"
#include "common/bpf/lib/cache.h"
#include "common/bpf/lib/hooks.h"

SHARED_MEMORY(mac_peers, struct mac_peer_set); // the loader sets the size

static __always_inline const struct mac_peer *find_peer(__u64 key)
{
	const struct mac_peer_set *set = bpf_map_lookup_elem(&mac_peers, &(__u32){ mac_peer_set_of(key) });
	if (set == nullptr)
		return nullptr;
	if (set->ways[0].key == key)
		return &set->ways[0];
	return set->ways[1].key == key ? &set->ways[1] : nullptr;
}

static __always_inline __u64 mac_as_word(const __u16 mac[3])
{
	return mac[0] | (__u32)mac[1] << 16 | (__u64)mac[2] << 32;
}

// Returns the mux whose machine has sent this frame, or NULL.
static __always_inline const struct mac_peer *find_sending_mux(struct frame f)
{
	struct ethernet spare;
	const struct ethernet *e = HEADER(f, 0, &spare);
	return e != nullptr ? find_peer(mac_key_of_mux(mac_as_word(e->src))) : nullptr;
}

static __always_inline bool peer_has_address(const struct mac_peer *peer, const struct shared_addr *addr)
{
	return addr_equal(addr, &peer->addrs[0]) || addr_equal(addr, &peer->addrs[1]);
}

static __always_inline __u64 own_mac(void)
{
	return mac_as_word((const __u16[3]){ settings.mac[0], settings.mac[1], settings.mac[2] });
}

static __always_inline bool is_own_mac(__u64 mac)
{
	return mac == own_mac();
}

// Returns the MAC addresses of a frame from this machine to a peer.
static __always_inline struct ethernet macs_to_peer(__u64 mac)
{
	return (struct ethernet){ { mac, mac >> 16, mac >> 32 }, { settings.mac[0], settings.mac[1], settings.mac[2] } };
}

// Addresses a frame to a peer, and returns the flags with which a redirect to the uplink brings it there. The peer can
// be this machine.
static __always_inline __u64 address_to_peer(struct __sk_buff *skb, __u64 mac)
{
	const struct ethernet macs = macs_to_peer(mac);
	if (skb->vlan_present) // a priority tag
		bpf_skb_vlan_pop(skb);
	bpf_skb_store_bytes(skb, 0, &macs, sizeof macs, 0);
	skb->tc_index = SENT;
	return is_own_mac(mac) ? BPF_F_INGRESS : 0;
}

static __always_inline __u32 ttl_offset(bool is_ip6)
{
	return is_ip6 ? offsetof(struct ipv6hdr, hop_limit) : offsetof(struct iphdr, ttl);
}

// Returns the TTL or hop limit of the IP header at `off`, or 0 if the frame is too short.
static __always_inline __u8 read_ttl(struct frame f, __u32 off, bool is_ip6)
{
	__u8 ttl = 0;
	return LOAD_FROM(f, off + ttl_offset(is_ip6), &ttl) ? ttl : 0;
}
