// Keeps the stick table (flows/stick_table.h) up to date for the endpoints that have an `affinity_timeout_s`.
//
//   a flow that its backend has served ends                  -->  the client is remembered at that DIP
//   a DIP that gets no new clients refuses or ignores one    -->  that client is forgotten, so its next attempt works
//   a DIP is neither present nor a keeper                    -->  its clients are forgotten (explain/moved_scan.h)
//
// An entry means to the chain what an open flow does (resolve/affinity.h). A handshake makes none, so forged SYNs
// cannot fill the table. The agent has no table until an endpoint needs one. Threads: the worker.
#pragma once

#include "hostagent/core/path/state/state.h"

static inline bool persistence_is_on(const struct agent *a)
{
	return __builtin_expect(a->sticks.entries != nullptr, 0);
}

// Returns the key of the tuple's client, VIP and DIP.
struct stick_key persistence_key(const struct agent *a, const struct flow_tuple *t);

// Builds the tuple of an entry, without a client port. The tuple points into the entry. Returns false if the agent
// knows no such VIP or DIP.
bool persistence_read_tuple(const struct agent *a, const struct stick_entry *e, struct flow_tuple *ret_tuple);

// Returns the owners of the tuple's endpoint if the tuple's DIP may remember clients there, or else nullptr.
const struct endpoint_owners *persistence_find_owners(const struct agent *a, const struct flow_tuple *t);

// Handles a flow that has just become over or lost. `was_established` is about its previous state.
void persistence_on_ended(struct agent *a, const struct flow_entry *e, bool was_established);

// Handles a flow that is about to be removed.
void persistence_on_removed(struct agent *a, const struct flow_entry *e);
