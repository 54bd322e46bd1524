#include "common/tls/trusted_time.h"

#include <stdatomic.h>
#include <time.h>

#define NO_OFFSET INT64_MIN

static _Atomic int64_t boot_offset_us = NO_OFFSET;

uint64_t trusted_time_us(void)
{
	struct timespec t;
	const int64_t offset_us = atomic_load_explicit(&boot_offset_us, memory_order_relaxed);
	clock_gettime(offset_us == NO_OFFSET ? CLOCK_REALTIME : CLOCK_BOOTTIME, &t);
	const uint64_t us = (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
	return offset_us == NO_OFFSET ? us : us + (uint64_t)offset_us;
}

uint64_t trusted_time_s(void)
{
	return trusted_time_us() / 1000000;
}

void trusted_time_set_offset(int64_t offset_us)
{
	atomic_store_explicit(&boot_offset_us, offset_us, memory_order_relaxed);
}
