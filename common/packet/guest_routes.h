// The routes that DHCP or a router advertisement gives a guest, beside its default route.
#pragma once

#include <stdint.h>

#define GUEST_ROUTES_MAX 24 // they fit into one option of DHCP, and into IPv6's smallest MTU

struct guest_route {
	uint8_t addr[16]; // one of IPv4 is the last four bytes
	uint8_t bits;
};
