// The leader's check of an author's rights before it proposes a command, so that a denied command takes no entry of the Raft log.
//
// It refuses only what cluster_state_apply would refuse in the same state. A change whose right may come from an earlier change of its
// command is left to the state machine, which checks all rights again anyway.
#pragma once

#include "manager/core/state/cluster_state.h"

// Each change of a drain or a member is checked against all VIPs of its DIP, so repetitions would multiply that work.
#define PRECHECK_REPETITIONS_MAX 4

// Returns ERR_LIMIT if a tenant's command changes one object more than PRECHECK_REPETITIONS_MAX times, and
// ERR_NO_MEMORY if out of memory.
NODISCARD int precheck_repetitions(const struct identity *author, const struct change_list *changes, struct error *err);

// Checks the author's right to each change of a command. Returns ERR_DENIED with the message that the state machine
// would give.
NODISCARD int precheck_rights(const struct cluster_state *s, const struct identity *author,
                              const struct change_list *changes, struct error *err);
