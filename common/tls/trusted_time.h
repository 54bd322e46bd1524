// The time by which this process judges certificates. It is the machine's wall clock, except in a manager, which sets
// it to the site's time (manager/core/clock/site_clock.h).
//
// Threads: any.
#pragma once

#include <stdint.h>

// Since 1970.
uint64_t trusted_time_us(void);
uint64_t trusted_time_s(void);

// From now on the time is CLOCK_BOOTTIME plus this offset, so no jump of the wall clock reaches it.
void trusted_time_set_offset(int64_t offset_us);
