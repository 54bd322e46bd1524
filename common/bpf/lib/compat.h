// The filters are compiled twice. The build with FOR_LINUX_5_10 avoids the features of later kernels, and the loader
// falls back on it. Both builds decide alike, and have the same names for their programs and maps.
#pragma once

// The verifier accepts only loads at a constant offset from the context. This attribute makes clang 18 and later
// respect that, if it precedes the struct's definition.
#if defined(__bpf__) && __has_attribute(preserve_static_offset)
struct __attribute__((preserve_static_offset)) __sk_buff;
struct __attribute__((preserve_static_offset)) xdp_md;
#endif

#include <linux/bpf.h>
#include <stdint.h>

#include <bpf/bpf_helpers.h>

// The verifier checks a global function once, and a static one again for each path that leads to it. Global functions
// can take pointers only from Linux 5.12 on.
#ifdef FOR_LINUX_5_10
#define SUBPROGRAM static __noinline
#else
#define SUBPROGRAM __noinline
#endif

// Makes a function inline all its callees, also those from the programs' headers. Otherwise clang takes a call behind
// many checks for a rare one.
#define FLATTEN __attribute__((flatten))

// Tests also compile the filters as ordinary C (tests/native), where the loader writes to the variable itself.
#ifdef __bpf__
#define SET_BY_LOADER const volatile
#else
#define SET_BY_LOADER
#endif

// Returns skb->protocol. It uses assembly, because an older clang may otherwise keep a pointer to this field in a
// register, and the verifier refuses a load through that.
static __always_inline __u32 protocol_of(const struct __sk_buff *skb)
{
#ifdef __bpf__
	__u32 type;
	asm("%0 = *(u32 *)(%1 + %2)" : "=r"(type) : "r"(skb), "i"(__builtin_offsetof(struct __sk_buff, protocol)));
	return type;
#else
	return skb->protocol;
#endif
}

// Hides a value's origin from the compiler, which then uses the very register that the verifier has seen checked.
#define OPAQUE(variable) asm volatile("" : "+r"(variable))

// CONTEXT_POINTER reads a pointer from a context's field of 32 bits. The other two macros rely on BPF reading a frame
// at any alignment. tests/native replaces all three.
#ifndef CONTEXT_POINTER
#define CONTEXT_POINTER(context, field)                                                   \
	({                                                                                    \
		__u8 *pointer_;                                                                   \
		asm volatile("%0 = *(u32 *)(%1 + %2)"                                             \
		             : "=r"(pointer_)                                                     \
		             : "r"(context), "i"(__builtin_offsetof(typeof(*(context)), field))); \
		pointer_;                                                                         \
	})
#define ANY_ALIGNMENT(bytes)                          \
	({                                                \
		__u64 *words_ = (__u64 *)(bytes);             \
		asm("" : "+r"(words_));                       \
		(__u64 *)__builtin_assume_aligned(words_, 8); \
	})
#define ALIGNED_BYTES(bytes, spare, n) (bytes)
#endif

// Adds to a word atomically. It is a barrier for the compiler, but not for every CPU. Clang would give
// __sync_fetch_and_add an instruction of Linux 5.12.
#define ATOMIC_ADD(word, n)                            \
	do {                                               \
		asm volatile("" ::: "memory");                 \
		__atomic_fetch_add(word, n, __ATOMIC_RELAXED); \
		asm volatile("" ::: "memory");                 \
	} while (0)

// The instructions for compare_and_swap and add_in_order need Linux 5.12, or 5.18 on arm64. Before that,
// compare_and_swap uses a lock, and add_in_order is a barrier only on x86.
#ifdef FOR_LINUX_5_10

struct atomics_lock {
	struct bpf_spin_lock lock;
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct atomics_lock);
} atomics_lock SEC(".maps");

static __always_inline int compare_and_swap(uint64_t *word, __u64 expected, __u64 value)
{
	struct atomics_lock *l = bpf_map_lookup_elem(&atomics_lock, &(__u32){ 0 });
	if (!l)
		return 0;
	bpf_spin_lock(&l->lock);
	const __u64 before = *word;
	if (before == expected)
		*word = value;
	bpf_spin_unlock(&l->lock);
	return before == expected;
}

static __always_inline void add_in_order(uint64_t *word, __u64 n)
{
	OPAQUE(n); // or the compiler would replace an addition of 0
	ATOMIC_ADD(word, n);
}

#else

static __always_inline int compare_and_swap(uint64_t *word, __u64 expected, __u64 value)
{
	return __sync_val_compare_and_swap(word, expected, value) == expected;
}

// Adds `n` to a word atomically, as a memory barrier. Only an addition whose result is used is a barrier on all CPUs.
static __always_inline void add_in_order(uint64_t *word, __u64 n)
{
	OPAQUE(n); // or the compiler would replace an addition of 0
	__u64 before = __sync_fetch_and_add(word, n);
	OPAQUE(before);
}

#endif
