// Comparisons of 16 or 32 bytes at once, by SSE 4.2, AVX2 or NEON: whichever the including file is compiled for.
// All of them give the same results. No argument needs to be aligned.
#pragma once

#include <stddef.h>
#include <stdint.h>

// For SSE, the builtins of gcc and clang spare hundreds of files the intrinsics' headers.
#if defined(__AVX2__) || !defined(__x86_64__)
#include "common/base/simd.h"
#endif

typedef uint16_t u16x8 __attribute__((vector_size(16), aligned(1)));
typedef uint32_t u32x4 __attribute__((vector_size(16), aligned(1)));
typedef uint64_t u64x2 __attribute__((vector_size(16), aligned(1)));

static inline u64x2 wide_load(const void *at, size_t half)
{
	return ((const u64x2 *)at)[half];
}

// wide_set16 and wide_set32 take the result of a comparison. They return two bits for each lane of 16 bits, or one
// bit for each lane of 32 bits.
#ifdef __x86_64__

typedef char sse_bytes __attribute__((vector_size(16)));
typedef float sse_floats __attribute__((vector_size(16)));
typedef long long sse_quads __attribute__((vector_size(16)));

static inline bool wide_is_zero(u64x2 x)
{
	return __builtin_ia32_ptestz128((sse_quads)x, (sse_quads)x) != 0;
}

static inline uint32_t wide_set16(u16x8 holds)
{
	return (uint32_t)__builtin_ia32_pmovmskb128((sse_bytes)holds);
}

static inline uint32_t wide_set32(u32x4 holds)
{
	return (uint32_t)__builtin_ia32_movmskps((sse_floats)holds);
}

#else

static inline bool wide_is_zero(u64x2 x)
{
	return vmaxvq_u32((uint32x4_t)x) == 0;
}

static inline uint32_t wide_set16(u16x8 holds)
{
	return vaddvq_u16((uint16x8_t)(holds & (u16x8){ 0x3, 0xc, 0x30, 0xc0, 0x300, 0xc00, 0x3000, 0xc000 }));
}

static inline uint32_t wide_set32(u32x4 holds)
{
	return vaddvq_u32((uint32x4_t)(holds & (u32x4){ 1, 2, 4, 8 }));
}

#endif

// Returns two bits for each of the 16 numbers at `at` that equals x.
static inline uint32_t wide_find16(const void *at, uint16_t x)
{
#ifdef __AVX2__
	return (uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi16(_mm256_loadu_si256(at), _mm256_set1_epi16((short)x)));
#else
	return wide_set16((u16x8)((u16x8)wide_load(at, 0) == x)) | wide_set16((u16x8)((u16x8)wide_load(at, 1) == x)) << 16;
#endif
}

// Returns a bit for each of the 8 numbers at `at` that equals x.
static inline uint32_t wide_find32(const void *at, uint32_t x)
{
#ifdef __AVX2__
	return (uint32_t)_mm256_movemask_ps((__m256)_mm256_cmpeq_epi32(_mm256_loadu_si256(at), _mm256_set1_epi32((int)x)));
#else
	return wide_set32((u32x4)((u32x4)wide_load(at, 0) == x)) | wide_set32((u32x4)((u32x4)wide_load(at, 1) == x)) << 4;
#endif
}

// Returns true if the 32 bytes at `a` and the 32 bytes at `b` have a set bit in common.
static inline bool wide_intersect(const void *a, const void *b)
{
#ifdef __AVX2__
	return _mm256_testz_si256(_mm256_loadu_si256(a), _mm256_loadu_si256(b)) == 0;
#else
	return !wide_is_zero((wide_load(a, 0) & wide_load(b, 0)) | (wide_load(a, 1) & wide_load(b, 1)));
#endif
}

// Returns true if the 32 bytes at `a` and the 32 bytes at `b` agree in all bits of the mask.
static inline bool wide_match(const void *a, const void *b, const void *mask)
{
#ifdef __AVX2__
	return _mm256_testz_si256(_mm256_loadu_si256(a) ^ _mm256_loadu_si256(b), _mm256_loadu_si256(mask)) != 0;
#else
	return wide_is_zero(((wide_load(a, 0) ^ wide_load(b, 0)) & wide_load(mask, 0)) |
	                    ((wide_load(a, 1) ^ wide_load(b, 1)) & wide_load(mask, 1)));
#endif
}
