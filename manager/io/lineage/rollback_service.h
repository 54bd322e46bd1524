// Compares this manager's log with those of the managers that it meets, and carries out the steps of
// manager/core/lineage/rollback_rules.h. Each step is a note in data_dir and a restart of the server.
#pragma once

#include "manager/core/lineage/lineage_rules.h"
#include "manager/io/service.h"

// Fills in the report of this manager's log, with a check of the log of each manager that it has met lately.
void rollback_service_describe(const struct server *s, struct log_report *ret_report);

// Records a trusted manager's description of itself. From now on, this manager's report has a check of that log.
void rollback_service_note(struct server *s, const struct cluster_reply *other);

// Compares this manager with the other, and takes the rollback step that is due, if any.
// Returns true if the two have different histories.
bool rollback_service_evaluate(struct server *s, const struct side *own, const struct side *other);

// Restarts this manager to save its state and copy the log of the manager at this address, whose history an operator
// has chosen to keep. Returns false if this manager is not a member of that history.
bool rollback_service_yield(struct server *s, const char *api);

// Returns true if this manager has lately recorded a description of the manager `id`.
bool rollback_service_has_met(const struct server *s, uint64_t id);
// Returns true if the last comparison of logs allows Raft's messages with the manager `id`. Without a recent
// comparison, only a new and empty manager is allowed.
bool rollback_service_may_link(const struct server *s, uint64_t id);

// Handles the replica's loss of its connection to the manager `id`: a lone voter discards its comparison with that log.
// A VM snapshot with memory brings old comparisons back, and shows only by its broken connections.
void rollback_service_on_unlink(uint64_t id, void *server);

// Handles the replica's report that this manager has changes that the leader has lost. The manager restarts to save its
// state and copy the leader's log.
void rollback_service_on_contradicted(uint64_t leader, void *server);

// Handles the replica's report that it has neither a log nor a leader. The manager restarts as one that has lost its
// data (formation.h).
void rollback_service_on_copy_stalled(void *server);

// Returns true if a note in data_dir says that this standby must start as the voter.
bool rollback_service_must_take_over(const struct manager_config *config);

extern const struct service rollback_service_hooks;
