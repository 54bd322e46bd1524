#include "mux/core/path/burst/lanes_source.h"

const struct lanes lanes_avx2 = { parse, key, hash, hash_clients, encap4, encap6 };
