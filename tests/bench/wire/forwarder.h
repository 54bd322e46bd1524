// A program on a wire of its own: a mux, or dpdk-testpmd, which only swaps MAC addresses and so shows the cost of the port.
//
// A failure ends the benchmark, with the reason and the end of the program's log. The program never outlives the benchmark.
#pragma once

#include "tests/bench/wire/wire.h"
#include "tests/bench/wire/world.h"

struct forwarder {
	const char *name;
	pid_t pid;
	struct memif_client memif;
	struct waits waits;
	struct wire wire;
};

// Both return when the program forwards. `name` is borrowed, and unique in the world.
void forwarder_start_mux(struct forwarder *f, struct world *world, const char *name, const char *program);
void forwarder_start_testpmd(struct forwarder *f, struct world *world);
void forwarder_stop(struct forwarder *f);
