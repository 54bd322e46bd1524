// The burst path: what gate_ask and mux_pipeline_one do to each frame, done for many frames in stages (stages.h).
//
//   parse, key, hash --> entry --> access list, limits, share --> bucket and pin | lease | VM --> via --> outer header
//
// It forwards plain TCP and UDP of both families, whatever features their VIPs have. All other frames then take the scalar path, in their order.
// So do packets that find no DIP, exceed the MTU, or are for an endpoint that refuses. No frame changes its place in the array.
// A gateway's MAC or a pin that arrives in a burst may count only from the next burst on.
// All functions take up to MUX_BURST_MAX frames. Threads: the worker.
#pragma once

#include "mux/core/path/gate.h"
#include "mux/core/path/pipeline.h"

#define BURST_FRAMES 32 // the stages take so many at once

// So few stay in the caches of a core, and prefetching them would only cost time.
#define BURST_CACHED_ENTRIES 256
#define BURST_CACHED_BUCKETS (1U << 19)

#define BURST_STAGES_MIN 4 // fewer frames are faster on the scalar path
#define BURST_LONG_MIN 8 // so many frames fill a vector

// Implements burst_path_take for a worker that has vectors, which only x86-64 has. `t` must not be NULL.
uint32_t burst_vectors_take(struct gate *g, struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                            uint32_t n);
// Implements burst_path_take_short for a worker that has vectors, which only x86-64 has. `t` must not be NULL.
uint32_t burst_vectors_take_short(struct gate *g, struct mux_worker *w, const struct mux_tables *t,
                                  struct mux_frame *frames, uint32_t n);
// Implements gate_ask_burst for a worker that has vectors, which only x86-64 has. `t` must not be NULL.
uint64_t burst_vectors_ask(struct gate *g, struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                           uint32_t n);

// Implements burst_path_take and burst_path_take_short without vectors, one frame at a time.
uint32_t burst_path_take_scalar(struct gate *g, struct mux_worker *w, const struct mux_tables *t,
                                struct mux_frame *frames, uint32_t n);

// Gives each frame its verdict, and returns how many the gate refused. `g` may be NULL, and must be if `t` is.
static inline uint32_t burst_path_take(struct gate *g, struct mux_worker *w, const struct mux_tables *t,
                                       struct mux_frame *frames, uint32_t n)
{
#ifdef __x86_64__
	if (t != nullptr && w->settings.vectors != MUX_VECTORS_OFF)
		return burst_vectors_take(g, w, t, frames, n);
#endif
	return burst_path_take_scalar(g, w, t, frames, n);
}

// Gives each frame its verdict like burst_path_take. It is for fewer than BURST_LONG_MIN frames, where it is faster.
static inline uint32_t burst_path_take_short(struct gate *g, struct mux_worker *w, const struct mux_tables *t,
                                             struct mux_frame *frames, uint32_t n)
{
#ifdef __x86_64__
	if (t != nullptr && w->settings.vectors != MUX_VECTORS_OFF)
		return burst_vectors_take_short(g, w, t, frames, n);
#endif
	return burst_path_take_scalar(g, w, t, frames, n);
}

// Passes the frames through the gate only. Returns a bit for each frame that may enter.
uint64_t gate_ask_burst(struct gate *g, struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                        uint32_t n);

// Gives each frame its verdict from the pipeline only, without the gate.
static inline void mux_pipeline_burst(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                                      uint32_t n)
{
	(void)burst_path_take(nullptr, w, t, frames, n);
}
