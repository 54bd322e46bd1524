// Turns the verdicts of mux/core/health/prefix_probes.h into the mux's troubles. Threads: the control thread.
#pragma once

#include "common/io/node/node_troubles.h"
#include "mux/core/health/prefix_probes.h"

// Raises and ends the troubles. Each kind names only a few hosts or prefixes, to leave room for the mux's others.
void prefix_troubles_update(struct node_troubles *troubles, const struct prefix_probes *p);
