// Checks a packet's source against the punt list and the access list, before a port entry carries the packet.
#pragma once

#include "common/bpf/lib/cache.h"
#include "common/model/access_list.h"

enum { LIST_DEPTH_MAX = 128 / ACCESS_STRIDE };

// Returns true if this source address or port is on the punt list.
// It takes no pointer, so that Linux 5.10 checks the loop only once.
__noinline int matches_punt_list(__u64 src_start, __u64 src_end, __u32 src_port, __u32 is_ip6)
{
	const struct cache_control *control = find_control_block();
	const uint64_t src[2] = { src_start, src_end };
	if (control == nullptr)
		return true;
	return punt_list_matches(is_ip6 ? &control->punt_lists[1] : &control->punt_lists[0], src, src_port);
}

// Returns true if the packet must be punted because of its client, whatever a port entry says. That applies to clients
// on the punt list, to source port 0, and to a source that equals the destination.
static __always_inline bool is_on_punt_list(const struct packet *p)
{
	const struct cache_control *control = find_control_block();
	if (control == nullptr)
		return true;
	if (p->l4.src_port == 0) // Fastpath's messages use it
		return true;
	if (addr_equal(&p->src, &p->dst))
		return true;
	const struct punt_list *kept = p->is_ip6 ? &control->punt_lists[1] : &control->punt_lists[0];
	uint64_t src[2];
	__builtin_memcpy(src, &p->src, sizeof src);
	if (!kept->first_bytes[cache_first_byte(src, p->is_ip6)])
		return p->l4.src_port == kept->port;
	return matches_punt_list(src[0], src[1], p->l4.src_port, p->is_ip6);
}

// The bits of an address that the walk has not used yet, from the highest one on.
struct list_walk {
	__u64 high;
	__u64 low;
};

static __always_inline struct list_walk begin_walk(const struct packet *p)
{
	const __be32 *words = p->src.words;
	if (!p->is_ip6)
		return (struct list_walk){ .high = (__u64)bpf_ntohl(words[3]) << 32 };
	return (struct list_walk){ .high = (__u64)bpf_ntohl(words[0]) << 32 | bpf_ntohl(words[1]),
		                       .low = (__u64)bpf_ntohl(words[2]) << 32 | bpf_ntohl(words[3]) };
}

// Removes the next `n` bits from the address, and returns them.
static __always_inline __u32 take_bits(struct list_walk *walk, __u32 n)
{
	const __u32 bits = walk->high >> (64 - n);
	walk->high = walk->high << n | walk->low >> (64 - n);
	walk->low <<= n;
	return bits;
}

// Returns true if the access list that begins at the arena slot `at` allows the address whose bits are `high` and
// `low`. It is the twin of access_list_descend.
__noinline int walk_list(__u32 at, __u64 high, __u64 low)
{
	const union arena_slot *list = find_arena_slot(at);
	if (list == nullptr)
		return false;
	struct list_walk walk = { high, low };
	const __u32 root = take_bits(&walk, list->list.root_bits);
	const union arena_slot *slot = find_arena_slot(at + 1 + root / ROOTS_PER_SLOT);
	if (slot == nullptr)
		return false;
	__u32 next = slot->roots[root % ROOTS_PER_SLOT];
	for (int i = 0; i < LIST_DEPTH_MAX && next >= ACCESS_FIRST_NODE; i++) {
		const __u64 bit = 1ull << take_bits(&walk, ACCESS_STRIDE);
		slot = find_arena_slot(list->list.first_node + next - ACCESS_FIRST_NODE);
		if (slot == nullptr)
			return false;
		if ((slot->node.has_node & bit) == 0)
			return (slot->node.allows & bit) != 0;
		next = slot->node.first_node + __builtin_popcountll(slot->node.has_node & (bit - 1));
	}
	return next == 1;
}

static __always_inline bool list_allows(__u32 at, const struct packet *p)
{
	const struct list_walk walk = begin_walk(p);
	return walk_list(at, walk.high, walk.low);
}

// Returns true if the entry has an access list that denies the packet's source.
static __always_inline bool is_denied(const struct cache_entry *e, const struct packet *p)
{
	return e->list != 0 && !list_allows(e->list, p);
}
