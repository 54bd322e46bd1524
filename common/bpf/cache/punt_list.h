// Maintains the punt list in the flow cache's control block (layout.h). No port entry carries the packets of a client
// on that list, so the filters punt them to the worker.
// Pure. Threads: one worker, beside the filters on any CPU.
#pragma once

#include "common/bpf/cache/layout.h"
#include "common/packet/capture/filter.h"

// Initializes the punt lists of both address families with the martians, and with the clients that `capture` may match.
// `capture` can be NULL.
void punt_list_init(struct punt_list ret_lists[2], const struct capture_filter *capture);

// Adds a prefix to the punt list of its family. `addr` has 16 bytes, and `bits` counts out of 128.
// A list that overflows matches all clients.
void punt_list_add(struct punt_list punt_lists[2], const void *addr, uint32_t bits);

// Adds the prefix `addr`/`mask` to the punt list of its family. Both have 16 bytes.
// A list that overflows matches all clients.
void punt_list_add_masked(struct punt_list punt_lists[2], const void *addr, const void *mask);

// Copies the punt lists of both families into the control block, where the filters read them.
void punt_list_publish(struct cache_control *b, const struct punt_list punt_lists[2]);

// Returns true if this flow's client is on the punt list.
bool punt_list_has_source(const struct cache_control *b, const struct cache_key *key);
