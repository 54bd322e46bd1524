// The mux and its wire.
//
// A failure ends the benchmark, with the reason and the end of the program's log. The program never outlives the benchmark.
#pragma once

#include "tests/bench/wire/wire.h"
#include "tests/bench/wire/world.h"

struct forwarder {
	uint32_t n_flows; // a power of two
	pid_t pid;
	struct memif_client memif;
	struct waits waits;
	struct wire wire;
};

// Starts the mux, and returns when it has passed the checks of verifier.h. The caller has set `n_flows`.
void forwarder_start(struct forwarder *f, struct world *world, const char *program);
void forwarder_stop(struct forwarder *f);
