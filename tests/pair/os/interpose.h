// A function of the executable takes the place of a library's function of that name, for all programs and libraries.
#pragma once

#include <dlfcn.h>
#include <errno.h>

// The library's own function.
#define REAL(name)                          \
	({                                      \
		static typeof(name) *real;          \
		if (real == NULL)                   \
			real = dlsym(RTLD_NEXT, #name); \
		real;                               \
	})

// Defines the symbol `name`, whatever the library's header says about its parameters.
#define INTERPOSE(type, name, ...)              \
	type os_##name(__VA_ARGS__) __asm__(#name); \
	type os_##name(__VA_ARGS__)

#define INTERPOSE_ALIAS(other, name) typeof(os_##name) os_##other __asm__(#other) __attribute__((alias(#name)))

static inline int fail_with(int cause)
{
	errno = cause;
	return -1;
}
