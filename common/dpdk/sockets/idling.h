// Chooses what a worker does after an empty loop iteration, if its ports can wake it. Such a worker usually shares its
// core with the programs whose packets it carries.
//
//   traffic                           step    reason
//   sparse                            sleep   polling would find nothing
//   single frames in quick succession yield   waking an idle core costs more than forwarding a frame, and the receiver may need this core
//   heavy: many frames per iteration  nap     senders need not wake the worker, and finish their batches before it runs
//
// A worker that yields or naps does not preempt other threads, so a thread that computes can keep it waiting for a time slice. The worker therefore
// measures each such step. When late returns have used up their allowance, it sleeps instead, until they are a small share of the time again.
// On a shared uplink the machine has other work for its cores, so the worker sleeps where it would yield.
// Pure. A zeroed struct is ready.
#pragma once

#include <stdint.h>

#include "common/base/mono.h"

#define IDLING_YIELDS_US 150 // the worker yields for this long after a frame, if the last gap was shorter
#define IDLING_YIELD_LATE_US 200
#define IDLING_NAP_US 50
#define IDLING_NAPS 16 // in a row, before the worker sleeps
#define IDLING_NAP_LATE_US 2000
#define IDLING_LAP_US 10000 // traffic is heavy after a lap with
#define IDLING_HEAVY_TURNS 4 // this many iterations
#define IDLING_HEAVY_FRAMES 8 // of at least this many frames
#define IDLING_LATE_SHARE 16 // late returns take at most one part in this many of the time,
#define IDLING_ALLOWANCE_US 8000 // beyond this allowance

enum idling_step { IDLING_POLL, IDLING_YIELD, IDLING_NAP, IDLING_SLEEP };

struct idling {
	bool never_yields; // set before the first iteration
	enum idling_step step; // the last one
	struct mono_time stepped;
	bool is_in_gap;
	bool was_gap_short;
	struct mono_time gap_begun;
	uint32_t n_naps; // in this gap
	bool is_heavy;
	uint32_t n_heavy_iterations; // in this lap
	bool has_large_frames; // likewise
	struct mono_time lap_begun;
	struct mono_time yields_repaid; // when the late returns so far will be within their share
	struct mono_time naps_repaid;
};

// Records a large frame, so that this lap does not count as heavy. Large frames are batches already, and naps would
// only slow their stream.
static inline void idling_on_large_frame(struct idling *i)
{
	i->has_large_frames = true;
}

// Returns true if traffic was not heavy in the last lap, and has not been so far in this one.
static inline bool idling_is_light(const struct idling *i)
{
	return !i->is_heavy && i->n_heavy_iterations < IDLING_HEAVY_TURNS;
}

// Records a loop iteration and its number of frames. Call it after each one. `begun` is the time at its start.
void idling_on_turn(struct idling *i, uint32_t n_frames, struct mono_time begun);

// Chooses whether the worker polls, yields, naps or sleeps after the last recorded iteration. A worker that polls
// anyway does not call it.
enum idling_step idling_take_step(struct idling *i);
