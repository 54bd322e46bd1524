// The ranks of a host's new routes as text, which the agent leaves for its next process.
//
// During a restart the routers keep the old routes, and their sessions come back one after the other. If a rank jumped
// in between, a leaf would prefer the old route through its twin, and packets would loop (host_routes.h).
//
// The text is a list with commas. It begins with the boot and the time at which the text expires. Each route follows
// with its prefix, its rank, and the time at which that rises. Times are microseconds of the monotonic clock.
// Pure. Fuzz target: tests/fuzz/saved_ranks.
#pragma once

#include "hostagent/core/host_routes.h"

#define SAVED_RANKS_MAX 4096 // further new routes count as settled after a restart
#define SAVED_RANK_BYTES 96
#define SAVED_RANKS_BYTES ((size_t)(SAVED_RANKS_MAX + 1) * SAVED_RANK_BYTES)

// A restored rank stays for at least this long, so that all sessions are back before it rises.
#define SAVED_RANKS_HOLD_US (UINT64_C(3) * RANK_STEP_US)

// Returns the text, which the caller frees with memory_free. Returns NULL if all routes are settled, or without memory.
char *saved_ranks_format(const struct host_routes *h, uint64_t boot, struct mono_time now);

// Gives `h` the ranks of the text, before its first update. It ignores a text that has expired or belongs to another
// boot, and it stops at the first damaged route.
void saved_ranks_restore(struct host_routes *h, const char *text, uint64_t boot, struct mono_time now);
