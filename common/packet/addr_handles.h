// The handles of IPv6 addresses (struct addr_ref): 32 bits for each address that the configuration names, and the address of each.
//
// A handle stands for one address, until a sweep takes it back; it means nothing outside of the process. A hash does not say which
// address it is of: who compares hashes compares the addresses, too.
//
// A program that never sweeps holds the handles of all addresses that were ever configured, at most ADDR_HANDLES_MAX of them.
// Memory: 64 KiB for the first ones, then 64 to 112 bytes each, and up to 96 more without addr_handles_collect.
// Threads: one thread at a time gives handles; any may look up meanwhile, and finds those that were given before what told it to look.
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/base/wide_compare.h"
#include "common/packet/addr_ref.h"

#define IP6_ADDR_BYTES 16
#define ADDR_HANDLES_MAX (1u << 22)
#define ADDR_HANDLES_SWEEP_MIN 4096 // new handles from one sweep to the next
#define ADDR_HANDLES_NETWORKS 1024
#define ADDR_HANDLES_CHUNK 1024
#define ADDR_HANDLES_CHUNKS (ADDR_HANDLES_MAX / ADDR_HANDLES_CHUNK)

struct addr_handle_slot {
	uint64_t words[2]; // the address; written before the handle
	_Atomic uint32_t handle; // 0: free
	uint32_t reserved;
};

// Open addressing, at most half full; one that was replaced is kept until addr_handles_collect, since somebody may still look into it.
struct addr_handle_index {
	uint32_t mask;
	struct addr_handle_index *older;
	struct addr_handle_slot slots[];
};

struct addr_handles {
	_Atomic(struct addr_handle_index *) index;
	uint32_t n; // given, 1 to n
	uint8_t (*_Atomic chunks[ADDR_HANDLES_CHUNKS])[IP6_ADDR_BYTES];
	uint32_t n_in_use;
	uint32_t n_kept; // by the last sweep
	uint32_t n_states; // `n` at the last sweep; later handles are in use
	uint8_t *states; // of handle i + 1
	uint32_t free_cursor; // no state before it is free
	_Atomic bool networks[ADDR_HANDLES_NETWORKS]; // by addr_handles_network: whether an address there ever had a handle
};

// NULL: no memory.
struct addr_handles *addr_handles_create(void);
void addr_handles_destroy(struct addr_handles *n); // NULL is fine

// The reference to an address: of an IPv4-mapped one (RFC 4291 section 2.5.5.2) the IPv4 address, else its handle, which is given now if it
// has none; 0 for the unspecified address, and when there is no memory or ADDR_HANDLES_MAX are given. Of the one thread that gives handles.
struct addr_ref addr_handles_give(struct addr_handles *n, const uint8_t addr[IP6_ADDR_BYTES]);

// Have so many handles been given since the last sweep that another one costs each of them O(1)?
bool addr_handles_should_sweep(const struct addr_handles *n);

// Takes back each handle i, from 1 to n->n, without is_kept[i]. Lookups no longer find it, but it keeps its address until the next
// sweep, for readers that hold it still. Without memory nothing happens.
void addr_handles_sweep(struct addr_handles *n, const bool *is_kept);

// The handles that the last sweep took back may be given again, without waiting for the next sweep.
void addr_handles_end_rest(struct addr_handles *n);

// Frees the indexes that were replaced. No lookup may be under way that began before the last addr_handles_give or _sweep.
void addr_handles_collect(struct addr_handles *n);

// Both halves of a product, so that every bit of an address reaches the bits that choose the slot: those of a data centre differ in
// their last byte, which is the highest of the word.
static inline uint32_t addr_handles_hash(uint64_t high, uint64_t low)
{
	unsigned __int128 product = (unsigned __int128)(high ^ 0x9e3779b97f4a7c15ULL) * (low ^ 0xd6e8feb86659fd93ULL);
	return (uint32_t)((uint64_t)product >> 32) ^ (uint32_t)(product >> 64);
}

// The index as it is now, for those who look up many at a time.
static inline const struct addr_handle_index *addr_handles_index(const struct addr_handles *n)
{
	return atomic_load_explicit(&n->index, memory_order_acquire);
}

