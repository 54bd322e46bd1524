// Where a worker notes the packets of a capture: copies of their first bytes as they came, and what became of them.
//
//   worker: burst comes --> capture_note each (copies what may be wanted) --> the packet path rewrites frames in place
//                       --> capture_settle each (looks at what it has become; keeps it, or not) --> ring --> control thread
//
// While no capture is on there is no tap, and a burst costs one test of a pointer. The ring has one writer and one reader; when it is full,
// packets are not noted, and counted. Nothing here waits.
// Memory: CAPTURE_RING_BYTES, and CAPTURE_BURST times what is kept of a packet, of which only what is used is ever touched.
// Threads: note and settle the worker; next and release the control thread; the rest before and after.
#pragma once

#include <stdatomic.h>

#include "common/packet/capture/filter.h"
#include "common/packet/drop.h"

#define CAPTURE_BURST 64
#define CAPTURE_RING_BYTES (4u << 20) // a power of two
#define CAPTURE_SNAPLEN_MAX 65535u

enum capture_verdict {
	CAPTURE_DROPPED, // `reason` says why
	CAPTURE_SENT, // to the uplink
	CAPTURE_DELIVERED, // to the port of a VM
	CAPTURE_ANSWERED, // by the node itself, in the place of whom it was for; `reason` may say why
	CAPTURE_TO_NODE, // it is for the node itself
	CAPTURE_HELD, // it waits, and goes on later
};

struct capture_outcome {
	enum capture_verdict verdict;
	enum drop_reason reason;
	uint16_t port; // with CAPTURE_DELIVERED, and CAPTURE_ANSWERED to a VM
	const uint8_t *frame; // as it leaves; NULL: it does not
	uint32_t n_bytes; // of it that may be read
};

struct capture_record {
	uint32_t n_all; // bytes in the ring; 0: the next one is at its beginning
	uint32_t n_bytes; // kept: they follow
	uint64_t time_us; // since 1970
	uint32_t length; // of the frame as it came
	uint16_t from_port; // as the program numbers them
	uint16_t to_port;
	uint8_t verdict;
	uint8_t reason;
	bool is_tunneled; // it left in one, to `tunnel`
	bool has_left; // `left` says between whom
	struct capture_ends left;
	uint8_t tunnel[IP6_ADDR_BYTES];
};

struct capture_note { // of a packet of the burst
	bool is_wanted; // maybe
	uint32_t found; // conditions that held when it came
	uint32_t length;
	uint32_t n_bytes;
};

// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): n_read has a cache line of its own
struct capture_tap {
	struct capture_filter filter;
	uint32_t snaplen; // bytes that are kept of a packet
	uint32_t stride; // of `copies`
	uint64_t time_us; // of the burst
	struct capture_note notes[CAPTURE_BURST];
	uint8_t *copies;
	uint8_t *ring;
	_Atomic uint64_t n_written; // bytes ever
	_Atomic uint64_t n_lost; // packets for which the ring had no room
	alignas(64) _Atomic uint64_t n_read; // the control thread's, as all before it is the worker's
};

// Creates a tap that keeps `snaplen` bytes of each matching packet, at most CAPTURE_SNAPLEN_MAX. Returns NULL if out of
// memory.
struct capture_tap *capture_tap_create(const struct capture_filter *filter, uint32_t snaplen);
// Frees the tap. Accepts NULL.
void capture_tap_destroy(struct capture_tap *t);

// Returns how many bytes of a frame capture_note wants to see, if the frame is that long.
static inline uint32_t capture_tap_looks_at(const struct capture_tap *t)
{
	return t->stride;
}

// Returns the buffer for packet `i` of the burst, in which the caller may assemble a frame that is in pieces.
static inline uint8_t *capture_tap_copy(struct capture_tap *t, uint32_t i)
{
	return t->copies + (size_t)i * t->stride;
}

// Copies packet `i` of a burst, before it is rewritten, if it may match the filter. The packet has `length` bytes, of
// which the first `n` are at `bytes`. `i` must be below CAPTURE_BURST.
void capture_note(struct capture_tap *t, uint32_t i, const uint8_t *bytes, uint32_t n, uint32_t length);

// Writes packet `i` of the burst into the ring with its outcome, if it matches the filter.
void capture_settle(struct capture_tap *t, uint32_t i, uint16_t from_port, const struct capture_outcome *outcome);

// Returns the record at position *at, oldest first, and advances *at. Returns NULL if there is none. The packet's bytes
// follow the record, and both stay valid until they are released.
const struct capture_record *capture_tap_next(struct capture_tap *t, uint64_t *at);
// Releases all records before position `at`, so that the worker can reuse their room.
void capture_tap_release(struct capture_tap *t, uint64_t at);
