// Sorts the flows that an earlier process left into the tables of their VMs' shards.
//
// A flow is inserted into its new table before it is removed from the old one. A process that is killed meanwhile leaves it in both, and the
// next sort keeps one. The sort needs no other memory or file.
// A table that is full drops evictable flows to take others. Flows that still find no room are lost, which takes fewer shards than before.
// Threads: the control thread, before the workers have a configuration.
#pragma once

#include "hostagent/core/config/placement.h"
#include "hostagent/core/flows/flow_table.h"

struct flow_tables {
	uint32_t n_shards;
	// The tables from n_shards on are left over from a process with more workers. One that does not exist is all 0.
	struct flow_table of[AGENT_WORKERS_MAX];
};

struct flow_sort_counts {
	uint32_t n_moved;
	uint32_t n_lost; // for lack of room
};

// Assigns ports to shards for the first configuration, in place of agent_config_place. A port stays with its flows,
// unless a shard that has at least two ports fewer has room for them. Ports with many flows choose first.
void flow_sort_place(const struct flow_tables *tables, struct agent_config *c);

// Moves each flow into the table of its DIP's shard, and returns how many were moved and lost. It leaves the tables
// from n_shards on empty.
struct flow_sort_counts flow_sort(struct flow_tables *tables, const struct agent_config *c);
