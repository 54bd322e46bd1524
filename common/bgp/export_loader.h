// Gives BIRD the filters of a mux's export policy, and reports as `bgp-policy` where the mux cannot follow a pool.
// Threads: the control thread. A thread of the pool writes the file and waits for BIRD.
#pragma once

#include <uv.h>

#include "common/bgp/bgp_config.h"
#include "common/io/node/node_troubles.h"

#define EXPORT_LOADER_POLL_MS 1000 // while there are rules: it repeats a failed load, and updates the troubles

struct export_loader;

struct export_loader_parts { // borrowed; the first three outlive the loop
	const struct bgp_file_config *bgp;
	const struct node_config *node;
	const struct routes_config *routes;
	struct export_policy *policy;
	struct node_troubles *troubles;
	bool has_daemon; // something passes the routes on
	void (*on_load_ended)(void *user); // the policy's offered_generation has risen
	void *user;
};

// Creates a loader, which stays idle until export_loader_update. Returns NULL if out of memory.
struct export_loader *export_loader_create(uv_loop_t *loop, const struct export_loader_parts *parts);
void export_loader_destroy(struct export_loader *l);

// Starts to load the policy into BIRD if it has a new generation, and keeps polling while it has rules. Call it
// whenever the policy may have changed.
void export_loader_update(struct export_loader *l);
