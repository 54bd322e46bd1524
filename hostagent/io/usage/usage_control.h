// Keeps an agent's ledger of usage: reads the counters of workers and filters, saves the ledger, and reports its closed
// rows to the leader (docs/internals/usage.md).
// Threads: the control thread. Another one writes the copy on disk.
#pragma once

#include <uv.h>

#include "common/bpf/loader/filter_set.h"
#include "common/io/node/node_troubles.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/config.h"

constexpr uint64_t USAGE_SAVE_MS = 60000; // a power cut costs at most the traffic of this time

struct usage_control;

// All of these are borrowed.
struct usage_control_parts {
	uv_loop_t *loop;
	const struct agent_file_config *config;
	const struct state_dir *dir;
	const struct store *store;
	struct data_plane *dp;
	struct filter_set *filters; // NULL: the uplink has none
	struct manager_link **link;
	struct node_troubles *troubles;
};

// Loads the ledger of an earlier process. Call it before the data plane has a configuration.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int usage_control_create(const struct usage_control_parts *parts, struct usage_control **ret_control,
                                   struct error *err);

// Closes all rows and sends them without waiting, since the host may never return. The link must still exist.
void usage_control_stop(struct usage_control *u);
// Saves the ledger, and frees `u`, which may be NULL. Call it after the link is destroyed.
void usage_control_destroy(struct usage_control *u);

// Updates the site's addresses from the store. Call it before the data plane gets the store's configuration.
void usage_control_follow_site(struct usage_control *u);
// Gives each port its subject. Call it as soon as the data plane has the store's configuration.
void usage_control_follow_ports(struct usage_control *u);

// Closes, saves and reports the rows that are due. Call it every second.
void usage_control_poll(struct usage_control *u, bool has_leader);

// Adds the requested rows of usage, if any, to the status. The traffic page becomes unknown if that fails.
void usage_control_fill(struct usage_control *u, struct node_status *status);
