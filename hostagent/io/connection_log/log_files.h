// The files of the connection log: JSON lines in DIR/connections/of-TENANT (docs/guides/connection-log.md).
//
// All tenants have their room together, and the one with the most bytes loses its oldest file. Lines that found no room
// in a queue or on the disk are counted, and a `lost` line tells their number as soon as it can be written.
// Threads: one at a time; it blocks. Any thread may read the counters.
#pragma once

#include <limits.h>

#include "common/io/record/series_set.h"
#include "hostagent/core/connection_log/log_queue.h"

struct log_files_config {
	const char *host; // borrowed, like the next one
	const char *dir; // it is created if its parent exists
	uint32_t max_mb;
	uint32_t max_days;
};

struct log_files {
	struct log_files_config config;
	char dir[PATH_MAX];
	struct series_set set;
	uint64_t pruned_s;
	bool is_failing;
	uint64_t n_written; // lines, like the next one
	uint64_t n_lost;
};

// The two clocks at one moment.
struct log_clock {
	struct mono_time now; // as the workers have it
	uint64_t wall_us; // since 1970
};

// Initializes *f, which must stay where it is, without touching any file.
void log_files_init(struct log_files *f, const struct log_files_config *config);
void log_files_fini(struct log_files *f);

// Writes all lines of a queue.
void log_files_write(struct log_files *f, struct log_queue *q, struct log_clock clock);

// Writes the `lost` lines of a list of tenants, and deletes the files that are too old.
void log_files_poll(struct log_files *f, struct log_tenant *tenants, struct log_clock clock);
