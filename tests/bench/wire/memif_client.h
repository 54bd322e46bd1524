// The client's side of a memif: shared memory with rings of frames, whose other side is a DPDK program with a net_memif port (role=server).
//
// The client owns the memory, so that frames may lie in their slots from the beginning: to send one is to raise a ring's head, and no
// byte of it is copied on this side. Each queue has a ring each way, of MEMIF_SLOTS slots with a buffer of MEMIF_FRAME_BYTES.
// Threads: one.
// Source: the memif protocol, version 2.0, as DPDK's and VPP's drivers speak it.
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

#define MEMIF_SLOTS_LOG2 10
#define MEMIF_SLOTS (1u << MEMIF_SLOTS_LOG2)
#define MEMIF_FRAME_BYTES 2048
#define MEMIF_QUEUES_MAX 8

struct memif_slot {
	uint16_t flags;
	uint16_t region;
	uint32_t length;
	uint32_t offset; // of its buffer in the region
	uint32_t metadata;
};

_Static_assert(sizeof(struct memif_slot) == 16, "as the protocol has it");

// `head` is written by the client and `tail` by the server, whichever way the frames go.
struct memif_ring {
	uint32_t cookie;
	uint16_t flags;
	_Atomic uint16_t head;
	_Alignas(64) _Atomic uint16_t tail;
	_Alignas(64) struct memif_slot slots[];
};

_Static_assert(sizeof(struct memif_ring) == 128, "as the protocol has it");

struct memif_queue {
	struct memif_ring *out; // to the server: head is what was sent, tail what it has taken
	struct memif_ring *in; // from the server: head is what was offered to it, tail what it has filled
	uint8_t *out_frames; // MEMIF_SLOTS buffers
	uint8_t *in_frames;
	uint16_t n_taken; // of `in`: how far the client has read
};

struct memif_client {
	int socket;
	int memory_fd;
	int interrupts[2 * MEMIF_QUEUES_MAX + 1]; // nobody sends any: both sides poll
	uint32_t n_queues;
	uint32_t n_rings;
	uint8_t *memory;
	size_t n_bytes;
	struct memif_queue queues[MEMIF_QUEUES_MAX];
};

// Connects to the server's socket, waiting up to timeout_ms until it is there. ERR_IO with what went wrong.
NODISCARD int memif_client_connect(struct memif_client *c, const char *path, uint32_t n_queues, uint32_t timeout_ms,
                                   struct error *err);
void memif_client_close(struct memif_client *c);

static inline uint8_t *memif_out_frame(const struct memif_queue *q, uint16_t at)
{
	return q->out_frames + (size_t)(at % MEMIF_SLOTS) * MEMIF_FRAME_BYTES;
}

static inline const uint8_t *memif_in_frame(const struct memif_queue *q, uint16_t at)
{
	return q->in_frames + (size_t)(at % MEMIF_SLOTS) * MEMIF_FRAME_BYTES;
}
