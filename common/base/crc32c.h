// Steps of CRC-32C (Castagnoli) by the CPU's own instructions, which give the same values on x86-64 and arm64.
// They invert neither the start value nor the result.
#pragma once

#include <stdint.h>

#include "common/base/simd.h"

#ifdef __x86_64__
#define crc32c_add8(crc, x) _mm_crc32_u8(crc, x)
#define crc32c_add32(crc, x) _mm_crc32_u32(crc, x)
#define crc32c_add64(crc, x) ((uint32_t)_mm_crc32_u64(crc, x))
#else
#define crc32c_add8(crc, x) __crc32cb(crc, x)
#define crc32c_add32(crc, x) __crc32cw(crc, x)
#define crc32c_add64(crc, x) __crc32cd(crc, x)
#endif
