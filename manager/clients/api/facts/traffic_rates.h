// Rates of VIPs for `top`, from two readings of the hosts' rows. A row counts only if both have it and its counters have not restarted.
// Pure. All 0 is an empty reading.
#pragma once

#include <jansson.h>

#include "common/model/dip_traffic.h"

struct traffic_reading {
	uint64_t at_ms; // monotonic
	uint32_t n;
	uint32_t capacity;
	struct traffic_sample *items;
};

void traffic_reading_add(const struct traffic_row *row, const char *host,
                         void *reading); // as a traffic_reader's on_row
void traffic_reading_sort(struct traffic_reading *r); // after the last row
void traffic_reading_fini(struct traffic_reading *r);

// {"connections_per_s":N, "failed_per_s":N, "open":N, "in_bps":N, "out_bps":N}; null if no row counts.
json_t *traffic_rates_make(const struct traffic_reading *before, const struct traffic_reading *after,
                           const struct ip_addr *vip);
