// Kick moderation: while a VM carries a bulk stream, its port is polled by a timer. A kick for each frame costs the guest an exit, and spinning takes a
// core that the guest may need.
//
// A stream is MODERATION_LAP_BYTES of large frames in one direction, with only bare ACKs in the other. Any other frame against the stream ends it,
// so requests and their responses are not moderated. A pause lasts as long as a batch took to arrive in the last lap, so fast streams fill no ring.
// Pure. A zeroed struct is ready.
#pragma once

#include <stdint.h>

#define MODERATION_LAP_BYTES (4u << 20)
#define MODERATION_BATCH_BYTES (256u << 10) // a quarter of what a default receive ring holds
#define MODERATION_BATCH_FRAMES 32
#define MODERATION_PAUSE_MIN_US 10
#define MODERATION_PAUSE_MAX_US 250
#define MODERATION_PAUSES 6 // after the last large frame, before the port waits for a kick

enum moderation_way { MODERATION_NO_WAY, MODERATION_TO_VM, MODERATION_FROM_VM };

struct moderation {
	enum moderation_way way; // of the large frames
	uint32_t pause_us; // 0: there is no stream
	uint32_t n_pauses_left;
	uint32_t lap_bytes;
	uint64_t lap_frames;
	uint64_t lap_begun_us;
};

// Counts a large frame, and recomputes the pause after each MODERATION_LAP_BYTES in one direction.
void moderation_on_large(struct moderation *m, enum moderation_way way, uint32_t n_bytes, uint64_t now_us);

// Returns true if the caller must report ordinary frames with moderation_on_ordinary.
static inline bool moderation_is_watching(const struct moderation *m)
{
	return m->way != MODERATION_NO_WAY;
}

// Counts a frame that is not large. One that goes against the stream ends it, unless it is a bare ACK. The frame is not
// changed.
void moderation_on_ordinary(struct moderation *m, enum moderation_way way, uint8_t *frame, uint32_t len);

static inline bool moderation_has_stream(const struct moderation *m)
{
	return m->pause_us > 0;
}

// Returns the microseconds until the next poll of an empty ring, or 0 if the port must wait for a kick. Each call uses
// up one pause.
uint32_t moderation_take_pause(struct moderation *m);
