// How a manager begins whose data_dir is empty. Nothing on its disk says whether it is one of a new cluster, is to be taken into one that
// there is, or has lost what it had; and one that has must not vote again: what it had acknowledged could be lost for all.
//
//   NEW --has seen all others of its configuration without data--> READY (noted on the disk) --all others ready, or begun--> FORMS
//    '---the leader of a cluster answers: it does not count this one among those that vote ------------------------------> JOINS
//    '---it does, or this number was used before ------------------------------------------------------------------------> refused
//
// A manager of `init` or `join` takes only the way to JOINS. It founds a cluster only while `init` makes the site, or
// when an operator asks for that. If it has lost its data, it waits, so that `status` can name the repair.
// So does one that has dropped its log to copy a leader's, and has then lost that leader. It asks the managers that it
// has `known`, and JOINS when a leader lists it.
//
// Any other cluster so begins once all of its managers run, and not before; one that is down, with data, can never be
// passed over by others that lost theirs. It begins at the newest schema that all of them know (common/model/schema.h).
// Threads: the main one; runs the loop until it is settled, and answers on the api address meanwhile.
#pragma once

#include <uv.h>

#include "manager/config/config.h"
#include "manager/raft/replica.h"

struct formation_outcome {
	enum replica_birth birth;
	uint32_t schema; // that the cluster begins at, if it has not begun yet
};

// ERR_CONFLICT: this manager may not begin, and what to do; ERR_VERSION: a founder or the leader is too old;
// ERR_UNAVAILABLE when *is_stopping has become true; ERR_IO, ERR_NO_MEMORY.
NODISCARD int formation_settle(uv_loop_t *loop, const struct manager_config *config, struct credentials *credentials,
                               const struct lineage *known, const bool *is_stopping,
                               struct formation_outcome *ret_outcome, struct error *err);

// For a manager that has its log: what it has settled on as a founder, before a restart. The schema is 0 otherwise.
struct formation_outcome formation_noted(const struct manager_config *config);

// The replica has its log: what was noted for its beginning is taken away. Before the loop runs, and so before it has a say. ERR_IO.
NODISCARD int formation_end(const struct manager_config *config, struct error *err);
