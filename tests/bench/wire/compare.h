// Compares the full packet rates of muxes with that of OVS-DPDK, which does the same job. dpdk-testpmd does no work,
// and shows the limit of the port. Each has two rates: without loss, and under a flood, where a mux spends time on
// shedding packets.
//
// The programs take short turns, and a ratio is the median of the rounds' ratios. A hypervisor may move the two CPUs
// apart at any time, which changes the cost of each shared cache line.
#pragma once

#include "tests/bench/wire/world.h"

#define COMPARE_VARIANTS_MAX 6
#define COMPARE_FEW_FLOWS (1U << 10)
#define COMPARE_MANY_FLOWS (1U << 20)
#define COMPARE_TURN_MS 30
#define COMPARE_SETTLE_MS 400 // of each flood, before its turn is measured: a mux adjusts its shedding every 20 ms
#define COMPARE_ROUNDS_PER_FLOOD 10

struct variants {
	const char *items[COMPARE_VARIANTS_MAX];
	uint32_t n;
};

struct compare_options {
	struct variants muxes; // programs, reported as "ananta", "before", "before2" and so on
	struct variants switches; // settings of OVS, reported as "ovs", "ovs2" and so on. None: the fastest that is known
	uint32_t n_flows; // 0: first few, then many
	uint32_t n_rounds;
};

// Prints progress to stderr, and the result to stdout. JSON has each round's Mpps, by load and program.
void compare_run(struct world *world, const struct compare_options *o, bool is_json);
