// Carries ARP, ND and hellos between the first worker, which has the uplink, and the control thread, which runs the segment.
//
// Hellos so pass both threads, and stop when either hangs. Threads: each ring has one writer and one reader.
#pragma once

#include <stdatomic.h>
#include <stdint.h>
#include <string.h>

#define SEGMENT_FRAME_BYTES 1280
#define SEGMENT_RING_FRAMES 2048 // a power of two

struct segment_frame {
	uint32_t len;
	uint8_t data[SEGMENT_FRAME_BYTES];
};

struct segment_ring {
	_Atomic uint32_t n_written;
	// The number of a frame in items[0]. An empty ring starts there again, so a calm segment touches only a few pages.
	uint32_t origin;
	struct segment_frame items[SEGMENT_RING_FRAMES];
	_Atomic uint32_t n_read;
};

static inline uint32_t segment_ring_room(const struct segment_ring *r)
{
	return SEGMENT_RING_FRAMES - (atomic_load_explicit(&r->n_written, memory_order_relaxed) -
	                              atomic_load_explicit(&r->n_read, memory_order_acquire));
}

// Copies a frame into the ring. Returns false if the ring is full. It truncates a frame that is too long, which its
// parser then refuses unless the rest was padding.
static inline bool segment_ring_put(struct segment_ring *r, const uint8_t *data, uint32_t len)
{
	const uint32_t n = atomic_load_explicit(&r->n_written, memory_order_relaxed);
	const uint32_t room = segment_ring_room(r);
	if (room == 0)
		return false;
	if (room == SEGMENT_RING_FRAMES) // the reader does not use the origin of an empty ring
		r->origin = n;
	struct segment_frame *frame = &r->items[(n - r->origin) % SEGMENT_RING_FRAMES];
	frame->len = len < SEGMENT_FRAME_BYTES ? len : SEGMENT_FRAME_BYTES;
	memcpy(frame->data, data, frame->len);
	atomic_store_explicit(&r->n_written, n + 1, memory_order_release);
	return true;
}

// Takes the oldest frame from the ring. Returns false if the ring is empty.
static inline bool segment_ring_take(struct segment_ring *r, struct segment_frame *ret_frame)
{
	const uint32_t n = atomic_load_explicit(&r->n_read, memory_order_relaxed);
	if (n == atomic_load_explicit(&r->n_written, memory_order_acquire))
		return false;
	*ret_frame = r->items[(n - r->origin) % SEGMENT_RING_FRAMES];
	atomic_store_explicit(&r->n_read, n + 1, memory_order_release);
	return true;
}
