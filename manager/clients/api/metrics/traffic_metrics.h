// The metrics of DIPs, and those of the leader's findings.
//
// Each series is one counter of one agent. Nothing is summed here: a sum would fall when an agent restarts or misses a scrape, and
// Prometheus would take that for a reset. The configuration alone selects the VIPs, so that series do not come and go with the traffic.
#pragma once

#include "common/model/objects/store.h"
#include "common/model/traffic_finding.h"
#include "manager/clients/api/metrics/metrics.h"

#define TRAFFIC_METRICS_ROWS_MAX 10000
#define TRAFFIC_METRICS_ROW_SERIES 30 // at most

struct traffic_metrics {
	struct metrics *metrics;
	const struct store *state;
	struct traffic_ask ask; // for the VIPs that fit, in the order of their addresses
	uint32_t n_left; // rows of those VIPs
	uint32_t n_spare; // rows of the hosts' outside addresses
	uint64_t n_omitted;
};

// Selects the VIPs whose rows fit within TRAFFIC_METRICS_ROWS_MAX. `state` must contain all VIPs.
struct traffic_metrics traffic_metrics_plan(struct metrics *m, const struct store *state);
// Adds the series of one row from a host, or counts the row as omitted if the limit is reached.
void traffic_metrics_add_row(const struct traffic_row *row, const char *host, void *traffic_metrics);

// Adds the number of omitted rows and the metrics of the leader's findings. Call this after adding the last row.
void traffic_metrics_finish(const struct traffic_metrics *t, const struct traffic_findings *findings);
