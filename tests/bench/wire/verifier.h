// Verifies that a program balances: each packet returns unchanged in a tunnel to a DIP, a flow keeps its DIP, and the
// flows are spread over the DIPs. The packets must be stamped with their numbers.
#pragma once

#include "tests/bench/wire/frames.h"

#define VERIFIER_DIPS_MAX 1000

struct verifier {
	struct flows flows;
	uint32_t n_dips; // 10.1.0.1 and the following, 250 in each /24
	uint8_t expected[FRAME_BYTES];
	struct verified_flow *of_flow;
	uint32_t n_repeated; // flows that were seen twice
	uint32_t n_flows_of_dip[VERIFIER_DIPS_MAX];
	const char *fault; // of the first wrong frame
};

struct spread {
	uint32_t n_used; // DIPs that have a flow
	uint32_t n_most; // flows of the busiest DIP
};

void verifier_init(struct verifier *v, struct flows flows, uint32_t n_dips);
void verifier_fini(struct verifier *v);

void verifier_on_frame(struct verifier *v, const uint8_t *frame, uint32_t len);

// True after a wrong frame, or when each flow was seen twice.
bool verifier_is_done(const struct verifier *v);

struct spread verifier_spread(const struct verifier *v);

// NULL: the program balances.
const char *verifier_fault(const struct verifier *v);
