// The packets that a mux on this segment forwards without a tunnel (docs/internals/mac-forwarding.md). Such a packet
// only continues a connection that a tunnel has opened.
#pragma once

#include "common/bpf/lib/mac_peers.h"
#include "common/bpf/lib/outer_header.h"
#include "common/bpf/lib/redirect.h"
#include "hostagent/bpf/decap.h"

// Translates a segment of a known connection. Any other packet stays as it is. Returns a union finding.
static __always_inline __u64 take_by_mac(struct __sk_buff *skb, bool is_ip6)
{
	struct packet p;
	struct flow_info info;
	if (!parse_ip(skb, ETH_BYTES, is_ip6, &p) || !flow_info_init(&info, &p, CACHE_UNWRAP))
		return NOT_FOR_CACHE;
	if (measure(skb, &p, ETH_BYTES, &info) != PUNT_NONE || (info.flags & TCP_SYN) != 0)
		return NOT_FOR_CACHE;
	const struct shared_addr own = of_family(settings.own, is_ip6);
	const bool is_probe = read_ttl(TC_FRAME(skb), ETH_BYTES, is_ip6) == MAC_PROBE_TTL;
	if (is_cache_expired())
		return is_probe ? EARLY_PROBE : PUNT_NO_ENTRY;
	if (is_probe)
		return find_serve_place(&info.key, &own) != NO_PLACE ? MAC_PROBE : EARLY_PROBE;
	return take_by_entries(skb, &p, &info, &own);
}

__noinline __u64 take_by_mac4(struct __sk_buff *skb)
{
	return take_by_mac(skb, false);
}

__noinline __u64 take_by_mac6(struct __sk_buff *skb)
{
	return take_by_mac(skb, true);
}

// Puts a packet into a tunnel between this machine and the mux that has sent it: an echo to that mux, or else the
// tunnel that the mux would have used. Returns false if the kernel refuses.
__noinline int add_tunnel(struct __sk_buff *skb, int is_echo)
{
	union ip_start ip;
	const struct packet p = { .is_ip6 = has_type(skb, ETH_P_IPV6) };
	const struct mac_peer *mux = find_sending_mux(TC_FRAME(skb));
	if (mux == nullptr || !LOAD(skb, ETH_BYTES, &ip))
		return false;
	const struct shared_addr own = of_family(settings.own, p.is_ip6);
	const struct shared_addr of_mux = of_family(mux->addrs, p.is_ip6);
	const struct tunnel t = { .dst.to = is_echo ? of_mux : own,
		                      .from = is_echo ? own : of_mux,
		                      .tos = ip_tos(ip.bytes),
		                      .ttl = is_echo ? MAC_PROBE_TTL : ENCAP_TTL };
	return push_by_tc(skb, &t, p.is_ip6, total_of(&ip, &p), nullptr);
}

// Returns true if a record says that the agent delivers this packet's connection without translation.
static __always_inline bool is_delivered_as_is(const struct packet *p)
{
	struct shared_tuple t;
	struct flow f;
	return tuple_of(p, false, &t) && find_flow(&t, &f) && !f.record->is_direct;
}

// Returns true if a packet that no mux has marked belongs to the machine itself, which may have the VIP's address, too.
static __always_inline bool is_for_own_socket(struct __sk_buff *skb, const struct packet *p, const struct mac_peer *mux)
{
	if (peer_has_address(mux, &p->src)) // a mux keeps the tunnel for its own machine's connections
		return true;
	const enum socket_match match = match_tcp_socket(skb, p);
	return match != NO_SOCKET && match != SERVICE_SOCKET && !is_delivered_as_is(p);
}

// Returns the verdict on a packet that take_by_mac has not carried, or NOT_OURS if no mux has forwarded it.
// `outcome` is that of take_by_mac.
__noinline int receive_by_mac(struct __sk_buff *skb, __u32 outcome)
{
	struct packet p;
	const struct mac_peer *mux = find_sending_mux(TC_FRAME(skb));
	if (mux == nullptr || !parse_frame(skb, &p) || agent_takes(&p.dst) || !has(&vips, &p.dst))
		return NOT_OURS;
	if (outcome == EARLY_PROBE)
		return TC_ACT_SHOT;
	if (outcome == MAC_PROBE)
		return add_tunnel(skb, true) ? (int)bpf_redirect(settings.uplink, address_to_peer(skb, mux->mac)) : TC_ACT_SHOT;
	const bool is_unknown = outcome == FIRST_PACKET || outcome == PUNT_NO_ENTRY || outcome == PUNT_OTHER_OWNER;
	if (is_unknown && skb->tc_index == BY_MAC) { // its client may be behind the sender, so this machine's mux decides
		skb->tc_index = NEEDS_TUNNEL;
		return to_machine(skb);
	}
	if (is_unknown && is_for_own_socket(skb, &p, mux))
		return NOT_OURS;
	if (!add_tunnel(skb, false))
		return TC_ACT_SHOT;
	come_from_next_hop(skb);
	skb->tc_index = 0;
	stamp_tunnel_punt_seq(skb, outcome == FIRST_PACKET ? PUNT_FLOW_STATE : outcome);
	return to_program(skb);
}

// Returns true if the frame is a mux's confirmation of an echo, which only a mux on this machine would need.
static __always_inline bool is_confirmation(struct __sk_buff *skb, const struct packet *p)
{
	return read_ttl(TC_FRAME(skb), ETH_BYTES, p->is_ip6) == MAC_PROBE_TTL && find_sending_mux(TC_FRAME(skb)) != nullptr;
}
