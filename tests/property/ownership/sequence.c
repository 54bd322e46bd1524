#include "tests/property/ownership/sequence.h"

#include <inttypes.h>

#include "tests/support/suite.h"

#define RANDOM_STEPS 500

// Leaves out runs of steps, and then single ones, as long as a violation remains.
static void print_shortened(sequence_play_fn *play, struct sequence *q, void *coverage)
{
	static const int lengths[] = { 32, 8, 2, 1, 1 };
	for (size_t pass = 0; pass < sizeof lengths / sizeof *lengths; pass++) {
		for (int end = q->n_steps; end > 0; end -= lengths[pass]) {
			struct sequence shorter = *q;
			bool is_shorter = false;
			for (int i = end > lengths[pass] ? end - lengths[pass] : 0; i < end && i < q->n_steps; i++) {
				is_shorter |= shorter.steps[i].kind != NONE;
				shorter.steps[i].kind = NONE;
			}
			if (is_shorter && !play(&shorter, shorter.n_steps, coverage, NULL))
				*q = shorter;
		}
	}
	(void)play(q, q->n_steps, coverage, stdout);
	fflush(stdout);
}

void sequences_run(sequence_play_fn *play, unsigned seed, uint64_t n_steps, void *coverage)
{
	for (uint64_t n = 0; n < n_steps; n += SEQUENCE_STEPS) {
		struct sequence q = { .seed = seed++ };
		const bool holds = play(&q, SEQUENCE_STEPS, coverage, NULL);
		if (!holds)
			print_shortened(play, &q, coverage);
		ck_assert_msg(holds, "a violation; repeat it with ANANTA_TEST_SEED=%u", q.seed);
	}
}

void sequences_run_random(sequence_play_fn *play, void *coverage)
{
	const char *given = getenv("ANANTA_MODEL_STEPS");
	const uint64_t n_steps = given != NULL ? strtoull(given, NULL, 10) : RANDOM_STEPS;
	sequences_run(play, test_seed(), n_steps, coverage);
	printf("%" PRIu64 " steps, no violation\n", n_steps);
}
