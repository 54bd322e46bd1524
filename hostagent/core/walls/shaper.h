// The egress limits of DIPs: a GCRA for packets and one for bits (allowance.h), with a short queue in front of them.
//
// TCP cannot use a rate whose excess is simply dropped: it loses whole flights, and then waits for a timeout. So the excess waits in the
// sender's lane, and leaves at the rate of the limit. A lane drops new packets when
//   - its packets take SHAPER_DELAY_US to send, and are at least SHAPER_PACKETS_MIN, which TCP needs for a fast retransmit,
//   - they take SHAPER_DELAY_MAX_US, or
//   - it holds as many packets as there are free places, so that other lanes find room (dynamic thresholds).
//
// Cost: O(1) for a packet that passes, and a look at each busy lane whenever a packet is due.
// Threads: the worker. Frames are the caller's pointers; all 0 is an empty shaper that only drops.
#pragma once

#include <stdint.h>

#include "common/base/mono.h"
#include "common/packet/drop.h"

#define SHAPER_BURST_US 100000u
#define SHAPER_DELAY_US 50000u
#define SHAPER_DELAY_MAX_US 1000000u
#define SHAPER_PACKETS_MIN 8u
#define SHAPER_PACKETS 1024u // of all lanes together
#define SHAPER_LANES 2048u

// A time of allowance.h for each of the two limits.
struct shaper_times {
	uint64_t packets;
	uint64_t bits;
};

struct shaper_frame {
	void *frame;
	uint16_t lane;
	uint16_t to; // the caller's
	uint16_t next; // the shaper's own, as what follows
	struct shaper_times cost;
};

struct shaper_lane {
	struct shaper_times prices; // allowance_price and allowance_bits_price; 0: no limit
	struct shaper_times tat;
	struct shaper_times backlog; // the cost of the waiting packets
	struct mono_time closed_until; // so that the rest of a burst does not overtake a frame that is yet to be put
	uint16_t n;
	uint16_t first;
	uint16_t last;
};

struct shaper {
	bool has_queues; // the caller can keep frames
	uint16_t n; // waiting packets
	struct mono_time due; // none of them leaves earlier
	uint16_t n_busy;
	uint16_t busy[SHAPER_PACKETS]; // lanes with packets
	uint16_t n_used; // of `frames`, which counts from 1
	uint16_t free; // 0: none of those
	struct shaper_frame frames[SHAPER_PACKETS + 1];
	struct shaper_lane lanes[SHAPER_LANES];
};

// Returns the lane of a VM port, which has one for each family.
static inline uint16_t shaper_lane_of(uint16_t port, bool is_ip6)
{
	return (uint16_t)(2 * port + is_ip6);
}

static inline uint16_t shaper_port_of(uint16_t lane)
{
	return lane / 2;
}

struct shaper_request {
	uint16_t lane;
	struct shaper_times prices;
	uint32_t n_packets;
	uint32_t n_bytes; // of IP, in all of them
};

// Charges the packets and returns true if they may leave at once. Otherwise the caller asks shaper_refusal, and
// drops them or queues each one with shaper_put.
bool shaper_pass(struct shaper *s, const struct shaper_request *request, struct mono_time now);

// Returns the reason why the lane takes no further packet, or DROP_NONE if it has room.
enum drop_reason shaper_refusal(const struct shaper *s, uint16_t lane);

// Queues one packet of a request that did not pass. The lane must have room.
void shaper_put(struct shaper *s, struct shaper_frame frame, uint32_t n_bytes);

// Takes up to n packets that may leave now, each lane's in order, and returns how many.
uint32_t shaper_take(struct shaper *s, struct mono_time now, struct shaper_frame *ret_frames, uint32_t n);

// Gives back the next frame from or to a port that is not open, and returns NULL after the last one. A `to` from SHAPER_LANES / 2 on is no
// port. *cursor is 0 at first. shaper_take skips such frames.
void *shaper_cancel_next(struct shaper *s, const bool *port_is_open, uint32_t *cursor);
