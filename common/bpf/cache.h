// The filters' view of the flow cache's memory (common/cache/flow_cache.h). They read its entries, and write only their
// counts.
#pragma once

#include "common/bpf/parse.h"

#define SHARED_MEMORY(name, type_of_value)         \
	struct {                                       \
		__uint(type, BPF_MAP_TYPE_ARRAY);          \
		__uint(map_flags, BPF_F_MMAPABLE);         \
		__uint(max_entries, 1);                    \
		__uint(key_size, sizeof(__u32));           \
		__uint(value_size, sizeof(type_of_value)); \
	} name SEC(".maps")

SHARED_MEMORY(cache_head, struct cache_head);
SHARED_MEMORY(cache_board, struct cache_board);
SHARED_MEMORY(cache_sets, struct cache_set); // the loader sets the size, also of the next one
SHARED_MEMORY(cache_cells, union cache_cell);

// Without a cache, its maps do not exist. The verifier knows the settings, and so skips the lookup.
static __always_inline bool has_cache(void)
{
	return __builtin_expect(settings.n_cache_sets != 0, true);
}

static __always_inline struct cache_head *find_head(void)
{
	if (!has_cache())
		return NULL;
	return bpf_map_lookup_elem(&cache_head, &(__u32){ 0 });
}

static __always_inline struct cache_board *find_board(void)
{
	if (!has_cache())
		return NULL;
	return bpf_map_lookup_elem(&cache_board, &(__u32){ 0 });
}

static __always_inline const union cache_cell *find_cell(__u32 at)
{
	if (!has_cache())
		return NULL;
	return bpf_map_lookup_elem(&cache_cells, &at);
}

static __always_inline struct cache_set *find_set(__u32 number)
{
	if (!has_cache())
		return NULL;
	return bpf_map_lookup_elem(&cache_sets, &number);
}

static __always_inline struct shared_addr addr_of_words(const uint64_t *words)
{
	struct shared_addr addr;
	__builtin_memcpy(&addr, words, sizeof addr);
	return addr;
}

// ---- Entries ----

enum { NO_PLACE = -1 };

static __always_inline struct cache_entry *entry_at(__u32 place)
{
	struct cache_set *set = find_set(place / CACHE_WAYS);
	if (set == NULL)
		return NULL;
	return &set->entries[place % CACHE_WAYS];
}

// The entry must be read after its tag, or an arm64 CPU could mix it with the place's previous entry. BPF has no
// load-acquire before Linux 6.15, so the entry's address depends on the tag, which orders the loads just as well.
static __always_inline __u32 way_behind_tag(__u32 way, __u64 difference)
{
	OPAQUE(difference); // it is 0
	return (way + difference) % CACHE_WAYS;
}

static __always_inline int find_place(const struct cache_key *key, __u64 hash)
{
	const __u32 number = cache_set_of(hash, settings.n_cache_sets);
	const struct cache_set *set = find_set(number);
	if (set == NULL)
		return NO_PLACE;
#pragma unroll
	for (__u32 i = 0; i < CACHE_WAYS; i++) {
		const __u64 difference = *(const volatile __u16 *)&set->tags[i] ^ cache_tag_of(hash);
		const __u32 way = way_behind_tag(i, difference);
		if (difference != 0)
			continue;
		if (cache_key_equal(&set->entries[way].key, key))
			return (int)(number * CACHE_WAYS + way);
	}
	return NO_PLACE;
}

SUBPROGRAM int find_port_place(const struct cache_key *of_flow)
{
	const struct cache_head *head = find_head();
	if (of_flow == NULL || head == NULL)
		return NO_PLACE;
	const struct cache_key key = cache_port_key(of_flow);
	return find_place(&key, cache_hash(&key, head->seed));
}

// Entries count only until a deadline, which a running worker keeps ahead.
static __always_inline bool is_cache_expired_at(__u64 now_ns)
{
	const struct cache_head *head = find_head();
	return head == NULL || head->until_ns < now_ns;
}

static __always_inline bool is_cache_expired(void)
{
	return is_cache_expired_at(coarse_now_ns());
}
