// Servers that lose their power or each other, with or without a leader (docs/internals/failover.md).
//
// Server i is host i and mux i. Routers go on sending to every mux that announces, on either side of a partition.
// Muxes run the real probes and the real avoidance. Probes and answers travel as notes, and take one step.
#pragma once

#include "tests/sim/sim.h"

void failover_create(struct sim *s);
void failover_destroy(struct sim *s);

void failover_act(struct sim *s, const struct churn_item *item);

// Ends the faults whose time is over, and plays the leader's health checks for the servers that they concern.
void failover_on_tick(struct sim *s);

// Are packets from one server to the other lost?
bool failover_is_cut(const struct sim *s, uint32_t from, uint32_t to);

// Does the plan have any of these faults?
bool failover_is_in_plan(const struct sim *s);

// Can the node talk to the leader, if there is one?
bool failover_reaches_leader(const struct sim *s, uint32_t node);

// May muxes have avoided the VM at any time since then? A UDP flow then moves, and that is not a fault.
bool failover_was_avoided(const struct sim *s, uint32_t vm, uint64_t since_us);

// Checks a new connection that a VM has answered, or one whose SYN or datagram had no answer.
void failover_on_opened(struct sim *s, uint32_t connection);
void failover_on_unanswered(struct sim *s, uint32_t connection);
