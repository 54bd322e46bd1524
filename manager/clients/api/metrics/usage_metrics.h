// The metrics of each VM's and server's usage.
#pragma once

#include "common/model/usage.h"
#include "manager/clients/api/metrics/metrics.h"

constexpr uint32_t USAGE_METRICS_VMS_MAX = 10000; // each has eight series

// The caller sets the first two fields, and the others to 0.
struct usage_metrics {
	struct metrics *metrics;
	const char *tenant; // NULL: all
	uint32_t n_vms;
};

// Adds the series of an open row, and ignores a closed one. It is the `on_usage` of a traffic_reader.
void usage_metrics_add_row(const struct usage_row *row, void *usage_metrics);

// Adds the number of VMs that are beyond the limit.
void usage_metrics_finish(const struct usage_metrics *u);
