// Eight numbers of 32 bits in a vector. C's operators work on each lane, and a comparison gives all ones where it holds.
#pragma once

#include <stdint.h>

#include "common/base/compiler.h"
#include "common/base/simd.h"

typedef uint32_t u32x8 __attribute__((vector_size(32)));
typedef int32_t i32x8 __attribute__((vector_size(32)));

// Eight numbers of 64 bits. AVX2 multiplies only halves, so they stay apart.
struct u64x8 {
	u32x8 low;
	u32x8 high;
};

// Loads eight numbers from `at`, which must be aligned to 32 bytes.
static HOT_PATH u32x8 eight_load(const void *at)
{
	return *(const u32x8 *)at;
}

static HOT_PATH void eight_store(void *at, u32x8 x)
{
	*(u32x8 *)at = x;
}

static HOT_PATH void eight_store64(uint64_t *at, struct u64x8 x)
{
	const __m256i a = _mm256_unpacklo_epi32((__m256i)x.low, (__m256i)x.high);
	const __m256i b = _mm256_unpackhi_epi32((__m256i)x.low, (__m256i)x.high);
	_mm256_storeu2_m128i((__m128i *)(at + 4), (__m128i *)at, a);
	_mm256_storeu2_m128i((__m128i *)(at + 6), (__m128i *)(at + 2), b);
}

// Returns a vector with x in every lane.
static HOT_PATH u32x8 eight_of(uint32_t x)
{
	return (u32x8){ 0 } + x;
}

// Returns `yes` in the lanes where the condition's top bit is set, and `no` in the others.
static HOT_PATH u32x8 eight_select(i32x8 condition, u32x8 yes, u32x8 no)
{
	return (u32x8)_mm256_blendv_ps((__m256)no, (__m256)yes, (__m256)condition);
}

// Returns a set with the top bit of each lane of the condition.
static HOT_PATH uint32_t eight_to_set(i32x8 condition)
{
	return (uint32_t)_mm256_movemask_ps((__m256)condition);
}

// Turns the lowest eight bits of a set into a condition for eight_select.
static HOT_PATH i32x8 eight_from_set(uint32_t set)
{
	return (i32x8)(eight_of(set) << (u32x8){ 31, 30, 29, 28, 27, 26, 25, 24 });
}

static HOT_PATH u32x8 eight_swap_bytes(u32x8 x)
{
	const u32x8 order = {
		0x00010203, 0x04050607, 0x08090a0b, 0x0c0d0e0f, 0x00010203, 0x04050607, 0x08090a0b, 0x0c0d0e0f
	};
	return (u32x8)_mm256_shuffle_epi8((__m256i)x, (__m256i)order);
}

static HOT_PATH uint32_t eight_sum(u32x8 x)
{
	x += __builtin_shufflevector(x, x, 4, 5, 6, 7, 0, 1, 2, 3);
	x += __builtin_shufflevector(x, x, 2, 3, 0, 1, 6, 7, 4, 5);
	return x[0] + x[1];
}

// Turns four words of packets k and k + 4 in x[k] into word k of all packets in x[k], and back.
static HOT_PATH void eight_transpose(u32x8 x[4])
{
	const __m256i a = _mm256_unpacklo_epi32((__m256i)x[0], (__m256i)x[1]);
	const __m256i b = _mm256_unpackhi_epi32((__m256i)x[0], (__m256i)x[1]);
	const __m256i c = _mm256_unpacklo_epi32((__m256i)x[2], (__m256i)x[3]);
	const __m256i d = _mm256_unpackhi_epi32((__m256i)x[2], (__m256i)x[3]);
	x[0] = (u32x8)_mm256_unpacklo_epi64(a, c);
	x[1] = (u32x8)_mm256_unpackhi_epi64(a, c);
	x[2] = (u32x8)_mm256_unpacklo_epi64(b, d);
	x[3] = (u32x8)_mm256_unpackhi_epi64(b, d);
}

static HOT_PATH struct u64x8 eight_multiply(struct u64x8 x, uint64_t factor)
{
	const u32x8 low = eight_of((uint32_t)factor);
	const __m256i even = _mm256_mul_epu32((__m256i)x.low, (__m256i)low);
	const __m256i odd = _mm256_mul_epu32(_mm256_srli_epi64((__m256i)x.low, 32), (__m256i)low);
	const u32x8 carry = (u32x8)_mm256_blend_epi32(_mm256_srli_epi64(even, 32), odd, 0xaa);
	return (struct u64x8){ x.low * low, x.low * (uint32_t)(factor >> 32) + x.high * low + carry };
}
