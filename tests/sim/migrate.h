// Live migration: the agents' real part in it (hostagent/core/path/moves), their links, and an orchestrator. The network goes on sending a DIP's
// packets to its first host.
#pragma once

#include "tests/sim/sim.h"

void migrate_create(struct sim *s);
void migrate_destroy(struct sim *s);
void migrate_on_event(struct sim *s, uint32_t idx);

// The orchestrator begins with up to n VMs.
void migrate_begin(struct sim *s, uint32_t n);

// Of a host's agent: before and after it applies an update; a new process; a frame of a VM whose DIP it does not have.
void migrate_merge(struct sim *s, uint32_t host, struct change_list *changes);
void migrate_on_store(struct sim *s, uint32_t host);
void migrate_on_leases(struct sim *s, uint32_t host);
void migrate_on_restart(struct sim *s, uint32_t host);
void migrate_on_frame(struct sim *s, uint32_t vm);
