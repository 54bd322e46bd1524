// Processes that play the muxes or agents of a cloud, with the programs' own links. They acknowledge updates and count them.
#pragma once

#include <stdatomic.h>

#include "common/model/limits.h"
#include "tests/support/cloud.h"
#include "tests/unit/manager/cluster.h"

#define PLAYER_NODES 500 // of one process, whose handshakes delay the pings of its other nodes

// In memory that the processes share.
struct players {
	uint32_t n_nodes;
	atomic_uint n_issued; // certificates
	atomic_uint n_up;
	atomic_uint n_downs;
	atomic_uint n_updates;
	atomic_uint n_snapshots;
	uint32_t n_pids;
	pid_t pids[LIMIT_HOSTS / PLAYER_NODES];
};

// Plays the first n nodes of this role.
struct players *players_begin(const struct cluster *cluster, const struct cloud *cloud, enum node_role role,
                              uint32_t n);
void players_end(struct players *p);
