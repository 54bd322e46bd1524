// Finds a flow's bucket in the copy of a bucket table, by the hash that all programs share.
#pragma once

#include "common/bpf/cache.h"
#include "common/model/flow_hash.h"

SUBPROGRAM __u64 hash_addrs6(const struct cache_key *key, __u64 seed, __u64 of_identifier)
{
	const struct flow_hash_key seeds = { seed, of_identifier };
	if (key == NULL)
		return 0;
	return flow_hash_addrs6(__builtin_assume_aligned(key->src, 8), __builtin_assume_aligned(key->dst, 8), &seeds);
}

// The hash of a flow, or of its client.
static __always_inline __u64 hash_flow(const struct cache_key *key, int is_ip6, int is_of_client)
{
	const struct cache_board *board = find_board();
	if (board == NULL)
		return 0;
	__u64 addrs = (key->src[1] >> 32 << 32) | key->dst[1] >> 32;
	if (is_ip6)
		addrs = hash_addrs6(key, board->hash_seed, board->hash_of_identifier);
	const __u64 rest = (__u64)key->protocol << 32 | key->ports << 16 | key->ports >> 16;
	return flow_hash_words(addrs, is_of_client ? 0 : rest, board->hash_seed);
}

// Returns the value that the table at this cell has for the bucket of a flow.
static __always_inline __u32 owner_of(__u32 at, const struct cache_key *key, int is_ip6)
{
	const union cache_cell *head = find_cell(at);
	if (head == NULL)
		return 0;
	const __u32 bucket = flow_bucket(hash_flow(key, is_ip6, head->table.is_by_client), head->table.n_buckets);
	const union cache_cell *owners = find_cell(at + 1 + head->table.n_dips + bucket / CELL_OWNERS);
	if (owners == NULL)
		return 0;
	return owners->owners[bucket % CELL_OWNERS];
}
