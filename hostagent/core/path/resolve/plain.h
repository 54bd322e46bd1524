// Packets to and from a DIP itself. burst/plain.h is the short way of the usual ones.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// From the network, or from another VM of this host. Both always decide.
bool plain_deliver(const struct agent *a, const struct packet *p, struct decision *d);

// To the outside, the packet leaves with the VM's whole VIP if it has one. d->flow is its plain flow, or NULL.
bool plain_send(const struct agent *a, const struct packet *p, struct decision *d);
