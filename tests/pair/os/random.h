// One seeded generator behind getrandom and OpenSSL, so that a sequence of events always takes the same course.
#pragma once

#include <stdint.h>

void os_random_seed(uint64_t seed);
uint64_t os_random(void);
