// With --ordered, each VIP has one writer: its DIPs have priorities, and it closes connections on a failover
// (docs/internals/priorities.md). Muxes and agents run the real role notices and modes. A notice takes no time.
#pragma once

#include "mux/core/health/role_notices.h"
#include "tests/sim/sim.h"

void writers_create(struct sim *s);
void writers_destroy(struct sim *s);

// Delivers the notices of a mux that are due.
void writers_send_notices(struct sim *s, uint32_t mux, struct role_notices *notices, const struct role_source *from);

// Gives a host's agent the present modes of its backends.
void writers_on_host_tick(struct sim *s, uint32_t host);

// Checks data that a VM has accepted.
void writers_on_data(struct sim *s, uint32_t vm);

// Returns true if the VM has been fenced since this time, so that its connections may have been closed.
bool writers_was_fenced(const struct sim *s, uint32_t vm, uint64_t since_us);
