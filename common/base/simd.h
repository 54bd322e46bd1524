// The intrinsics that this code uses: SSE 4.2 and AVX2 on x86-64, NEON and CRC32 on arm64.
//
// <immintrin.h> also declares those of AVX-512, which costs 0.7 s in each file. Compilers that are known to allow it get the
// parts alone; the whole may still be included later, as DPDK does.
#pragma once

#ifdef __aarch64__
#include <arm_acle.h>
#include <arm_neon.h>
#else
#include <nmmintrin.h>

// NOLINTBEGIN(bugprone-reserved-identifier): the guards that the parts check
#if defined(_IMMINTRIN_H_INCLUDED) || defined(__IMMINTRIN_H) || __GNUC__ > 14 || __clang_major__ > 19
#include <immintrin.h>
#else
#define _IMMINTRIN_H_INCLUDED
#define __IMMINTRIN_H
#include <avxintrin.h>

#include <avx2intrin.h>
#undef _IMMINTRIN_H_INCLUDED
#undef __IMMINTRIN_H
#endif
// NOLINTEND(bugprone-reserved-identifier)
#endif
