// The intrinsics that this code uses: SSE 4.2 and AVX2 on x86-64, NEON and CRC32 on arm64.
#pragma once

#ifdef __aarch64__
#include <arm_acle.h>
#include <arm_neon.h>
#else
#include <immintrin.h>
#endif
