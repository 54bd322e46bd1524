// Each CPU remembers the MAC addresses to which the kernel has sent its tunnels. When a next hop is due, the kernel
// routes one packet again, which also keeps its checks of that neighbor going.
#pragma once

#include "common/bpf/lib/hooks.h"
#include "mux/bpf/tunnel.h"

enum {
	HOP_FRESH_MS = 1000,
	HOP_DUE_MS = 4000, // how much longer XDP may wait for a packet that it can pass on in order (xdp_order.h)
	HOP_SUSPECT_MS = 30, // how long XDP may wait for such a packet after a change
	HOP_WAYS = 4,
	HOPS_PER_PAGE = 512, // the kernel limits the size of a per-CPU value
	HOP_PAGES = SHARED_NEXT_HOPS / HOPS_PER_PAGE,
};

struct next_hop {
	__u64 to[2];
	__u32 variant; // the other fields of the outer header by which the kernel may choose a route
	__u32 expires_ms;
	__u16 generation;
	__u16 mac[3];
};

struct hop_page {
	struct next_hop hops[HOPS_PER_PAGE];
};

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, HOP_PAGES);
	__type(key, __u32);
	__type(value, struct hop_page);
} next_hops SEC(".maps");

// The tunnel that the kernel is routing on this CPU.
struct awaited_hop {
	struct next_hop hop;
	struct shared_addr from;
	__u64 is_set;
};

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct awaited_hop);
} awaited_hops SEC(".maps");

// Converts nanoseconds to approximate milliseconds. They are 5 % too long, which saves a division.
static __always_inline __u32 rough_ms(__u64 ns)
{
	return (__u32)(ns >> 20);
}

// Returns the time until a hop expires. Once it has expired, the result wraps around to a large number.
static __always_inline __u32 hop_remaining_ms(const struct next_hop *hop, __u64 now_ns)
{
	return hop->expires_ms - rough_ms(now_ns);
}

static __always_inline bool is_hop_expired(const struct next_hop *hop, __u64 now_ns)
{
	return hop_remaining_ms(hop, now_ns) > HOP_FRESH_MS + HOP_DUE_MS;
}

// Returns true if the kernel should route a packet to this hop again, to refresh it.
static __always_inline bool is_hop_due(const struct next_hop *hop, __u64 now_ns)
{
	return hop_remaining_ms(hop, now_ns) <= HOP_DUE_MS;
}

// Makes a hop expire within HOP_SUSPECT_MS.
static __always_inline void suspect_hop(struct next_hop *hop, __u64 now_ns)
{
	if (hop_remaining_ms(hop, now_ns) > HOP_SUSPECT_MS)
		hop->expires_ms = rough_ms(now_ns) + HOP_SUSPECT_MS;
}

// Returns the hop of this tunnel as it would be learned now, without its MAC address.
static __always_inline struct next_hop describe_hop(const struct tunnel *t, bool is_ip6, __u64 now_ns)
{
	const struct shared_summary *s = find_summary();
	struct next_hop hop = { .variant = t->tos & ~ECN_MASK, .expires_ms = rough_ms(now_ns) + HOP_FRESH_MS + HOP_DUE_MS };
	__builtin_memcpy(hop.to, &t->dst.to, sizeof hop.to);
	if (is_ip6) // it is the flow label
		hop.variant |= t->dst.mark << 16;
	if (s == nullptr)
		return hop;
	if (!s->has_single_paths)
		hop.variant |= t->source_number << 8;
	hop.generation = s->hop_generation;
	return hop;
}

static __always_inline bool is_same_hop(const struct next_hop *a, const struct next_hop *b)
{
	return a->to[1] == b->to[1] && a->to[0] == b->to[0] && a->variant == b->variant;
}

// Returns the first place at which a hop may be stored. Fibonacci hashing gives consecutive addresses different places.
static __always_inline __u32 first_place_of(const struct next_hop *hop)
{
	const __u64 word = __builtin_bswap64(hop->to[1]) + cache_absorb(hop->to[0], hop->variant);
	return hash_reduce(word * 0x9e3779b97f4a7c15ull, SHARED_NEXT_HOPS);
}

