// The first steps of each filter on the machine's interface, and the marks by which it recognizes packets that a
// program has handled.
#pragma once

#include <linux/if_packet.h>
#include <linux/pkt_cls.h>

#include "common/bpf/lib/parse.h"

#define NOT_OURS TC_ACT_UNSPEC // the next filter decides

// Values of skb->tc_index, which survives a redirect. They keep the filters from taking a packet that a program has
// handled. A filter can run twice, by tcx and by tc, so only those of the opposite direction clear a value.
enum {
	DELIVERED = 0xa7a1,
	SENT = 0xa7a2,
	PLUGIN_FLAGS = 0x1f, // Cilium's flags. The lowest one exempts a packet from its network policies
	HANDED_OVER = DELIVERED & ~PLUGIN_FLAGS, // replaces DELIVERED behind the agent's filter
	HAS_ALIAS = 0xa7c0, // sent, and has its last form before a network plugin translates it
	WAS_TUNNELED = 0xa7e0, // a large frame for a VM, which Linux still marks as a tunnel
	BY_MAC = 0xa740, // a mux has forwarded it without a tunnel, and this machine's mux has let it pass
	NEEDS_TUNNEL = 0xa720, // such a packet, whose connection the agent does not know
	MAY_RELAY = 0xa780, // the mux relays it unless the agent takes it. cb[0] has the index of the mux's veth
	CHECKSUM_PROBE = 0xa760, // a copy of a VM's frame (hostagent/bpf/vm_offloads.h)
};

enum direction { INGRESS, EGRESS, DIRECTIONS };

char filters_license[] SEC("license") = "Apache-2.0";

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, DIRECTIONS);
	__type(key, __u32); // enum direction
	__type(value, __u64); // the kernel's clock at the last packet
} activity SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_PROG_ARRAY);
	__uint(max_entries, DIRECTIONS);
	__type(key, __u32); // enum direction
	__type(value, __u32);
} proxied SEC(".maps");

// Records the present tick as the time of the last packet in this direction.
static __always_inline void note_activity(__u32 direction)
{
	const __u64 now = bpf_jiffies64();
	__u64 *last = bpf_map_lookup_elem(&activity, &direction);
	if (__builtin_expect(last != nullptr && *last != now, false)) // CPUs share the cache line for most packets
		*last = now;
}

static __always_inline bool is_sent(const struct __sk_buff *skb)
{
	const __u32 index = skb->tc_index;
	return index == SENT || index == HAS_ALIAS;
}

static __always_inline bool is_delivered(const struct __sk_buff *skb)
{
	return !is_sent(skb) && (skb->tc_index & ~PLUGIN_FLAGS) == HANDED_OVER;
}

// Clears the mark of a packet that a program has sent. On ingress, such a packet counts as a new one.
static __always_inline void forget_sending(struct __sk_buff *skb)
{
	if (is_sent(skb))
		skb->tc_index = 0;
}

// Returns true if a received frame is meant for another machine or another interface.
static __always_inline bool is_for_others(const struct __sk_buff *skb)
{
	return skb->pkt_type == PACKET_OTHERHOST || is_tagged(skb);
}

// Calls ananta_ingress, and takes its place while that program moves among the tcx programs.
SEC("tc")
int ananta_proxy_in(struct __sk_buff *skb)
{
	bpf_tail_call(skb, &proxied, INGRESS);
	return NOT_OURS;
}

// Calls ananta_egress, and takes its place while that program moves among the tcx programs.
SEC("tc")
int ananta_proxy_eg(struct __sk_buff *skb)
{
	bpf_tail_call(skb, &proxied, EGRESS);
	return NOT_OURS;
}
