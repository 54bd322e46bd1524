// Says when the workers may spread packets over the mux's encap_sources: as soon as every agent accepts them, so that no packet is dropped.
//
//   the mux subscribes with them --> the managers' configuration of all nodes, this mux among them
//        at once, and each second until it is so: "has everybody acknowledged that?" --> WAIT_REPLY --> no agent is behind or away: they are used,
//        and are no longer when the configuration loses them
//
// Nobody has prepared the network for link-local sources (common/model/objects/spreading.h), so those are used only
// while no DIP lies behind a router, and probes from them reach every host. Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/io/rpc/manager_link.h"
#include "common/io/node/node_config.h"
#include "mux/core/health/path_probes.h"
#include "mux/dpdk/workers.h"

struct source_switch;

struct source_switch_parts { // borrowed; they outlive the switch
	const struct node_config *node;
	const struct store *store;
	struct workers *workers;
	struct path_probes *paths;
	struct manager_link *const *link; // destroyed before the switch is
};

// Creates the switch, with a timer if the mux has configured sources. Fails with ERR_NO_MEMORY.
NODISCARD int source_switch_create(uv_loop_t *loop, const struct source_switch_parts *parts,
                                   struct source_switch **ret_switch);
// Stops and frees the switch. Accepts NULL.
void source_switch_destroy(struct source_switch *s);

// Handles a new configuration in the store. If it has the mux's configured sources, asks the leader whether all agents
// have acknowledged them. Otherwise stops spreading over them.
void source_switch_on_config(struct source_switch *s);

// Stops spreading over link-local sources if a change adds an untested host or a routed DIP. Call it when the store has
// the change, before the workers get it.
void source_switch_before_change(struct source_switch *s, const struct tables_change *change);

// Turns spreading over link-local sources on or off, according to the source tests. Call it after each step of the
// probes, but not while the store is half updated.
void source_switch_on_probes(struct source_switch *s);

// Returns the number of hosts whose path filters the mux's link-local sources.
uint32_t source_switch_count_filtering(const struct source_switch *s);
void source_switch_fill(const struct source_switch *s, struct node_status *status);
