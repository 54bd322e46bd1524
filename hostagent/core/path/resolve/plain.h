// Packets to and from a DIP itself. burst/plain.h is the short way of the usual ones.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Resolves a packet to a DIP itself, from the network or from another VM of this host. It always decides.
bool plain_deliver(const struct agent *a, const struct packet *p, struct decision *d);

// Resolves a VM's packet that has no translated flow. To the outside, it leaves with the VM's whole VIP if it has one.
// d->flow is its plain flow, or NULL. It always decides.
bool plain_send(const struct agent *a, const struct packet *p, struct decision *d);

// Resolves a VM's packet of a direct connection (packet_is_direct), which keeps the DIP although SNAT, a whole VIP or
// an endpoint would translate it. Returns false for any other packet.
bool plain_send_direct(const struct agent *a, const struct packet *p, struct decision *d);

// Resolves a VM's packet that has a flow without translation. With SNAT, a flow that is not direct ends if the packet
// can begin a new one, and the function then returns false.
bool plain_send_tracked(const struct agent *a, const struct packet *p, struct decision *d);
