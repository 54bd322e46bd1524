// A program on a wire of its own: a mux, OVS-DPDK, or dpdk-testpmd, which only swaps MAC addresses.
//
// A failure ends the benchmark, with the reason and the end of the program's log. The program never outlives the benchmark.
#pragma once

#include "tests/bench/wire/wire.h"
#include "tests/bench/wire/world.h"

struct forwarder {
	const char *name; // borrowed
	uint32_t n_flows; // a power of two
	uint32_t idx; // in the world
	pid_t pid;
	struct memif_client memif;
	struct waits waits;
	struct wire wire;
};

// The caller has set `name` and `n_flows`. They return when the program forwards, and a balancer has passed the checks
// of verifier.h. The script `ovs` in this folder lists the settings.
void forwarder_start_mux(struct forwarder *f, struct world *world, const char *program);
void forwarder_start_ovs(struct forwarder *f, struct world *world, const char *settings);
void forwarder_start_testpmd(struct forwarder *f, struct world *world);
void forwarder_stop(struct forwarder *f);
