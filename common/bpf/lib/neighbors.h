// ARP and Neighbor Discovery. The program gets a copy of each message about its addresses, unless it has sent that
// message itself.
#pragma once

#include "common/bpf/lib/border.h"
#include "common/bpf/lib/redirect.h"
#include "common/packet/arp.h"

#define ARP_FIELD(name) (ETH_BYTES + offsetof(struct arp_packet, name))

// Reads the IPv4 address at the offset `field` of an ARP frame. Returns false if the frame is not ARP, or too short.
static __always_inline bool load_arp_addr(struct __sk_buff *skb, __u32 field, struct shared_addr *ret_addr)
{
	*ret_addr = addr_of_ip4(0);
	if (!has_type(skb, ETH_P_ARP))
		return false;
	return LOAD(skb, field, &ret_addr->words[3]);
}

// Returns true if the program needs a copy of this ARP frame, because its sender or target is one of the program's
// addresses. A frame that this machine sends in the name of such an address does not count.
static __always_inline bool concerns_program(struct __sk_buff *skb, takes_fn takes)
{
	struct shared_addr sender;
	struct shared_addr target;
	if (!load_arp_addr(skb, ARP_FIELD(sender_ip), &sender))
		return false;
	if (!load_arp_addr(skb, ARP_FIELD(target_ip), &target))
		return false;
	if (takes(&sender))
		return !is_from_here(skb);
	return takes(&target);
}

// Keeps the machine's ARP from announcing a VIP. It replaces a VIP as the sender of a request with `own`, unless that
// is 0. Returns false if the frame must be dropped, because it answers for a hidden VIP or announces one.
// Linux answers for the addresses of all its interfaces, and asks in the name of the waiting packet's source. It does
// neither over IPv6.
static __always_inline bool hide_vips(struct __sk_buff *skb, __be32 own)
{
	struct shared_addr sender;
	__be32 target;
	__be16 operation;
	if (!load_arp_addr(skb, ARP_FIELD(sender_ip), &sender) || is_own(&sender))
		return true;
	if (!LOAD(skb, ARP_FIELD(operation), &operation) || !LOAD(skb, ARP_FIELD(target_ip), &target))
		return true;
	const bool is_announcement = target == sender.words[3];
	if (operation != bpf_htons(ARP_REQUEST) || is_announcement)
		return !has(&hidden, &sender);
	if (has(&vips, &sender) && own != 0)
		bpf_skb_store_bytes(skb, ARP_FIELD(sender_ip), &own, sizeof own, 0);
	return true;
}

// Returns the machine's IPv4 address on the uplink, or 0 if it has none.
static __always_inline __be32 own_ip4(void)
{
	const struct shared_addr own = addr_of_ip4(settings.own[0].words[3]);
	return is_own(&own) ? own.words[3] : 0;
}

// Applies hide_vips on the machine's other interfaces, but only for a VIP whose pool says where it is announced.
// Returns false if the frame must be dropped.
__noinline int hide_pool_vips(struct __sk_buff *skb)
{
	struct shared_addr sender;
	if (!load_arp_addr(skb, ARP_FIELD(sender_ip), &sender))
		return true;
	const struct shared_placement *placement = find_placement(&sender);
	if (placement == nullptr || !placement->is_by_pool)
		return true;
	const struct shared_link *link = find_link(skb->ifindex);
	return hide_vips(skb, link != nullptr && link->own != 0 ? link->own : own_ip4());
}

// Replaces the uplink's address in an ARP request with that of the pool's interface, as arp_announce=2 would.
// A backend's reply still has the uplink's address when the kernel resolves its client on a pool's interface.
// Firewalls, and Linux with a strict rp_filter, ignore a request from another subnet.
static __always_inline void ask_from_link_address(struct __sk_buff *skb)
{
	const struct shared_link *link = find_link(skb->ifindex);
	struct shared_addr sender;
	__be16 operation;
	if (link == nullptr || link->own == 0 || !load_arp_addr(skb, ARP_FIELD(sender_ip), &sender) || !is_own(&sender))
		return;
	if (LOAD(skb, ARP_FIELD(operation), &operation) && operation == bpf_htons(ARP_REQUEST))
		bpf_skb_store_bytes(skb, ARP_FIELD(sender_ip), &link->own, sizeof link->own, 0);
}

// Returns the verdict on a received frame that is not IP. Drops ARP that the border refuses, and copies ARP about the
// program's addresses to the program.
static __always_inline int arp_ingress(struct __sk_buff *skb, takes_fn takes)
{
	struct shared_addr sender;
	if (!load_arp_addr(skb, ARP_FIELD(sender_ip), &sender))
		return NOT_OURS;
	if (border_refuses(skb, &sender))
		return TC_ACT_SHOT;
	if (concerns_program(skb, takes))
		copy_to_program(skb);
	return NOT_OURS;
}

// Returns the verdict on an outgoing frame that is not IP. Applies hide_vips to the kernel's ARP, and copies ARP about
// the program's addresses to the program.
static __always_inline int arp_egress(struct __sk_buff *skb, takes_fn takes)
{
	const bool is_from_kernel = !is_sent(skb) && is_from_here(skb);
	if (is_from_kernel && !hide_vips(skb, own_ip4()))
		return TC_ACT_SHOT;
	if (concerns_program(skb, takes))
		copy_to_program(skb);
	return NOT_OURS;
}

// Copies a Neighbor Discovery message about one of the program's addresses to the program, unless it is an
// advertisement from this machine. Always returns NOT_OURS.
static __always_inline int copy_nd(struct __sk_buff *skb, const struct packet *p, takes_fn takes)
{
	struct shared_addr target;
	if (!LOAD(skb, p->l4_off + ICMP_BYTES, &target) || !takes(&target))
		return NOT_OURS;
	if (is_advertisement(p) && is_from_here(skb))
		return NOT_OURS;
	copy_to_program(skb);
	return NOT_OURS;
}
