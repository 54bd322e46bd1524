// Stage 2: packets for the agent or the host themselves. They have no flow and pass no walls. A handler may write its answer over the frame,
// and change its own tables.
#pragma once

#include "hostagent/core/path/packet/decision.h"

static inline bool local_is_concerned(const struct packet *p)
{
	return p->kind >= PACKET_HOST;
}

// False: it has brought another packet, which is io->in now and goes on through the stages.
bool local_take(struct agent *a, struct agent_packet *io, struct decision *d);

// For explain: why it would be dropped, as far as that is known without a change. DROP_NONE: the agent takes it.
enum drop_reason local_peek(const struct agent *a, const struct packet *p);
