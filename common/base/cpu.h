// What this CPU can do beyond the baseline of the build, which is x86-64-v2, or ARMv8.0 with CRC32.
//
// Only the files that CMake gives other flags use more, and their callers ask here first.
// The compiler's builtin also checks that the kernel saves the vector registers.
#pragma once

#ifdef __x86_64__

// Returns true if the CPU supports x86-64-v3. Every CPU with these four features has the level's other instructions,
// too.
static inline bool cpu_has_avx2(void)
{
	return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi") && __builtin_cpu_supports("bmi2") &&
	       __builtin_cpu_supports("fma");
}

// Returns true if the CPU supports x86-64-v4.
static inline bool cpu_has_avx512(void)
{
	return cpu_has_avx2() && __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512vl") &&
	       __builtin_cpu_supports("avx512bw") && __builtin_cpu_supports("avx512dq") &&
	       __builtin_cpu_supports("avx512cd");
}

#else

// Constants, so that even an unoptimised build drops the calls of code that it does not contain.
#define cpu_has_avx2() false
#define cpu_has_avx512() false

#endif
