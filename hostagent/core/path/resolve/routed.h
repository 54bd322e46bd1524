// Packets that travel in a tunnel between two members of a private network (docs/internals/routes.md).
#pragma once

#include "hostagent/core/path/packet/decision.h"

// A member's packet that belongs to no translated flow. False: it needs no tunnel.
bool routed_send(const struct agent *a, const struct packet *p, struct decision *d);

// A member's packet that is not from its DIP. False: it is from a VIP on the VM's interface.
bool routed_forward(const struct agent *a, const struct packet *p, struct decision *d);

// A packet that has left the tunnel. False: it is one between two members, which goes on like any other.
bool routed_deliver(const struct agent *a, const struct packet *p, struct decision *d);

// The tunnel is too long to be forwarded to the host that its receiver has moved to, which carries `most` bytes of it.
// `p` is the packet inside.
void routed_refuse_moved(const struct agent *a, const struct packet *p, struct decision *d, uint32_t most);

// Corrects the decision about a VM's packet that leaves from a private VIP for a client behind a route.
void routed_answer(const struct agent *a, const struct packet *p, struct decision *d);
