// Sequences of random steps, for both models. A sequence that ends in a violation is shortened and printed.
#pragma once

#include <stdio.h>

#include "tests/property/ownership/world.h"

#define SEQUENCE_STEPS 250

// Every step has all arguments, so it means the same when earlier steps are left out.
struct step {
	int kind; // NONE: only time passes
	int dip;
	int vip;
	int host;
	int tenant;
	uint64_t seed; // of its other choices, and of the packets after it
	bool is_batched; // the nodes learn of it together with the next step
	bool is_snapshot;
};

// The seed also chooses the address family and the kind of network.
struct sequence {
	unsigned seed;
	uint16_t n_steps;
	struct step steps[SEQUENCE_STEPS];
};

// Takes the sequence's steps, and draws further ones up to n_steps. It ends at the first violation, and returns false
// then. It adds to the model's own counts, and prints the steps to the log unless that is NULL.
typedef bool sequence_play_fn(struct sequence *q, uint16_t n_steps, void *coverage, FILE *log);

// Plays new sequences with consecutive seeds. Fails the running test at the first violation.
void sequences_run(sequence_play_fn *play, unsigned seed, uint64_t n_steps, void *coverage);

// The same with the commit's seed, for ANANTA_MODEL_STEPS steps or a few hundred.
void sequences_run_random(sequence_play_fn *play, void *coverage);
