// The flow files of all shards. Each holds max_flows, so a host holds at least as many however its VMs fall on shards.
//
// If state_dir or memory has no room for a further file, the agent runs fewer workers. The files of workers that are gone stay until the
// first configuration says where their flows belong.
// Threads: the control thread.
#pragma once

#include "hostagent/core/shards/flow_sort.h"
#include "hostagent/io/flows/flow_file.h"

struct flow_files {
	const struct state_dir *dir;
	struct flow_file files[AGENT_WORKERS_MAX];
	struct flow_file sticks[AGENT_WORKERS_MAX]; // stick_files.h
	struct flow_tables tables; // the workers have copies, so these are out of date once there is a configuration
	struct error shortage; // why there are fewer shards than wanted
};

// Opens the flow files of up to `n_wanted` shards, and those that remain from other workers. It ignores config->shard.
// Fails with ERR_IO or ERR_NO_MEMORY. Call flow_files_close after a failure, too.
NODISCARD int flow_files_open(struct flow_files *f, const struct flow_file_config *config, uint32_t n_wanted,
                              struct error *err);

// Moves the flows to their shards' tables with flow_sort, and deletes the files that have no shard. Returns true if the
// tables have changed.
bool flow_files_sort(struct flow_files *f, const struct agent_config *c);

// Returns true if there is only one table, so that no flows will be moved between tables.
bool flow_files_is_single(const struct flow_files *f);

void flow_files_close(struct flow_files *f);
