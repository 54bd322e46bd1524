// Stores the rows of usage that agents report (docs/internals/usage.md).
//
// The leader joins reports into one Raft entry at a time, at most twice a second, and every manager archives that
// entry's rows. Full: beyond USAGE_WAITING_ROWS, reports are refused, and their agents repeat them later.
#pragma once

#include "manager/io/service.h"

constexpr uint32_t USAGE_WAITING_ROWS = 16 * USAGE_REPORT_ROWS;

// Queues an agent's report, and takes its rows.
void usage_service_on_report(struct node *node, struct message *m);

// Archives the rows of an applied entry. It is a callback of the state machine, and `user` is the server.
void usage_service_on_entry(const struct state_command *command, uint64_t entry, void *user);

extern const struct service usage_service_hooks;
