// The names and sums of punts (punt.h).
// Pure functions.
#pragma once

#include "common/bpf/cache/punt.h"
#include "common/model/load.h"

// Returns the short name of a punt reason, or NULL for PUNT_NONE and for a number that is no reason in this version.
const char *punt_reason_name(uint32_t reason);
// Returns the sentence that explains a punt reason, or NULL for PUNT_NONE and for a number that is no reason in this
// version.
const char *punt_reason_text(uint32_t reason);

// Returns true if packets with this reason come even to an idle node. They count for no VIP and lower no share.
static inline bool punt_is_overhead(uint32_t reason)
{
	return reason == PUNT_NEIGHBOR || reason == PUNT_CONTROL;
}

void punt_counts_add(struct punt_counts *sum, const struct punt_counts *c);

// Returns the number of packets that were punted for any reason. That excludes those that the kernel has carried.
uint64_t punt_counts_punted(const struct punt_counts *c);
