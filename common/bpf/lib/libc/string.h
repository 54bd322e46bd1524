// BPF has no C library. This file stands in for its header, so that the filters can include the programs' pure headers
// and share their constants and rules. A call that the compiler cannot expand in place fails the build.
#pragma once

#include <stddef.h>

#define memcmp __builtin_memcmp
#define memcpy __builtin_memcpy
#define memmove __builtin_memmove
#define memset __builtin_memset
#define strcmp __builtin_strcmp
#define strlen __builtin_strlen
#define strncmp __builtin_strncmp
