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

// While the server still runs. A failure is logged.
void departure_note(const struct manager_config *config, const struct departure *d);

// The manager stays a member, and its next start copies the leader's log. ERR_IO.
NODISCARD int departure_note_copy(const struct manager_config *config, bool must_save, struct error *err);

// ERR_CONFLICT: the manager was removed.
NODISCARD int departure_check(const struct manager_config *config, struct error *err);

// These need a data_dir on which no server runs.
bool departure_has_work(const struct manager_config *config);
void departure_save(const struct manager_config *config, struct credentials *credentials); // a failure is logged
bool departure_must_guide(const struct manager_config *config);

// Saves the state if departure_note_copy has asked for that. After a failure, the server must not start.
NODISCARD int departure_prepare_copy(const struct manager_config *config, struct credentials *credentials,
                                     struct error *err);

// Runs the loop until *is_stopping is true. ERR_IO, ERR_NO_MEMORY.
NODISCARD int departure_guide(uv_loop_t *loop, const struct manager_config *config, struct credentials *credentials,
                              const bool *is_stopping, struct error *err);