// The slot in which the search for an address begins, for prefetching.
static inline const struct addr_handle_slot *addr_handles_start(const struct addr_handle_index *x,
                                                                const uint8_t addr[IP6_ADDR_BYTES])
{
	return &x->slots[addr_handles_hash(load64(addr), load64(addr + 8)) & x->mask];
}

// The handle of an IPv6 address (not an IPv4-mapped one, which has none); 0: it has none.
static inline struct addr_ref addr_handles_lookup(const struct addr_handles *n, const uint8_t addr[IP6_ADDR_BYTES])
{
	const uint64_t high = load64(addr);
	const uint64_t low = load64(addr + 8);
	const struct addr_handle_index *x = atomic_load_explicit(&n->index, memory_order_acquire);
	for (uint32_t i = addr_handles_hash(high, low) & x->mask;; i = (i + 1) & x->mask) {
		const struct addr_handle_slot *slot = &x->slots[i];
		uint32_t handle = atomic_load_explicit(&slot->handle, memory_order_acquire);
		if (handle == 0 || (slot->words[0] == high && slot->words[1] == low))
			return (struct addr_ref){ handle };
	}
}

// A hash of the first 48 bits. The addresses of a data centre have few of them.
static inline size_t addr_handles_network(const uint8_t addr[IP6_ADDR_BYTES])
{
	return hash_reduce((load64(addr) << 16) * 0x9e3779b97f4a7c15ULL, ADDR_HANDLES_NETWORKS);
}

// As addr_handles_lookup, for addresses that are mostly of other networks. It spares those a random line of the index.
static inline struct addr_ref addr_handles_lookup_remote(const struct addr_handles *n,
                                                         const uint8_t addr[IP6_ADDR_BYTES])
{
	if (!atomic_load_explicit(&n->networks[addr_handles_network(addr)], memory_order_relaxed))
		return ADDR_REF_NONE;
	return addr_handles_lookup(n, addr);
}

static inline bool addr_handle_slot_is_of(const struct addr_handle_slot *slot, u64x2 addr)
{
	return wide_is_zero(wide_load(slot->words, 0) ^ addr);
}

// The same from where addr_handles_start said a while ago, without a branch between the first two slots: which of them it is cannot be
// predicted.
static inline struct addr_ref addr_handles_lookup_from(const struct addr_handles *n,
                                                       const struct addr_handle_slot *start,
                                                       const uint8_t addr[IP6_ADDR_BYTES])
{
	const u64x2 words = wide_load(addr, 0);
	const struct addr_handle_slot *slot = start + addr_handle_slot_is_of(start + 1, words);
	const uint32_t handle = atomic_load_explicit(&slot->handle, memory_order_acquire);
	if (__builtin_expect(addr_handle_slot_is_of(slot, words) && handle != 0, 1))
		return (struct addr_ref){ handle };
	return addr_handles_lookup(n, addr);
}

// The address that has a handle, 16 bytes that stay where they are. Only of handles that were given.
static inline const uint8_t *addr_handle_address(const struct addr_handles *n, struct addr_ref handle)
{
	uint32_t i = be32_to(handle.value) - 1;
	return atomic_load_explicit(&n->chunks[i / ADDR_HANDLES_CHUNK], memory_order_acquire)[i % ADDR_HANDLES_CHUNK];
}

// An address in 32 bits as the 16 bytes of the model: of a handle the address, of an IPv4 address the IPv4-mapped one. Not of a hash.
void addr_handles_expand(const struct addr_handles *n, struct addr_ref addr, uint8_t ret_addr[IP6_ADDR_BYTES]);

// The hash of an IPv6 address under a seed that nobody outside can guess.
static inline struct addr_ref addr_hash(const uint8_t addr[IP6_ADDR_BYTES], uint64_t seed)
{
	uint64_t h = hash_mix64(hash_mix64(load64(addr) ^ seed) ^ load64(addr + 8));
	return (struct addr_ref){ be32_from(0xf0000000u | (uint32_t)(h >> 36)) };
}
