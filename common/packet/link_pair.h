// Two routed links that look like one segment to a node's core and kernel (the inside).
//
//   core, tap -- inside MAC --+-- stand-in MAC 0 ... link 0's MAC -- router
//                             +-- stand-in MAC 1 ... link 1's MAC -- router
//
// ARP and Neighbor Discovery do not cross. The pair speaks them with the routers, and answers the inside with one stand-in MAC for each link. The core
// spreads flows over its gateways as usual, and so names a preferred link in each frame. The frame takes the other link if gateway_set.h avoids that one.
// Frames from a link's own address (BGP, BFD) never change the link.
//
// An unnumbered link (unnumbered.h) looks the same from the inside, but its IPv4 subnet never reaches the wire. Such a
// link may also be the only one. The second link's configuration is then all 0.
//
// Pure. Threads: link_pair_sort_received, link_pair_ways and the link_ways functions by any thread; the rest by the first worker.
#pragma once

#include <stdatomic.h>

#include "common/packet/addr_handles.h"
#include "common/packet/gateway_set.h"
#include "common/packet/unnumbered.h"

#define PAIR_LINKS 2

// One family of one link. An IPv4 address takes the first four bytes.
struct link_subnet {
	uint8_t bits; // 0: the link lacks this family
	uint8_t address[IP6_ADDR_BYTES];
	uint8_t gateway[IP6_ADDR_BYTES];
};

struct link_config {
	struct mac mac;
	struct link_subnet subnets[2]; // by is_ip6
	bool is_unnumbered; // its IPv6 address is then the tap's link-local one, and its IPv6 gateway may be an alias
	uint8_t router[IP6_ADDR_BYTES]; // of an unnumbered link, on the wire; all 0: the link finds it
	uint16_t mtu;
};

struct link_way {
	struct mac router;
	bool answers;
	bool is_used;
};

// A snapshot, for one burst.
struct link_ways {
	struct link_way of[PAIR_LINKS][2]; // by link and is_ip6
};

struct link_pair {
	struct link_config links[PAIR_LINKS]; // the inside uses the MAC of the first
	_Atomic uint64_t ways[PAIR_LINKS][2]; // struct link_way
	struct neighbor_table routers[PAIR_LINKS][2]; // each has one entry
	struct unnumbered_link unnumbered[PAIR_LINKS];
	struct gateway_set gateways;
};

enum link_class {
	LINK_TRAFFIC, // for the core
	LINK_ADJACENT, // for link_pair_on_received; it has passed no router
	LINK_REMOTE, // likewise, but the source may be forged, so the caller limits the rate
	LINK_ECHO, // the link has sent it itself
};

enum link_target { LINK_TO_NOBODY, LINK_TO_WIRE, LINK_TO_TAP, LINK_TO_CORE, LINK_TO_EITHER };

// A frame that is rewritten in place. Its buffer has room for NEIGHBOR_FRAME_BYTES, and holds all headers.
struct link_frame {
	uint8_t *data;
	uint32_t len;
	uint32_t link; // that it came from, or must leave by
};

void link_pair_init(struct link_pair *p, const struct link_config links[PAIR_LINKS]);

// Classifies a frame that a link has received. An IP frame for the link's MAC that is LINK_TRAFFIC gets the inside's
// MACs.
enum link_class link_pair_sort_received(const struct link_pair *p, const struct link_frame *f);
// Handles a frame that is LINK_ADJACENT or LINK_REMOTE, and returns where it must go. It may rewrite the frame.
enum link_target link_pair_on_received(struct link_pair *p, struct link_frame *f, struct mono_time now);

// Returns where a frame from the inside must go, and may rewrite it for that target. LINK_TO_EITHER is ordinary
// traffic, which stays unchanged for link_ways_choose.
enum link_target link_pair_on_sending(struct link_pair *p, struct link_frame *f);

// Writes the next request to a router that is due, and returns true. If none is due, it brings the result of
// link_pair_ways up to date, and returns false. Call it until it returns false, ten times a second or more.
bool link_pair_step(struct link_pair *p, struct mono_time now, struct link_frame *f);

struct link_ways link_pair_ways(const struct link_pair *p);

// Returns the link for a frame from the inside, and writes the frame's MACs. Returns -1 if no link can take it.
// `refusing` has a bit for each link that has no room.
int link_ways_choose(const struct link_ways *w, const struct link_pair *p, uint8_t *frame, uint32_t refusing);

// Restores the inside's MACs in a frame that `link` did not take.
void link_pair_take_back(const struct link_pair *p, uint8_t *frame, uint32_t link);