static __always_inline struct next_hop *hop_at(__u32 place)
{
	struct hop_page *page = bpf_map_lookup_elem(&next_hops, &(__u32){ place / HOPS_PER_PAGE });
	if (page == nullptr)
		return nullptr;
	OPAQUE(place);
	struct next_hop *hop = &page->hops[place % HOPS_PER_PAGE];
	OPAQUE(hop);
	return hop;
}

static __always_inline struct next_hop *find_same_hop(const struct next_hop *wanted)
{
	const __u32 first = first_place_of(wanted);
#pragma unroll
	for (__u32 i = 0; i < HOP_WAYS; i++) {
		struct next_hop *hop = hop_at(first ^ i);
		if (__builtin_expect(hop != nullptr && is_same_hop(hop, wanted), true))
			return hop;
	}
	return nullptr;
}

// Returns this CPU's unexpired entry for a next hop, or NULL if only the kernel knows the hop.
// An entry from before the last change of routes or neighbors becomes suspect.
static __always_inline struct next_hop *find_next_hop(const struct next_hop *wanted, __u64 now_ns)
{
	struct next_hop *hop = find_same_hop(wanted);
	if (hop == nullptr || is_hop_expired(hop, now_ns))
		return nullptr;
	if (hop->generation != wanted->generation)
		suspect_hop(hop, now_ns);
	return hop;
}

// ---- Learning ----

static __always_inline struct awaited_hop *find_awaited_hop(void)
{
	return bpf_map_lookup_elem(&awaited_hops, &(__u32){ 0 });
}

// Returns the next hop of a tunnel under tc, if it is known and fresh. Returns NULL if the kernel must route the
// packet, and the egress filter then learns the hop from that packet.
static __always_inline const struct next_hop *recall_or_await_hop(const struct __sk_buff *skb, const struct tunnel *t,
                                                                  bool is_ip6, __u64 now_ns)
{
	struct awaited_hop *awaited = find_awaited_hop();
	if (awaited == nullptr)
		return nullptr;
	awaited->is_set = false;
	if (skb->mark != 0) // a rule may route by it
		return nullptr;
	const struct next_hop wanted = describe_hop(t, is_ip6, now_ns);
	const struct next_hop *hop = find_next_hop(&wanted, now_ns);
	if (__builtin_expect(hop != nullptr && !is_hop_due(hop, now_ns), true))
		return hop;
	*awaited = (struct awaited_hop){ wanted, t->from, .is_set = !is_own(&t->dst.to) };
	return nullptr;
}

// Returns the place in which to store a learned hop, or NULL if there is no room. No hop that is in use is evicted for
// another, so its flows stay on one path.
static __always_inline struct next_hop *find_room_for(const struct next_hop *learned)
{
	const __u64 now_ns = coarse_now_ns();
	struct next_hop *hop = find_same_hop(learned);
	if (hop != nullptr)
		return hop;
#pragma unroll
	for (__u32 i = 0; i < HOP_WAYS; i++) {
		hop = hop_at(first_place_of(learned) ^ i);
		if (hop != nullptr && is_hop_expired(hop, now_ns))
			return hop;
	}
	return nullptr;
}

static __always_inline bool awaits_hop(void)
{
	const struct awaited_hop *awaited = find_awaited_hop();
	return awaited != nullptr && awaited->is_set;
}

// Stores the destination MAC of a forwarded frame that leaves by the uplink, if it is the tunnel that this CPU awaits.
// The awaited frame may have left elsewhere, or not at all. Returns true if the hop was stored.
__noinline int learn_next_hop(struct __sk_buff *skb)
{
	struct packet p;
	struct ethernet e;
	struct shared_addr to;
	struct awaited_hop *awaited = find_awaited_hop();
	if (awaited == nullptr || !LOAD(skb, 0, &e) || !parse_frame(skb, &p))
		return false;
	const struct next_hop learned = awaited->hop;
	awaited->is_set = false;
	__builtin_memcpy(&to, learned.to, sizeof to);
	if (!ip_protocol_is_tunnel(p.protocol) || !addr_equal(&p.dst, &to) || !addr_equal(&p.src, &awaited->from))
		return false;
	if (mac_equal(e.dst, settings.mac)) // a VM of this machine
		return false;
	struct next_hop *hop = find_room_for(&learned);
	if (hop == nullptr)
		return false;
	*hop = learned;
	__builtin_memcpy(hop->mac, e.dst, sizeof hop->mac);
	return true;
}
