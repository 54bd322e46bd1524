// Stage 1: a frame becomes a struct packet, io->in. Ingress parses it, checks its source, finds its local DIP and says what kind it is.
//
// It asks only the configuration, so a burst runs it for all its frames first. It changes nothing but the ECN bits of a packet that leaves a tunnel.
#pragma once

#include "hostagent/core/path/packet/decision.h"
#include "hostagent/core/path/packet/handover.h"

void ingress_uplink(const struct agent *a, struct agent_packet *io);
void ingress_vm(const struct agent *a, struct agent_packet *io);
void ingress_host(const struct agent *a, struct agent_packet *io);

// The frame as output has left it, for the pass that ACTION_AGAIN asks for.
void ingress_again(const struct agent *a, struct agent_packet *io, const struct decision *d);

// The same for a frame from another shard, which has its MAC addresses again.
void ingress_handed(const struct agent *a, struct agent_packet *io, const struct handover *h);
