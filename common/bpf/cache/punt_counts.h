// The names and sums of punts (punt.h).
// Pure functions.
#pragma once

#include "common/bpf/cache/punt.h"
#include "common/model/load.h"

// Both return NULL for PUNT_NONE, and for a number that is no reason in this version.
const char *punt_reason_name(uint32_t reason);
const char *punt_reason_text(uint32_t reason);

// These packets come even to an idle node, so they count for no VIP and lower no share.
static inline bool punt_is_overhead(uint32_t reason)
{
	return reason == PUNT_NEIGHBOR || reason == PUNT_CONTROL;
}

void punt_counts_add(struct punt_counts *sum, const struct punt_counts *c);

// The packets of all reasons, without those of the kernel.
uint64_t punt_counts_punted(const struct punt_counts *c);
