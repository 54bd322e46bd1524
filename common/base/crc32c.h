// Steps of CRC-32C (Castagnoli) by the CPU's own instructions, which give the same values on x86-64 and arm64.
// They invert neither the start value nor the result.
#pragma once

#include <stdint.h>

#ifdef __x86_64__ // the builtins of gcc and clang spare hundreds of files the intrinsics' headers
#define crc32c_add8(crc, x) __builtin_ia32_crc32qi(crc, x)
#define crc32c_add32(crc, x) __builtin_ia32_crc32si(crc, x)
#define crc32c_add64(crc, x) ((uint32_t)__builtin_ia32_crc32di(crc, x))
#else
#include <arm_acle.h>

#define crc32c_add8(crc, x) __crc32cb(crc, x)
#define crc32c_add32(crc, x) __crc32cw(crc, x)
#define crc32c_add64(crc, x) __crc32cd(crc, x)
#endif
