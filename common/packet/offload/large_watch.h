// Finds out whether a guest still accepts large frames. Linux turns them off when an XDP program is loaded, and drops those that come.
// QEMU does not tell a vhost-user backend, so the watch follows one large frame at a time, the sample: either the guest acknowledges it, or
// its sender repeats it.
//
//            two samples in a row are repeated            the pause is over
//   WHOLE ----------------------------------> CUT <---------------------------> TRIAL: only the sample stays whole
//     ^                                            it is repeated: a longer pause  |
//     +---------------------------- it is acknowledged ----------------------------+
//
// The pauses last 1 s, 8 s, and then 64 s. Losses of another cause can start one, which costs only speed.
//
// Pure; one thread. A watch starts as zeros. A frame is given as its first n bytes.
#pragma once

#include <stdint.h>

#define LARGE_WATCH_LOSSES 2
#define LARGE_WATCH_SAMPLE_MS 2000 // then another frame replaces a sample of which nothing was heard

struct large_watch {
	bool has_sample; // without one, the watch need not see any frames
	uint8_t n_lost; // samples in a row
	uint32_t seq; // of the sample's first byte
	uint64_t flow;
	uint64_t sampled_ms;
};

static inline bool large_watch_is_cutting(const struct large_watch *w)
{
	return w->n_lost >= LARGE_WATCH_LOSSES;
}

// Returns true if the next large frame may go to the guest uncut.
bool large_watch_allows(const struct large_watch *w, uint64_t now_ms);

// Inspects a frame that was given to the guest, whether large, cut or ordinary. If the frame repeats the sample, the
// sample counts as lost.
void large_watch_on_sent(struct large_watch *w, const uint8_t *frame, uint32_t n);

// Makes a large frame that stayed whole the new sample, if one is needed. Call it after large_watch_on_sent.
void large_watch_on_whole(struct large_watch *w, const uint8_t *frame, uint32_t n, uint64_t now_ms);

// Inspects a frame from the guest. If it acknowledges the sample, large frames stay whole from now on.
void large_watch_on_received(struct large_watch *w, const uint8_t *frame, uint32_t n);
