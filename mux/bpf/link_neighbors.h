// Carries ARP and Neighbor Discovery between the mux and the further interfaces on which pools are announced.
#pragma once

#include "common/bpf/lib/neighbors.h"

static __always_inline bool is_announced_on(const struct shared_link *link, const struct shared_addr *vip)
{
	const struct shared_placement *placement = find_placement(vip);
	return placement != nullptr && (placement->links & link->bit) != 0;
}

// Sends the mux a copy of the frame, with a tag that names this interface. The tag replaces the MAC address at `place`,
// which the mux does not need.
static __always_inline void copy_with_tag(struct __sk_buff *skb, const struct ethernet *e, __u32 place)
{
	const struct shared_link_tag tag = { SHARED_LINK_MARK, skb->ifindex + settings.link_secret };
	struct ethernet tagged = *e;
	__builtin_memset(tagged.dst, 0xff, sizeof tagged.dst); // the worker does not know the link's MAC address
	if (skb->vlan_present) // a priority tag
		bpf_skb_vlan_pop(skb);
	bpf_skb_store_bytes(skb, 0, &tagged, sizeof tagged, 0);
	bpf_skb_store_bytes(skb, place, &tag, sizeof tag, 0);
	bpf_clone_redirect(skb, settings.port_peer, 0);
	bpf_skb_store_bytes(skb, 0, e, sizeof *e, 0);
}

// Copies ARP about a VIP that is announced on this link to the mux. As on the uplink, the mux gets no copy of a frame
// that it or its machine sends in a VIP's name.
static __always_inline void copy_link_arp(struct __sk_buff *skb, const struct shared_link *link)
{
	struct ethernet e;
	struct shared_addr sender;
	struct shared_addr target;
	if (!LOAD(skb, 0, &e) || !load_arp_addr(skb, ARP_FIELD(sender_ip), &sender))
		return;
	if (!load_arp_addr(skb, ARP_FIELD(target_ip), &target))
		return;
	if (is_announced_on(link, &sender) ? !mac_equal(e.src, link->mac) : is_announced_on(link, &target))
		copy_with_tag(skb, &e, offsetof(struct ethernet, src));
}

// Copies Neighbor Discovery about a VIP that is announced on this link to the mux, except for the machine's own
// advertisements.
static __always_inline void copy_link_nd(struct __sk_buff *skb, const struct shared_link *link, const struct packet *p)
{
	struct ethernet e;
	struct shared_addr target;
	if (!LOAD(skb, 0, &e) || !LOAD(skb, p->l4_off + ICMP_BYTES, &target) || !is_announced_on(link, &target))
		return;
	if (!is_advertisement(p) || !mac_equal(e.src, link->mac))
		copy_with_tag(skb, &e, offsetof(struct ethernet, dst));
}

// Returns true if a frame from the mux has a link tag as its source, and so must leave by that link.
static __always_inline bool has_link_tag(struct __sk_buff *skb)
{
	struct ethernet spare;
	const struct ethernet *e = HEADER(TC_FRAME(skb), 0, &spare);
	return e != nullptr && e->src[0] == SHARED_LINK_MARK;
}

// Sends a frame from the mux on the link that its tag names. It is the twin of send_for_program.
static __always_inline int send_on_link(struct __sk_buff *skb, bool is_for_neighbors)
{
	struct ethernet e;
	__u32 index;
	if (!LOAD(skb, 0, &e) || !LOAD(skb, MAC_BYTES + offsetof(struct shared_link_tag, index), &index))
		return TC_ACT_SHOT;
	index -= settings.link_secret;
	const struct shared_link *link = find_link(index);
	if (link == nullptr) // it has just gone
		return TC_ACT_SHOT;
	bpf_skb_store_bytes(skb, offsetof(struct ethernet, src), link->mac, MAC_BYTES, 0);
	if (mac_equal(e.dst, link->mac))
		return (int)bpf_redirect(index, BPF_F_INGRESS);
	if (is_to_group(&e) && is_for_neighbors)
		bpf_clone_redirect(skb, index, BPF_F_INGRESS);
	skb->tc_index = SENT;
	return (int)bpf_redirect(index, 0);
}
