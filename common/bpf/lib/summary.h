// A summary of the filters' other maps. It spares them a lookup there, which costs a call even if the map is empty.
#pragma once

#include "common/bpf/lib/parse.h"

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct shared_summary);
} summary SEC(".maps");

static __always_inline const struct shared_summary *find_summary(void)
{
	return bpf_map_lookup_elem(&summary, &(__u32){ 0 });
}

// Returns true if this optional map may have entries.
static __always_inline bool is_filled(enum shared_optional_map map)
{
	const struct shared_summary *s = find_summary();
	return __builtin_expect(s == nullptr || s->is_filled[map], false);
}
