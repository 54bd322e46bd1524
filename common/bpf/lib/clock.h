// The filters' clock. The kernel inlines the reading of its tick counter, but every real clock costs a call.
#pragma once

#include <stddef.h>

#include "common/bpf/lib/compat.h"

struct clock_reading {
	__u64 tick;
	__u64 ns;
};

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct clock_reading);
} clock_readings SEC(".maps");

enum { COARSE_LAG_MS = 10 }; // the longest tick

// Returns CLOCK_MONOTONIC, as this CPU first read it in the present tick.
static __always_inline __u64 coarse_now_ns(void)
{
	const __u64 tick = bpf_jiffies64();
	struct clock_reading *last = bpf_map_lookup_elem(&clock_readings, &(__u32){ 0 });
	if (last == nullptr)
		return 0;
	if (__builtin_expect(last->tick != tick, false))
		*last = (struct clock_reading){ tick, bpf_ktime_get_ns() };
	return last->ns;
}
