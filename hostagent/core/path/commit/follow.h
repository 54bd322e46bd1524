// A packet of a translated flow moves its state on, and that of Fastpath.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Advances the state of a translated flow, and its Fastpath state, for an inbound packet. It reports a pin if the
// packet took a detour.
void commit_inbound(struct agent *a, const struct packet *p, struct flow_entry *flow);

// Advances the state of a translated flow for a packet of its VM. Fastpath may hold the packet, send it direct, or put
// it into an offer.
void commit_reply(struct agent *a, const struct agent_packet *io, struct decision *d, struct flow_entry *flow);
