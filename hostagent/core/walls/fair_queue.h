// Frames that wait for a full uplink, in one queue for each sender.
//
// The sender that has sent the fewest bytes goes next, and one that has just come counts as level with the last one served (start-time fair
// queueing: Goyal, Vin and Cheng, SIGCOMM 1996). When the room is used up, the sender that holds most of it loses its oldest frame. So a VM that
// sends less than its equal share loses nothing, and the others share the rest.
// Cost: a look at each sender that has frames waiting. Threads: the worker. Frames are the caller's pointers; all 0 is an empty queue.
#pragma once

#include <stdint.h>

#define FAIR_QUEUE_BUFFERS 256u // that all frames together may hold
#define FAIR_QUEUE_SENDERS 1025u

struct fair_frame {
	void *frame;
	uint32_t n_bytes;
	uint16_t n_buffers; // 1 or more
	uint16_t next; // the queue's own
};

struct fair_sender {
	uint64_t start; // of its next frame, in bytes
	uint32_t n_buffers; // 0: it has no frames
	uint16_t first;
	uint16_t last;
};

struct fair_queue {
	uint32_t n_buffers;
	uint64_t level; // the start of the frame that left last
	uint16_t n_waiting;
	uint16_t waiting[FAIR_QUEUE_BUFFERS + 1]; // senders with frames
	uint16_t n_used; // of `frames`, which counts from 1
	uint16_t free; // 0: none of those
	struct fair_frame frames[FAIR_QUEUE_BUFFERS + 2];
	struct fair_sender senders[FAIR_QUEUE_SENDERS];
};

// Appends a frame to its sender's queue. After each call, call fair_queue_evict until it returns NULL.
void fair_queue_put(struct fair_queue *q, uint16_t sender, struct fair_frame frame);

// Removes and returns a frame that the caller must drop, if more than `most_buffers` are held. Otherwise it returns
// NULL.
void *fair_queue_evict(struct fair_queue *q, uint32_t most_buffers);

// Returns the frame that is to be sent next, or NULL if there is none. The frame stays queued until fair_queue_pop.
void *fair_queue_peek(const struct fair_queue *q);
// Removes the frame that fair_queue_peek has returned, once it is sent, and charges its sender.
void fair_queue_pop(struct fair_queue *q);
