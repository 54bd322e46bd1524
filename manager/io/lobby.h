// The API port of a manager that has no state to serve: it has no data yet, has lost its data, or has given up its
// history. It says so to those who ask, looks for the leader, and sends everybody else there.
// Threads: the main one.
#pragma once

#include <uv.h>

#include "common/tls/credentials.h"
#include "manager/config/config.h"

struct lobby {
	const struct manager_config *config;
	struct credentials *credentials;
	uint32_t ask_ms;
	struct lineage others; // its managers are asked, and so are those that their answers name
	// Completes an answer, which names the leader's members or else those of the configuration. May be NULL.
	void (*describe)(struct cluster_reply *reply, void *user);
	void (*on_reply)(const struct cluster_reply *reply, void *user); // may be NULL
	void (*on_found)(void *user); // an operator asks it to found a cluster. NULL: it refuses
	void (*on_waiting)(void *user); // every few seconds. May be NULL
	void *user;
	bool is_apart; // other managers must not count on it as a founder
	bool is_done; // a callback sets it to end the run
};

// Serves the API port, by running the loop until `is_done` or *is_stopping is true. Fails with ERR_IO or ERR_NO_MEMORY.
NODISCARD int lobby_run(struct lobby *l, uv_loop_t *loop, const bool *is_stopping, struct error *err);
