// Redirects a frame from a filter to the machine, to its program or to the wire.
#pragma once

#include "common/bpf/lib/addresses.h"
#include "common/bpf/lib/hooks.h"
#include "common/bpf/lib/routes.h"

// Returns the MAC addresses of a frame from SHARED_NEXT_HOP to the machine. Frames between a program and the machine
// seem to pass that next hop.
static __always_inline struct ethernet from_next_hop(void)
{
	static const __u8 next_hop[MAC_BYTES] = { SHARED_NEXT_HOP }; // Linux 5.10 refuses a section of unnamed constants
	struct ethernet e = { .dst = { settings.mac[0], settings.mac[1], settings.mac[2] } };
	__builtin_memcpy(e.src, next_hop, sizeof next_hop);
	return e;
}

// Gives a frame the MAC addresses that it would have if the next hop had sent it to the machine.
static __always_inline void come_from_next_hop(struct __sk_buff *skb)
{
	const struct ethernet e = from_next_hop();
	bpf_skb_store_bytes(skb, 0, &e, sizeof e, 0);
}

// Redirects a frame to the uplink's ingress, as if the next hop had sent it to the machine.
static __always_inline int to_machine(struct __sk_buff *skb)
{
	come_from_next_hop(skb);
	return (int)bpf_redirect(settings.uplink, BPF_F_INGRESS);
}

// Redirects a frame to the ingress of the route's `arrival` interface, as if the next hop had sent it to the machine.
static __always_inline int to_arrival(struct __sk_buff *skb, const struct shared_route *route)
{
	struct ethernet e = from_next_hop();
	__builtin_memcpy(e.dst, route->arrival_mac, sizeof e.dst);
	bpf_skb_store_bytes(skb, 0, &e, sizeof e, 0);
	return (int)bpf_redirect(route->arrival, BPF_F_INGRESS);
}

// Sends an IP packet to its next hop.
static __noinline int routes_send(struct __sk_buff *skb, const struct packet *p)
{
	if (!is_filled(SHARED_ROUTES))
		return (int)bpf_redirect_neigh(settings.uplink, nullptr, 0, 0);
	const struct shared_route *route = routes_lookup_for_vip(p);
	if (route != nullptr && route->arrival != 0)
		return to_arrival(skb, route);
	if (route != nullptr && route->exit != 0)
		return to_neighbor(route->exit, route->has_gateway ? &route->gateway : &p->dst, p->is_ip6);
	route = routes_lookup(&p->dst);
	if (route == nullptr || route->exit == 0)
		return (int)bpf_redirect_neigh(settings.uplink, nullptr, 0, 0);
	if (!route->has_gateway)
		return (int)bpf_redirect_neigh(route->exit, nullptr, 0, 0);
	return to_neighbor(route->exit, &route->gateway, p->is_ip6);
}

// Removes a priority tag, and gives a received frame for this machine the uplink's MAC address as its destination.
// The kernel also accepts a priority tag, and the MAC address of a bond's member. The program accepts neither.
static __always_inline void make_plain(struct __sk_buff *skb)
{
	struct ethernet e;
	const __u16 mac[3] = { settings.mac[0], settings.mac[1], settings.mac[2] };
	if (skb->vlan_present)
		bpf_skb_vlan_pop(skb);
	if (skb->ingress_ifindex == 0 || skb->pkt_type != PACKET_HOST)
		return;
	if (LOAD(skb, 0, &e) && !mac_equal(e.dst, mac))
		bpf_skb_store_bytes(skb, 0, mac, sizeof mac, 0);
}

static __always_inline void copy_to_program(struct __sk_buff *skb)
{
	make_plain(skb);
	bpf_clone_redirect(skb, settings.port_peer, 0);
}

static __always_inline int to_program(struct __sk_buff *skb)
{
	make_plain(skb);
	return (int)bpf_redirect(settings.port_peer, 0);
}

// Returns true if the frame's source is the uplink's MAC address.
static __always_inline bool is_from_here(struct __sk_buff *skb)
{
	struct ethernet e;
	return LOAD(skb, 0, &e) && mac_equal(e.src, settings.mac);
}

// Returns true if the frame's destination is the uplink's MAC address.
static __always_inline bool is_to_here(struct __sk_buff *skb)
{
	struct ethernet e;
	return LOAD(skb, 0, &e) && mac_equal(e.dst, settings.mac);
}

static __always_inline bool is_to_group(const struct ethernet *e)
{
	return (bpf_ntohs(e->dst[0]) & 0x100) != 0;
}

// Sends a packet that the cache has carried where the program would have sent it.
static __always_inline int route_packet(struct __sk_buff *skb, const struct packet *p)
{
	if (is_own(&p->dst))
		return to_machine(skb);
	return routes_send(skb, p);
}

// Sends a frame from the program's uplink to the machine or to the wire. `p` is valid only if `is_ip`.
// If `is_final`, no egress filter takes the frame.
static __always_inline int send_for_program(struct __sk_buff *skb, const struct packet *p, bool is_ip, bool is_final)
{
	struct ethernet e;
	const struct ethernet routed = from_next_hop();
	if (!LOAD(skb, 0, &e))
		return TC_ACT_SHOT;
	if (mac_equal(e.dst, settings.mac))
		return (int)bpf_redirect(settings.uplink, BPF_F_INGRESS);
	if (is_ip && is_own(&p->dst))
		return to_machine(skb);
	const bool is_for_neighbors = !is_ip || is_advertisement(p);
	if (is_to_group(&e) && is_for_neighbors) // the machine is a neighbor, too
		bpf_clone_redirect(skb, settings.uplink, BPF_F_INGRESS);
	if (is_final)
		skb->tc_index = SENT;
	if (mac_equal(e.dst, routed.src))
		return routes_send(skb, p);
	return (int)bpf_redirect(settings.uplink, 0);
}

// Returns true if the machine sends a frame to its own MAC address, because the program has answered its ARP request.
// No switch would send such a frame back.
static __always_inline bool is_looped(const struct ethernet *e, const struct packet *p, takes_fn takes)
{
	return mac_equal(e->dst, settings.mac) && takes(&p->dst);
}

// Returns true if the frame is IP for another machine, and surely not Neighbor Discovery. Most frames are, and this
// check needs no parsing.
static __always_inline bool is_data_to_wire(struct __sk_buff *skb, const struct ethernet *e)
{
	__u8 next;
	if (mac_equal(e->dst, settings.mac))
		return false;
	if (has_type(skb, ETH_P_IP))
		return true;
	if (!has_type(skb, ETH_P_IPV6) || !LOAD(skb, ETH_BYTES + offsetof(struct ipv6hdr, nexthdr), &next))
		return false;
	return next == IPPROTO_IPV6 || next == IPPROTO_TCP || next == IPPROTO_UDP;
}
