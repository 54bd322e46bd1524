// Finds a flow's bucket in the copy of a bucket table, by the hash that all programs share.
#pragma once

#include "common/bpf/lib/cache.h"
#include "common/model/flow_hash.h"

SUBPROGRAM __u64 hash_addrs6(const struct cache_key *key, __u64 seed, __u64 of_identifier)
{
	const struct flow_hash_key seeds = { seed, of_identifier };
	if (key == nullptr)
		return 0;
	return flow_hash_addrs6(__builtin_assume_aligned(key->src, 8), __builtin_assume_aligned(key->dst, 8), &seeds);
}

// Returns the hash of a flow. If `is_of_client`, the hash covers only the addresses.
static __always_inline FLATTEN __u64 hash_flow(const struct cache_key *key, int is_ip6, int is_of_client)
{
	const struct cache_control *control = find_control_block();
	if (control == nullptr)
		return 0;
	__u64 addrs = (key->src[1] >> 32 << 32) | key->dst[1] >> 32;
	if (is_ip6)
		addrs = hash_addrs6(key, control->hash_seed, control->hash_of_identifier);
	const __u64 rest = (__u64)key->protocol << 32 | key->ports << 16 | key->ports >> 16;
	return flow_hash_words(addrs, is_of_client ? 0 : rest, control->hash_seed);
}

// Returns a bucket's owner in the table that begins at the arena slot `at`.
static __always_inline __u32 read_owner(__u32 at, bool is_narrow, __u32 bucket)
{
	if (is_narrow) {
		const union arena_slot *slot = find_arena_slot(at + 1 + bucket / NARROW_OWNERS_PER_SLOT);
		return slot != nullptr ? slot->narrow_owners[bucket % NARROW_OWNERS_PER_SLOT] : 0;
	}
	const union arena_slot *slot = find_arena_slot(at + 1 + bucket / OWNERS_PER_SLOT);
	return slot != nullptr ? slot->owners[bucket % OWNERS_PER_SLOT] : 0;
}

// Returns the owner of a flow's bucket in the table that begins at the arena slot `at`.
static __always_inline __u32 owner_of(__u32 at, const struct cache_key *key, int is_ip6)
{
	const union arena_slot *head = find_arena_slot(at);
	if (head == nullptr)
		return 0;
	const __u32 bucket = flow_bucket(hash_flow(key, is_ip6, head->table.is_by_client), head->table.n_buckets);
	return read_owner(at, head->table.is_narrow, bucket);
}
