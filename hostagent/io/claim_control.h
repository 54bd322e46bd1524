// Sends the claims of hostagent/core/claims.h to the leader, one command at a time. It polls, and only on a host with
// sharers, so no VM can make the control thread or the leader work more often than that.
//
// Threads: the control thread.
#pragma once

#include "common/io/rpc/manager_link.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/announcer.h"

#define CLAIM_POLL_MS 50

struct claim_control {
	uv_timer_t timer; // its owner initialises and closes it
	struct data_plane *dp;
	struct announcer *announcer;
	const struct store *store;
	struct manager_link *link;
	bool has_leader;
	bool is_asking;
};

// Carries the claims over to the workers' new configuration, and starts or stops polling. `before` is the previous
// configuration, or NULL.
void claim_control_on_config(struct claim_control *c, const struct agent_config *before);
