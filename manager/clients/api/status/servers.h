// What the facts say about the servers of `init` and `join`, each of which has a mux, an agent and perhaps a manager.
// The state has the muxes only when something is missing. Pure.
#pragma once

#include "manager/clients/api/status/findings.h"

// Returns the name of the server that has the address of this ADDRESS:PORT, or NULL if no such server is known.
const char *server_at(const struct status_facts *facts, const char *endpoint);

bool server_has_mux(const struct status_facts *facts, const char *name);

// Returns true if the server's mux or manager shows that the machine has power and a network.
bool server_shows_life(const struct status_facts *facts, const char *name);

// Returns true if the manager's answer, or the way in which its query failed, shows that its machine is running.
bool server_of_manager_runs(const struct replica_view *r);
