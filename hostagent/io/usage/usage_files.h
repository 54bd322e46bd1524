// The files by which an agent's usage outlives its process and its boot (docs/internals/usage.md).
// Threads: any; all of it blocks.
#pragma once

#include "common/base/error.h"
#include "common/bpf/cache/usage_layout.h"
#include "common/model/usage.h"

#define USAGE_COUNTERS_FILE "usage-counters" // in state_dir, like the next one
#define USAGE_LEDGER_FILE "usage"
#define USAGE_DISK_FILE "boot-state-usage" // the ledger's copy beside the boot state

// The workers write straight into this file, so a killed process loses no count. Another layout needs another name.
struct usage_counters {
	alignas(64) uint64_t id;
	alignas(64) struct usage_counts ports[USAGE_PORTS];
};

// Maps the counters' file in `dir` until the process ends, and creates it if necessary. Returns NULL and sets errno if
// that fails.
struct usage_counters *usage_files_map_counters(const char *dir);

// Replaces a ledger's file as a whole, and with `syncs` waits for the disk. Returns ERR_IO and keeps the earlier file
// if that fails.
NODISCARD int usage_files_write(const char *dir, const char *name, const uint8_t *bytes, size_t n, bool syncs,
                                struct error *err);

// Replaces *ledger with the one in this file, if that is the same host's and newer. A damaged file is logged.
void usage_files_load_newer(const char *dir, const char *name, struct usage_ledger *ledger);
