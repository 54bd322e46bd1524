// An unnumbered link: a cable to one router, with only link-local IPv6 addresses on it. Both ends find each other by
// router advertisements, and IPv4 packets go to the MAC of the IPv6 neighbor (RFC 8950).
//
// BIRD needs its neighbor's address in advance, and a different one for each link. If the configuration cannot give it
// that, BIRD uses an alias, which the link translates to the router's real address.
// Pure. Threads: the first worker.
#pragma once

#include "common/packet/neighbor.h"

#define UNNUMBERED_ADVERTISEMENT_US 1000000u

struct unnumbered_link {
	bool finds_router; // the configuration does not name the router's address
	uint16_t mtu;
	struct mono_time advertisement_due;
};

// In these functions, `router` is an IPv6 table whose only entry is the router. Its address is :: until it is known.

// Writes the next frame that is due, as neighbor_table_step does, and returns its length, or 0 if none is due.
uint32_t unnumbered_step(struct unnumbered_link *u, struct neighbor_table *router, struct mono_time now,
                         uint8_t *frame);

// Makes `addr`, the sender of a router advertisement or a BFD packet, the one entry of `router`. Does nothing if the
// configuration names the router, or if another router still answers.
void unnumbered_on_router(const struct unnumbered_link *u, struct neighbor_table *router, const uint8_t *addr);

enum unnumbered_end { UNNUMBERED_SOURCE, UNNUMBERED_DESTINATION };

// Replaces one address of an IPv6 packet, and corrects its checksum. Returns false if the packet cannot be translated.
bool unnumbered_translate(uint8_t *frame, uint32_t len, enum unnumbered_end end, const uint8_t *addr);
