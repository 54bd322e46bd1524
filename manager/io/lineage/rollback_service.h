// Compares this manager's log with those of the managers that it meets, and carries out the steps of
// manager/core/lineage/rollback_rules.h. Each step is a note in data_dir and a restart of the server.
#pragma once

#include "manager/core/lineage/lineage_rules.h"
#include "manager/io/service.h"

void rollback_service_describe(const struct server *s, struct log_report *ret_report);

// A trusted manager has described itself. From now on, this manager's report has a check of that log.
void rollback_service_note(struct server *s, const struct cluster_reply *other);

// Takes the step that is due, if any. True: the two have different histories.
bool rollback_service_evaluate(struct server *s, const struct side *own, const struct side *other);

// An operator keeps the history of the manager at this address. False: this manager is no member of it.
bool rollback_service_yield(struct server *s, const char *api);

bool rollback_service_has_met(const struct server *s, uint64_t id); // lately
bool rollback_service_may_link(const struct server *s, uint64_t id);

// For the replica. A snapshot with memory brings old comparisons back, and shows only by its broken connections.
void rollback_service_on_unlink(uint64_t id, void *server);

// For the replica. This manager has changes that the leader has lost, so it saves its state and copies that log.
void rollback_service_on_contradicted(uint64_t leader, void *server);

// For the replica. Without a log and a leader, this manager restarts as one that has lost its data (formation.h).
void rollback_service_on_copy_stalled(void *server);

bool rollback_service_must_take_over(const struct manager_config *config);

extern const struct service rollback_service_hooks;
