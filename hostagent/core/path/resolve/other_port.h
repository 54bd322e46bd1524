// A UDP server that answers from another port than it was asked at.
//
// Muxes know no way to that port, so the client goes on seeing the endpoint's, and its flow is moved:
//
//   client --> VIP:69 --> DIP:69          the VM has not answered yet
//   client <-- VIP:69 <-> DIP:40000       it answers from there, within OTHER_PORT_S
//   client --> VIP:69 --> DIP:69          it has closed that port again, or speaks from the endpoint's
//
// Not for a client whose own port is the service's: that is a peer, to which the VM may well be a client.
#pragma once

#include "hostagent/core/path/packet/decision.h"

#define OTHER_PORT_S 10u

// Moves a flow to the source port of a VM's UDP packet that has no flow of its own, if the packet answers that flow.
// Returns true if it has decided.
bool other_port_follow(const struct agent *a, const struct packet *p, struct decision *d);

// Handles the VM's "port unreachable" about a packet of d->flow. A flow that had moved returns to the endpoint's port,
// and the quoted packet goes there. Returns true if it has decided.
bool other_port_refusal(const struct agent *a, const struct packet *p, struct decision *d);
