// What the compiler is told about functions of the packet path.
#pragma once

// Out of line, and given what was parsed by value: whose address is taken does not stay in registers.
#define COLD_PATH __attribute__((noinline, cold))

// A sanitizer instruments each inlined copy again, which makes the packet path's files very slow to compile.
#ifdef ANANTA_SANITIZED
#define FORCE_INLINE inline
#else
#define FORCE_INLINE inline __attribute__((always_inline))
#endif

// What nearly every packet goes through, though what is seldom calls it, too.
#define HOT_PATH FORCE_INLINE

// A function that is not to be inlined: what is done beside it needs the registers.
#define APART __attribute__((noinline))

// Compiled once for each family: which one it is, is known where it is called.
#define FOR_EACH_FAMILY static FORCE_INLINE
