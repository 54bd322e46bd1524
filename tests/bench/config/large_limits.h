// Raises the limits for a build of config-bench that measures more than one cluster holds. tests/bench/check-growth has the compiler include it
// ahead of every file, in a build directory of its own. LIMIT_VIPS stays, since a mux numbers its VIPs in 16 bits.
#pragma once

#include "../../../common/model/limits.h" // CMake's test programs have no include path

#undef LIMIT_HOSTS
#undef LIMIT_DIPS
#define LIMIT_HOSTS 41000
#define LIMIT_DIPS 1100000
