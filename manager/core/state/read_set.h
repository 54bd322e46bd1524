// Finds out whether the documents from which a command was made (struct read_set) have changed since.
//
// Deterministic. Cost: nothing while no document has changed; else O(log n) for each id, and a look at each VIP's and
// group's last version if the extent goes beyond READ_LISTED.
#pragma once

#include "manager/core/state/cluster_state.h"

// Both return a version above terms->since_version if there was such a change. The first one is for the state before
// the command, and covers everything but the objects that the command changes. The second one is for each of those.
uint64_t read_set_last_change(const struct cluster_state *s, const struct command_terms *terms,
                              const struct identity *author);
uint64_t read_set_last_change_of(const struct cluster_state *s, const struct command_terms *terms,
                                 const struct object_key *key);
