// What a manager does once it is no member any more. Notes in its data_dir say what is left to do, so a crash loses
// none of it:
//
//   save      if it had a history of its own, it writes that state into MANAGER_YIELDED_FILE, as a backup
//   guide     if its muxes and agents know no manager of the other side, it stays, and sends them there
//
// A manager that gives up its log after a rollback saves it in the same way, but stays a member.
//
// Threads: the main one.
#pragma once

#include <uv.h>

#include "common/tls/credentials.h"
#include "manager/config/config.h"

struct departure {
	bool has_own_history;
	struct lineage successors; // has only managers; none: the nodes need no guide
};

// Writes the notes in data_dir that mark this manager as removed and name its remaining work. Call it while the server
// still runs. A failure is logged.
void departure_note(const struct manager_config *config, const struct departure *d);

// Writes the note that makes this manager copy the leader's log at its next start, after saving its state if
// `must_save` is set. The manager stays a member. Returns ERR_IO if the note cannot be written.
NODISCARD int departure_note_copy(const struct manager_config *config, bool must_save, struct error *err);

// Returns ERR_CONFLICT if data_dir says that this manager was removed from its cluster.
NODISCARD int departure_check(const struct manager_config *config, struct error *err);

// Returns true if this removed manager has yet to save its state or to guide its nodes. No server may run on data_dir.
bool departure_has_work(const struct manager_config *config);
// Saves the state of a removed manager as a backup, if that is still due. No server may run on data_dir.
// A failure is logged.
void departure_save(const struct manager_config *config, struct credentials *credentials);
// Returns true if this removed manager must send its nodes to its successors. No server may run on data_dir.
bool departure_must_guide(const struct manager_config *config);

// Saves the state if departure_note_copy has asked for that. After a failure, the server must not start.
NODISCARD int departure_prepare_copy(const struct manager_config *config, struct credentials *credentials,
                                     struct error *err);

// Sends muxes and agents to the successors, by running the loop until *is_stopping is true.
// Fails with ERR_IO or ERR_NO_MEMORY.
NODISCARD int departure_guide(uv_loop_t *loop, const struct manager_config *config, struct credentials *credentials,
                              const bool *is_stopping, struct error *err);
