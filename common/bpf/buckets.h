// Finds a flow's bucket in the copy of a bucket table, by the hash that all programs share.
#pragma once

#include "common/bpf/cache.h"
#include "common/model/flow_hash.h"

// The hash of a flow, or of its client.
SUBPROGRAM __u64 hash_flow(const struct cache_key *key, int is_ip6, int is_of_client)
{
	const struct cache_board *board = find_board();
	if (key == NULL || board == NULL)
		return 0;
	struct cache_key k = *key;
	if (is_of_client) {
		k.ports = 0;
		k.protocol = 0;
	}
	const struct flow_hash_key seeds = { board->hash_seed, board->hash_of_identifier };
	if (is_ip6)
		return flow_hash_ip6((const __u8 *)k.src, (const __u8 *)k.dst, k.ports, k.ports >> 16, k.protocol, &seeds);
	return flow_hash_v4(k.src[1] >> 32, k.dst[1] >> 32, k.ports, k.ports >> 16, k.protocol, seeds.seed);
}

// Returns the value that the table at this cell has for the bucket of a flow.
SUBPROGRAM __u32 owner_of(__u32 at, const struct cache_key *key, int is_ip6)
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
