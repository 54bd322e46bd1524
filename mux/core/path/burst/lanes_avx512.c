// Compiled for x86-64-v4, which adds registers, masks and three-way logic. The vectors keep 256 bits, at which no CPU lowers its clock.
#include "mux/core/path/burst/lanes_source.h"

const struct lanes lanes_avx512 = { parse, key, hash, hash_clients, encap4, encap6 };
