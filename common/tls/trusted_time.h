// The time by which this process evaluates certificates. It is the machine's wall clock, except in a manager, which
// sets it to the site's time (manager/core/clock/site_clock.h).
//
// Threads: any.
#pragma once

#include <stdint.h>

// Returns the trusted time in microseconds since 1970.
uint64_t trusted_time_us(void);
uint64_t trusted_time_s(void);

// Makes the trusted time CLOCK_BOOTTIME plus this offset from now on, so that no jump of the wall clock affects it.
void trusted_time_set_offset(int64_t offset_us);
