// The filters are compiled twice. The build with FOR_LINUX_5_10 avoids the features of later kernels, and the loader
// falls back on it. Both builds decide alike, and have the same names for their programs and maps.
#pragma once

// The verifier accepts only loads at a constant offset from the context. This tells clang 18 and later, if it precedes
// the definition.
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

// Tests also compile the filters as ordinary C (tests/native), where the loader writes to the variable itself.
#ifdef __bpf__
#define SET_BY_LOADER const volatile
#else
#define SET_BY_LOADER
#endif

// Given C, an older clang may keep a pointer to this field in a register, and the verifier refuses a load through that.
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

// A context has pointers in fields of 32 bits, and BPF reads a frame at any alignment. Ordinary C can do neither.
#ifdef __bpf__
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
#else
#define CONTEXT_POINTER(context, field) helper_frame_##field(context)
#define ANY_ALIGNMENT(bytes) (bytes)
#define ALIGNED_BYTES(bytes, spare, n) __builtin_memcpy(spare, bytes, n)
#endif

// fetch_and_increment is atomic, and store_release makes all earlier stores visible first. The instructions for them
// need Linux 5.12, or 5.18 on arm64, so a lock takes their place.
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

static __always_inline __u64 fetch_and_increment(uint64_t *word)
{
	struct atomics_lock *l = bpf_map_lookup_elem(&atomics_lock, &(__u32){ 0 });
	if (l == NULL)
		return 0;
	bpf_spin_lock(&l->lock);
	const __u64 before = (*word)++;
	bpf_spin_unlock(&l->lock);
	return before;
}

// No store passes an unlock that a lock follows.
static __always_inline int store_release(uint64_t *word, __u64 value)
{
	struct atomics_lock *l = bpf_map_lookup_elem(&atomics_lock, &(__u32){ 0 });
	if (l == NULL)
		return 0;
	bpf_spin_lock(&l->lock);
	bpf_spin_unlock(&l->lock);
	bpf_spin_lock(&l->lock);
	*word = value;
	bpf_spin_unlock(&l->lock);
	return 0;
}

#else

static __always_inline __u64 fetch_and_increment(uint64_t *word)
{
	return __sync_fetch_and_add(word, 1);
}

// An exchange is a barrier. The caller returns the result, so that the compiler cannot make a plain store of it.
static __always_inline int store_release(uint64_t *word, __u64 value)
{
	return (int)__sync_lock_test_and_set(word, value);
}

#endif
