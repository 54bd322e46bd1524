// Only the site's own servers may send from networks.prefixes, or say where such an address is
// (common/bpf/loader/border.h).
#pragma once

#include "common/bpf/lib/addresses.h"

struct prefix_map networks SEC(".maps"); // empty while the border is open
struct prefix_map servers SEC(".maps"); // MAC addresses, each in the first bytes of an address

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct shared_impostors);
} impostors SEC(".maps");

// Returns true if a frame speaks for `addr`, which is in a private network, but does not come from a server's MAC.
static __always_inline bool is_impostor(const struct ethernet *e, const struct shared_addr *addr)
{
	if (!is_filled(SHARED_NETWORKS) || !has(&networks, addr))
		return false;
	struct shared_addr server = {};
	__builtin_memcpy(&server, e->src, sizeof e->src);
	return !has(&servers, &server);
}

// Returns true if the frame must be dropped, because its sender may not speak for `addr`. Counts such a frame.
SUBPROGRAM int border_refuses(struct __sk_buff *skb, const struct shared_addr *addr)
{
	struct ethernet e;
	if (addr == nullptr || !LOAD(skb, 0, &e) || !is_impostor(&e, addr))
		return false;
	struct shared_impostors *seen = bpf_map_lookup_elem(&impostors, &(__u32){ 0 });
	if (seen == nullptr)
		return false;
	__builtin_memcpy(seen->mac, e.src, sizeof e.src);
	ATOMIC_ADD(&seen->n_frames, 1);
	return true;
}

// Applies border_refuses to a packet's source, and to the target of a neighbor advertisement.
static __always_inline bool border_refuses_packet(struct __sk_buff *skb, const struct packet *p)
{
	struct shared_addr target;
	if (!is_filled(SHARED_NETWORKS))
		return false;
	const bool has_target = is_advertisement(p) && LOAD(skb, p->l4_off + ICMP_BYTES, &target);
	if (has_target && border_refuses(skb, &target))
		return true;
	return border_refuses(skb, &p->src);
}
