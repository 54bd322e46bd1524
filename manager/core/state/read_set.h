// Finds out whether the documents from which a command was made (struct read_set) have changed since.
//
// Deterministic. Cost: nothing while no document has changed; else O(log n) for each id, and a look at each VIP's and
// group's last version if the extent goes beyond READ_LISTED.
#pragma once

#include "manager/core/state/cluster_state.h"

// Returns a version above terms->since_version if a document from which the command was made has changed since. Call it
// on the state before the command. It covers everything but the objects that the command changes.
uint64_t read_set_last_change(const struct cluster_state *s, const struct command_terms *terms,
                              const struct identity *author);
// Returns a version above terms->since_version if the object with this key has changed since. Call it for each object
// that the command changes, in addition to read_set_last_change.
uint64_t read_set_last_change_of(const struct cluster_state *s, const struct command_terms *terms,
                                 const struct object_key *key);
