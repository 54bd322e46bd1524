// Packets that travel in a tunnel between two members of a private network (docs/internals/routes.md).
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Decides to tunnel a member's packet, which belongs to no translated flow, to its next hop. Returns false if it needs
// no tunnel.
bool routed_send(const struct agent *a, const struct packet *p, struct decision *d);

// Routes or drops a member's packet that is not from its DIP. Returns false if it is from a VIP on the VM's interface.
bool routed_forward(const struct agent *a, const struct packet *p, struct decision *d);

// Decides to deliver a packet that has left a member's tunnel. Returns false if it is one between two members, which
// continues like any other.
bool routed_deliver(const struct agent *a, const struct packet *p, struct decision *d);

// Drops a tunnelled packet that is too long to be forwarded to its receiver's new host, and returns an ICMP error to
// its sender where allowed. The path to that host carries `most` bytes of the tunnel. `p` is the inner packet.
void routed_refuse_moved(const struct agent *a, const struct packet *p, struct decision *d, uint32_t most);

// Corrects the decision about a VM's packet that leaves from a private VIP for a client behind a route.
void routed_answer(const struct agent *a, const struct packet *p, struct decision *d);
