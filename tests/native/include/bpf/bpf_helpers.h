// Takes the place of libbpf's header when the filters compile as ordinary C.
#pragma once

#include "tests/native/helpers.h"

// NOLINTBEGIN: libbpf has chosen these names
#define SEC(name)
#define __uint(name, number) int(*name)[number]
#define __type(name, type) typeof(type) *name
#define __array(name, type) typeof(type) *name[]
#define __noinline __attribute__((noinline))

// libbpf has functions of these names for user space.
#define bpf_map_lookup_elem helper_map_lookup
#define bpf_map_update_elem helper_map_update
#define bpf_map_delete_elem helper_map_delete

#define bpf_tail_call(skb, map, index)                                  \
	do {                                                                \
		const native_program_fn next = helper_find_program(map, index); \
		if (next != NULL)                                               \
			return next(skb);                                           \
	} while (0)
// NOLINTEND

// See common/bpf/lib/compat.h.
#define CONTEXT_POINTER(context, field) helper_frame_##field(context)
#define ANY_ALIGNMENT(bytes) (bytes)
#define ALIGNED_BYTES(bytes, spare, n) __builtin_memcpy(spare, bytes, n)
