// Tests whether tunnels from each of a mux's link-local sources reach one host (common/model/objects/spreading.h).
//
// A round is a few copies of a path probe, each from another source. It counts only if the probe itself is answered.
//
//   untested   one source, and then all others
//   passed     two sources in each round, in turn
//   filtered   one source has missed SOURCE_TEST_MISSES rounds in a row. The test begins again after a pause, which
//              doubles up to about a minute, so a network that filters sees few such packets
//
// Pure. Times are in the steps of path_probes.h.
#pragma once

#include <stdint.h>

#define SOURCE_TEST_MISSES 4
#define SOURCE_TEST_PAUSE_STEPS 20u
#define SOURCE_TEST_DOUBLINGS 5

enum source_verdict : uint8_t { SOURCES_UNTESTED, SOURCES_PASSED, SOURCES_FILTERED };

struct source_test { // sets have a bit for each source
	uint32_t paused_until;
	uint16_t arrived;
	uint16_t sent; // in the present round; 0: there is none
	uint16_t missing; // of the last round
	uint8_t n_misses; // rounds in a row
	uint8_t n_pauses;
	uint8_t cursor;
	enum source_verdict verdict;
};

// Begins a round, and returns the set of sources to send from, which is empty during a pause. An earlier round that was
// not ended counts for nothing.
uint16_t source_test_begin_round(struct source_test *t, uint32_t step);
void source_test_on_answer(struct source_test *t, uint32_t source);
void source_test_end_round(struct source_test *t, uint32_t step);

// Returns true if the next round should follow at once, because tenants' packets may be getting lost.
static inline bool source_test_is_urgent(const struct source_test *t)
{
	return t->verdict == SOURCES_PASSED && t->n_misses > 0;
}
