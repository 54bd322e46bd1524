// The worker's half of the flow cache's board (layout.h): the clients that it keeps for itself.
// Pure. Threads: one worker, beside the filters on any CPU.
#pragma once

#include <stdbool.h>

#include "common/bpf/cache/layout.h"
#include "common/packet/capture/filter.h"

// Starts the lists of both families with the martians, and with the clients that `capture` may be about. It can be
// NULL.
void board_begin_kept(struct cache_kept ret_kept[2], const struct capture_filter *capture);

// `addr` has 16 bytes, and `bits` counts out of 128. A list that overflows keeps all clients.
void board_keep(struct cache_kept kept[2], const void *addr, uint32_t bits);

// The same with a mask of 16 bytes.
void board_keep_masked(struct cache_kept kept[2], const void *addr, const void *mask);

void board_put_kept(struct cache_board *b, const struct cache_kept kept[2]);

// Is the source of this key among them?
bool board_keeps(const struct cache_board *b, const struct cache_key *key);
