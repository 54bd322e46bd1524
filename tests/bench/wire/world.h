// What a mux needs to forward: a network namespace of this process's own, and a manager on its loopback address with VIPs.
// Needs root; all of it ends with the process.
// What fails ends the program, with the reason.
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "tests/unit/manager/cluster.h"

struct world_options {
	uint32_t n_vips; // a power of two, up to 128
	uint32_t n_dips; // of each
	uint32_t n_workers;
	bool is_pinned; // the workers have CPU 1 and the following, and the other threads CPU 0
	bool has_hugepages; // the mux's packet buffers
};

struct world {
	struct world_options options;
	struct cluster cluster;
	// Changes of the configuration, by a thread of their own:
	pthread_t changer;
	atomic_bool is_changing;
	uint32_t changes_per_s;
	uint32_t n_changes; // made; read it after world_end_changes
};

void world_begin(struct world *w, const struct world_options *options);
void world_end(struct world *w);

// Changes the DIPs of one VIP after the other.
void world_begin_changes(struct world *w, uint32_t per_s);
void world_end_changes(struct world *w);
