// The worker's half of the flow cache's board (layout.h): the clients that it keeps for itself, and the reports.
// Pure. Threads: one worker, beside the filters on any CPU.
#pragma once

#include <stdbool.h>

#include "common/cache/layout.h"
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

static inline uint32_t board_count_reports(const struct cache_board *b)
{
	return (uint32_t)(__atomic_load_n(&b->n_reported, __ATOMIC_ACQUIRE) - b->n_read);
}

// One of those, the oldest first. Nothing preempts a filter for long, so this waits for a report that is half written.
static inline const struct cache_report *board_report(const struct cache_board *b, uint32_t i)
{
	const struct cache_report *r = &b->reports[(b->n_read + i) % CACHE_REPORTS];
	while (__atomic_load_n(&r->number, __ATOMIC_ACQUIRE) != b->n_read + i + 1)
		continue;
	return r;
}

// The filters may overwrite the oldest n reports.
static inline void board_release_reports(struct cache_board *b, uint32_t n)
{
	__atomic_store_n(&b->n_read, b->n_read + n, __ATOMIC_RELEASE);
}

// Adds a report, before any filter does. There must be room.
static inline void board_add_report(struct cache_board *b, const struct cache_report *report)
{
	struct cache_report *r = &b->reports[b->n_reported++ % CACHE_REPORTS];
	*r = *report;
	r->number = b->n_reported;
}
