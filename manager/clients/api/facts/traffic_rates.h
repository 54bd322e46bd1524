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

// Appends a host's row to a reading. This function serves as the on_row callback of a traffic_reader.
void traffic_reading_add(const struct traffic_row *row, const char *host, void *reading);
// Sorts the reading by key. Call this after adding the last row.
void traffic_reading_sort(struct traffic_reading *r);
void traffic_reading_fini(struct traffic_reading *r);

// Returns a VIP's rates between two readings, or JSON null if no row counts. The result has the form
// {"connections_per_s":N, "failed_per_s":N, "open":N, "in_bps":N, "out_bps":N}.
json_t *traffic_rates_make(const struct traffic_reading *before, const struct traffic_reading *after,
                           const struct ip_addr *vip);
