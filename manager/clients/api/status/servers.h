// What the facts say about the servers of `init` and `join`, each of which has a mux, an agent and perhaps a manager.
// The state has the muxes only when something is missing. Pure.
#pragma once

#include "manager/clients/api/status/findings.h"

// The name of the server that has the address of this ADDRESS:PORT. NULL: none is known.
const char *server_at(const struct status_facts *facts, const char *endpoint);

bool server_has_mux(const struct status_facts *facts, const char *name);

// Does its mux or its manager show that the machine has power, and a network?
bool server_shows_life(const struct status_facts *facts, const char *name);

// Does the way in which this manager was asked in vain show that its machine runs?
bool server_of_manager_runs(const struct replica_view *r);
