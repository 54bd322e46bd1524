// The filters' view of the flow cache's memory (common/bpf/cache/flow_cache.h). They read its entries, and write only
// their counts.
#pragma once

#include "common/bpf/lib/parse.h"

#define SHARED_MEMORY(name, type_of_value)         \
	struct {                                       \
		__uint(type, BPF_MAP_TYPE_ARRAY);          \
		__uint(map_flags, BPF_F_MMAPABLE);         \
		__uint(max_entries, 1);                    \
		__uint(key_size, sizeof(__u32));           \
		__uint(value_size, sizeof(type_of_value)); \
	} name SEC(".maps")

SHARED_MEMORY(cache_head, struct cache_head);
SHARED_MEMORY(cache_board, struct cache_control);
SHARED_MEMORY(cache_sets, struct cache_set); // the loader sets the size, also of the next map
SHARED_MEMORY(cache_cells, union arena_slot);

// All chunks have one size, so that the verifier inlines their lookups, too.
struct arena_chunk {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, ARENA_SLOTS_PER_CHUNK);
	__uint(key_size, sizeof(__u32));
	__uint(value_size, sizeof(union arena_slot));
};

struct { // the loader sets the size
	__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);
	__uint(max_entries, 1);
	__type(key, __u32);
	__array(values, struct arena_chunk);
} cache_chunks SEC(".maps");

// Returns true if there is a flow cache. Without one, its maps do not exist. The verifier knows the settings, and so
// skips the lookups.
static __always_inline bool has_cache(void)
{
	return __builtin_expect(settings.n_cache_sets != 0, true);
}

static __always_inline struct cache_head *find_head(void)
{
	if (!has_cache())
		return nullptr;
	return bpf_map_lookup_elem(&cache_head, &(__u32){ 0 });
}

static __always_inline struct cache_control *find_control_block(void)
{
	if (!has_cache())
		return nullptr;
	return bpf_map_lookup_elem(&cache_board, &(__u32){ 0 });
}

// Returns the arena slot with this index, or NULL if there is none.
static __always_inline const union arena_slot *find_arena_slot(__u32 at)
{
	if (!has_cache())
		return nullptr;
	const union arena_slot *slot = bpf_map_lookup_elem(&cache_cells, &at);
	if (__builtin_expect(slot != nullptr, 1))
		return slot;
	at -= cache_count_first_slots(settings.n_cache_sets);
	void *chunk = bpf_map_lookup_elem(&cache_chunks, &(__u32){ at / ARENA_SLOTS_PER_CHUNK });
	if (chunk == nullptr)
		return nullptr;
	at %= ARENA_SLOTS_PER_CHUNK;
	return bpf_map_lookup_elem(chunk, &at);
}

// Starts to load `memory`, which may be NULL, into the CPU's cache. BPF has no instruction for this, but the CPU
// continues past a load whose value nobody needs, so the misses overlap.
static __always_inline void prefetch(const void *memory)
{
	if (memory != nullptr)
		(void)*(const volatile __u8 *)memory;
}

static __always_inline struct cache_set *find_set(__u32 number)
{
	if (!has_cache())
		return nullptr;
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
	if (set == nullptr)
		return nullptr;
	OPAQUE(set); // or clang adds the offset before the check, which the verifier refuses
	return &set->entries[place % CACHE_WAYS];
}

// Returns `way`, but makes it depend on the comparison of its tag, whose result is `difference`.
// The entry must be read after its tag, or an arm64 CPU could mix it with the place's previous entry. BPF has no
// load-acquire before Linux 6.15, so the entry's address depends on the tag, which orders the loads just as well.
static __always_inline __u32 way_behind_tag(__u32 way, __u64 difference)
{
	OPAQUE(difference); // it is 0
	return (way + difference) % CACHE_WAYS;
}

// Returns the place of the entry with this hash, or NO_PLACE. It takes no pointer, so that Linux 5.10 checks it only
// once.
__noinline int search_sets(__u64 hash)
{
#pragma nounroll
	for (__u32 probe = 0; probe < CACHE_PROBES; probe++) {
		const __u32 number = cache_probed_set_of(hash, probe, settings.n_cache_sets);
		const volatile struct cache_set *set = find_set(number);
		if (set == nullptr)
			break;
#pragma unroll
		for (__u32 i = 0; i < CACHE_WAYS; i++) {
			const __u64 difference = (set->tags[i] ^ cache_tag_of(hash)) | (set->checks[i] ^ cache_check_of(hash));
			const __u32 way = way_behind_tag(i, difference);
			if (difference == 0)
				return (int)(number * CACHE_WAYS + way);
		}
		if (set->n_passed == 0)
			break;
	}
	return NO_PLACE;
}

// Returns the way of this set that has the hash's tag, or CACHE_WAYS if none has.
static __always_inline __u32 find_tag(const struct cache_set *set, __u64 hash)
{
#pragma unroll
	for (__u32 i = 0; i < CACHE_WAYS; i++) {
		const __u32 at = (cache_way_of(hash) + i) % CACHE_WAYS;
		const __u64 difference = *(const volatile __u16 *)&set->tags[at] ^ cache_tag_of(hash);
		const __u32 way = way_behind_tag(at, difference);
		if (difference == 0)
			return way;
	}
	return CACHE_WAYS;
}

// Returns the place of the entry with this key, or NO_PLACE. Nearly always, the first matching tag of the first set
// decides.
static __always_inline int find_place(const struct cache_key *key, __u64 hash)
{
	const __u32 number = cache_set_of(hash, settings.n_cache_sets);
	const struct cache_set *set = find_set(number);
	if (set == nullptr)
		return NO_PLACE;
	prefetch(&set->entries[cache_way_of(hash)]);
	const __u32 way = find_tag(set, hash);
	if (way < CACHE_WAYS && cache_key_equal(&set->entries[way].key, key))
		return (int)(number * CACHE_WAYS + way);
	if (way == CACHE_WAYS && set->n_passed == 0)
		return NO_PLACE;
	const int place = search_sets(hash);
	const struct cache_entry *e = entry_at(place);
	return e != nullptr && cache_key_equal(&e->key, key) ? place : NO_PLACE;
}

// Returns true if the cache's deadline has passed, after which no entry is valid. A running worker keeps the deadline
// ahead.
static __always_inline bool is_cache_expired_at(__u64 now_ns)
{
	const struct cache_head *head = find_head();
	return head == nullptr || head->until_ns < now_ns;
}

static __always_inline bool is_cache_expired(void)
{
	return is_cache_expired_at(coarse_now_ns());
}
