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

#include <stdbool.h>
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

// May the next large frame stay whole?
bool large_watch_allows(const struct large_watch *w, uint64_t now_ms);

// The guest was given a frame: whole, cut, or an ordinary one.
void large_watch_on_sent(struct large_watch *w, const uint8_t *frame, uint32_t n);

// After large_watch_on_sent: it was a large frame, and stayed whole.
void large_watch_on_whole(struct large_watch *w, const uint8_t *frame, uint32_t n, uint64_t now_ms);

// The guest has sent a frame.
void large_watch_on_received(struct large_watch *w, const uint8_t *frame, uint32_t n);
