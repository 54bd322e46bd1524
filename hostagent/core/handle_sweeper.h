// Takes back the handles (common/packet/addr_handles.h) of addresses that the agent no longer needs.
//
// A sweep builds a configuration from the store once more, and keeps what that one names. So it costs as much as a
// start, and is due only after the addresses have grown or shrunk by half. Flows and meters lose their handles when
// the workers next review them. A handle therefore rests for HANDLE_REST_MS before another address can get it.
// Threads: the one that gives handles.
#pragma once

#include "hostagent/core/config/config.h"
#include "hostagent/core/snat/lease_set.h"

#define HANDLE_REST_MS 5000

// All 0 but for `handles` at first.
struct handle_sweeper {
	struct addr_handles *handles;
	uint32_t n_known; // the most that a configuration has had since the last sweep
	bool is_resting;
	struct mono_time rests_until;
};

struct handle_holders {
	const struct store *store;
	const char *host;
	const struct agent_config *config; // it must be up to date with the store
	const struct lease_set *leases;
	const struct addr_ref *others;
	uint32_t n_others;
};

// Returns true if it is time for a sweep. It also ends the rest of the last sweep when that is over. Call it after each
// change of the configuration, and about once a second.
bool handle_sweeper_is_due(struct handle_sweeper *s, const struct agent_config *config, struct mono_time now);

// Takes back the handles that none of the holders needs any more. If out of memory, it takes none back.
void handle_sweeper_run(struct handle_sweeper *s, const struct handle_holders *holders, struct mono_time now);
