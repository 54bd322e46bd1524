// Frames of all kinds for a mux whose VIPs are test_random_vip and test_random_vip6, numbered from 1 to N_VIPS.
#pragma once

#include "tests/unit/mux/fixture.h"

#define RANDOM_HOST "10.0.1.1"

enum {
	N_VIPS = 30,
	FIRST_PORT = 1020, // of those that may be leased,
	N_LEASED = 200, // and how many
	N_FEW = 6, // clients that come again and again, by as many ports
	FEW_PORT = 40000
};

unsigned pick(unsigned *seed, unsigned n);

// `of_100`: how many are IPv6.
struct test_frame random_frame(unsigned *seed, unsigned of_100);

// Cuts, flips or fragments one frame in four.
void random_damage(struct test_frame *f, unsigned *seed);

// A message from RANDOM_HOST that pins some flows of the few clients.
struct test_frame random_pins(const struct fixture *f, unsigned *seed);
