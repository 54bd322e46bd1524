// The scalar path: any packet, one stage after the other (docs/internals/architecture.md).
//
//   ingress -> local -> lookup -> resolve -> filter -> commit -> output
//      ^                                                           |
//      +------------------- again, for this DIP -------------------+
#pragma once

#include "hostagent/core/path/packet/decision.h"

// The longest way: from a VM to another one, too big for it, and the error back to the first. A packet that asks for more is dropped.
#define PIPELINE_PASSES_MAX 4

// Takes a frame that ingress has read through the other stages, and gives it its verdict.
void pipeline_run(struct agent *a, struct agent_packet *io);

// Gives a frame that the agent has made itself its verdict, by the decision that comes with it.
void pipeline_send(struct agent *a, struct agent_packet *io, struct decision *d);
