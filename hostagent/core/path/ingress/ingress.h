// Stage 1: a frame becomes a struct packet, io->in. Ingress parses it, checks its source, finds its local DIP and says what kind it is.
//
// It asks only the configuration, so a burst runs it for all its frames first. It changes nothing but the ECN bits of a packet that leaves a tunnel.
#pragma once

#include "hostagent/core/path/packet/decision.h"
#include "hostagent/core/path/packet/handover.h"

// Parses and classifies a frame from the uplink.
void ingress_uplink(const struct agent *a, struct agent_packet *io);
// Parses and classifies a frame from the VM at io->port, and checks its source.
void ingress_vm(const struct agent *a, struct agent_packet *io);
// Classifies a frame from the host's kernel.
void ingress_host(const struct agent *a, struct agent_packet *io);

// Parses and classifies the frame as output has left it, for the further pass that ACTION_AGAIN asks for.
void ingress_again(const struct agent *a, struct agent_packet *io, const struct decision *d);

// Parses and classifies a frame that another shard has handed over. The frame must have its MAC addresses again.
void ingress_handed(const struct agent *a, struct agent_packet *io, const struct handover *h);
