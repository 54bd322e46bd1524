// Stage 2: packets for the agent or the host themselves. They have no flow and pass no walls. A handler may write its answer over the frame,
// and change its own tables.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Returns true if the packet is of a kind that the local stage handles.
static inline bool local_is_concerned(const struct packet *p)
{
	return p->kind >= PACKET_HOST;
}

// Handles a packet for the agent or the host. Returns false if it has brought another packet, which is io->in now and
// continues through the stages.
bool local_take(struct agent *a, struct agent_packet *io, struct decision *d);

// Returns why local_take would drop the packet, as far as that is known without a change, or DROP_NONE if the agent
// takes it. It serves explain.
enum drop_reason local_peek(const struct agent *a, const struct packet *p);
