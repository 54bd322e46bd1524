// Stage 6: the agent changes as the decision says. Flows end, begin and move on; SNAT, Fastpath and the muxes' pins take note.
//
// Some things are known only here, so commit may still change the decision: the table may have no room, SNAT may have no port, and Fastpath may
// hold the packet or send it direct.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Applies the decision to the agent's state. It may still change the decision.
void commit(struct agent *a, const struct agent_packet *io, struct decision *d);

// Changes the decision as SNAT would, for explain. Choosing a port changes the state of SNAT, which the caller must
// restore (snat/snat_moment.h).
void commit_peek_snat(const struct agent *a, struct snat *snat, const struct agent_packet *io, struct decision *d);
