// Takes the place of the compiler's header in builds with DPDK 22.11, and declares only the intrinsics of SSE and AVX2.
//
// The others take four fifths of the time that DPDK's headers cost, and this version uses none of them. Unlike a
// precompiled header, this one serves files with any flags.
#include "../../common/base/simd.h"

#if !defined(_AVX2INTRIN_H_INCLUDED) && !defined(__AVX2INTRIN_H) // simd.h does not know this compiler
#include_next <immintrin.h>
#endif
