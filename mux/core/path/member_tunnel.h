// A client behind a network's route reaches a private VIP in a tunnel from the routing member
// (docs/internals/routes.md).
// Only agents write such a tunnel, and they have checked the route, so a mux needs to know no network.
// Threads: the worker.
#pragma once

#include "mux/core/path/pipeline.h"

struct member_tunnel {
	struct ip_addr router;
	struct ip_addr vip;
	struct parsed inner;
	bool is_fragment; // the inner packet
};

// `p` is a whole packet of the frame. False: it is no such tunnel.
bool member_tunnel_parse(const struct mux_tables *t, const uint8_t *frame, const struct parsed *p,
                         struct member_tunnel *ret_tunnel);

// Removes the outer header from the frame, and from the offsets of tunnel->inner. False: the tunnel has a congestion
// mark that the packet cannot carry on, so the packet must be dropped.
bool member_tunnel_leave(struct mux_frame *f, struct member_tunnel *tunnel);

// If the mux has answered the inner packet itself, the answer takes the tunnel back.
void member_tunnel_return(struct mux_frame *f, const struct member_tunnel *tunnel);
