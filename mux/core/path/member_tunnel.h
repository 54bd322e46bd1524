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

// Parses a routing member's tunnel to a private VIP. `p` is the frame's outer packet, and must be no fragment. Returns
// false if the packet is no such tunnel.
bool member_tunnel_parse(const struct mux_tables *t, const uint8_t *frame, const struct parsed *p,
                         struct member_tunnel *ret_tunnel);

// Decapsulates the frame, and adjusts the offsets of tunnel->inner. Returns false if the outer header has a congestion
// mark that the inner packet cannot carry; the caller must then drop it.
bool member_tunnel_leave(struct mux_frame *f, struct member_tunnel *tunnel);

// Encapsulates the frame back to the routing member if the mux has answered the inner packet itself.
void member_tunnel_return(struct mux_frame *f, const struct member_tunnel *tunnel);
