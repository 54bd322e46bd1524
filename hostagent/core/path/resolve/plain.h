// Packets to and from a DIP itself. burst/plain.h is the short way of the usual ones.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Resolves a packet to a DIP itself, from the network or from another VM of this host. It always decides.
bool plain_deliver(const struct agent *a, const struct packet *p, struct decision *d);

// Resolves a VM's packet that has no translated flow. To the outside, it leaves with the VM's whole VIP if it has one.
// d->flow is its plain flow, or NULL. It always decides.
bool plain_send(const struct agent *a, const struct packet *p, struct decision *d);
