// The packets of VMs whose interfaces have the filter ananta_from_vm (docs/internals/vms-in-the-kernel.md).
//
// The worker's packet socket sees a VM's frame before that filter does. So the socket leaves TCP and UDP alone, and the
// filter punts such a frame by stamping it and sending it through the interface once more.
#pragma once

#include "common/bpf/lib/redirect.h"
#include "hostagent/bpf/decap.h"
#include "hostagent/bpf/reply.h"
#include "hostagent/bpf/vm_offloads.h"
#include "hostagent/core/path/state/gateway.h"

// ---- To a VM ----

// Sends a packet to the entry's VM, as its gateway would. `mark` becomes the frame's tc_index.
static __always_inline int to_vm(struct __sk_buff *skb, const struct cache_entry *e, __u32 mark)
{
	static const __u8 gateway[MAC_BYTES] = { AGENT_GATEWAY_MAC_BYTES };
	struct ethernet macs = { .dst = { e->vm_mac[0], e->vm_mac[1], e->vm_mac[2] } };
	__builtin_memcpy(macs.src, gateway, sizeof gateway);
	bpf_skb_store_bytes(skb, 0, &macs, sizeof macs, 0);
	skb->tc_index = mark;
	return (int)bpf_redirect(e->link, 0);
}

// Delivers the worker's packet to the VM of the entry that `permit` names, and gives its flow `valid_permit`.
static __always_inline int deliver_to_vm(struct __sk_buff *skb, __u64 permit, __u64 valid_permit)
{
	const struct cache_entry *e = find_entry_of_permit(permit);
	if (e == nullptr || e->link == 0)
		return TC_ACT_SHOT;
	flows_on_received(skb, valid_permit, DELIVERED_TO_VM, 0);
	return to_vm(skb, e, 0);
}

// Returns the reason why the entry cannot carry this packet without a tunnel, or PUNT_NONE. `e` may be NULL.
static __always_inline enum punt_reason check_bare(struct __sk_buff *skb, const struct packet *p,
                                                   struct flow_info *info, const struct cache_entry *e)
{
	const enum punt_reason reason = measure(skb, p, ETH_BYTES, info);
	if (reason != PUNT_NONE)
		return reason;
	if (e == nullptr || (e->traits & CACHE_IS_BARE) == 0 || is_cache_expired())
		return PUNT_NO_ENTRY;
	return is_large_udp(skb, p) ? PUNT_LARGE_FRAME : check_steady(skb, e, info);
}

// Returns the verdict on TCP or UDP that comes without a tunnel to an address of the agent: to a DIP, to a direct VIP,
// or to the host's outside address.
SUBPROGRAM int receive_bare(struct __sk_buff *skb, struct packet *p)
{
	struct flow_info info;
	if (p == nullptr || skb->pkt_type != PACKET_HOST || !flow_info_init(&info, p, CACHE_UNWRAP))
		return to_program(skb);
	struct cache_entry *e = find_flow_entry(&info);
	const enum punt_reason reason = check_bare(skb, p, &info, e);
	if (e == nullptr || reason != PUNT_NONE) {
		stamp_punt_seq(skb, info.hash, reason, PUNT_SEQ_FROM_WIRE);
		return to_program(skb);
	}
	if (skb->vlan_present) // a priority tag
		bpf_skb_vlan_pop(skb);
	translate_by(skb, p, e->addr, e->ports, false);
	count_carried(skb, e, &info);
	count_usage(skb, e, &info, USAGE_IN);
	return to_vm(skb, e, 0);
}

// ---- From a VM ----

// Returns true if the worker's socket has taken this frame already. It is the twin of the socket's filter
// (common/dpdk/packet_filter.c).
static __always_inline bool is_with_worker(struct __sk_buff *skb)
{
	const bool is_ip6 = has_type(skb, ETH_P_IPV6);
	const __u32 off = is_ip6 ? offsetof(struct ipv6hdr, nexthdr) : offsetof(struct iphdr, protocol);
	struct ethernet e;
	__u8 protocol;
	if (skb->vlan_present || (!is_ip6 && !has_type(skb, ETH_P_IP)))
		return true;
	if (!LOAD(skb, 0, &e) || is_to_group(&e) || e.dst[0] == PUNT_SEQ_MARK)
		return true;
	return !LOAD(skb, ETH_BYTES + off, &protocol) || (protocol != IPPROTO_TCP && protocol != IPPROTO_UDP);
}

// Passes a frame to the worker's socket, which takes it by the mark of its stamp. A frame without a flow has no stamp
// yet.
static __always_inline int punt_from_vm(struct __sk_buff *skb)
{
	const __u16 mark = PUNT_SEQ_MARK;
	if (bpf_skb_store_bytes(skb, PUNT_SEQ_FROM_MACHINE, &mark, sizeof mark, 0) != 0)
		return TC_ACT_SHOT;
	return (int)bpf_redirect(skb->ifindex, BPF_F_INGRESS);
}

// Returns true if the frame has come from the entry's VM, with that VM's MAC address. `e` may be NULL.
static __always_inline bool is_from_vm_of(struct __sk_buff *skb, const struct cache_entry *e)
{
	struct ethernet macs;
	return e != nullptr && e->link == skb->ifindex && LOAD(skb, 0, &macs) && mac_equal(macs.src, e->vm_mac);
}

// Returns true if the packet belongs to a flow that has a permit for this VM. It then updates the flow's record, and
// names it in `p`. A VM can send from any address, so it must not touch a record before this check.
SUBPROGRAM int follow_permitted(struct __sk_buff *skb, struct packet *p)
{
	struct shared_tuple t;
	struct flow f;
	if (p == nullptr || !tuple_of(p, true, &t) || !find_flow(&t, &f) || f.record->is_direct)
		return false;
	if (!is_from_vm_of(skb, find_entry_of_permit(f.record->permit)))
		return false;
	p->record = 1 + f.place;
	return follow_machine(skb, p, &f);
}

// Translates a VM's packet by its permit, or else by its flow's own entry. Returns the reason to punt it, or PUNT_NONE.
// The permit comes first, since a filter may have opened a flow with the tuple of a stateless entry.
static __always_inline enum punt_reason try_from_vm(struct __sk_buff *skb, struct packet *p, struct flow_info *info)
{
	enum punt_reason reason = measure(skb, p, ETH_BYTES, info);
	if (reason != PUNT_NONE)
		return reason;
	if (is_cache_expired())
		return PUNT_NO_ENTRY;
	const bool has_permit = follow_permitted(skb, p);
	struct cache_entry *e = has_permit ? nullptr : find_flow_entry(info);
	if (!has_permit && !is_from_vm_of(skb, e))
		return PUNT_NO_ENTRY;
	reason = check_offloads(skb, p, info);
	if (reason != PUNT_NONE)
		return reason;
	return e != nullptr ? reply_by_flow(skb, p, info, e) : reply_by_port(skb, p, info, skb->ifindex);
}

// Translates a VM's packet by the flow cache. Returns true if it has done so, and `p` then describes the new packet.
// Otherwise the packet must be punted.
SUBPROGRAM int cache_from_vm(struct __sk_buff *skb, struct packet *p)
{
	struct flow_info info;
	if (p == nullptr || !flow_info_init(&info, p, CACHE_REPLY))
		return false;
	const enum punt_reason reason = try_from_vm(skb, p, &info);
	if (reason == PUNT_NONE)
		return true;
	stamp_punt_seq(skb, info.hash, reason, PUNT_SEQ_FROM_MACHINE);
	return false;
}
