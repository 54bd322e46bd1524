// Counts the usage of each VM at its port (docs/internals/usage.md), so that every path through the core counts once.
//
// A frame from a VM is measured before the core translates it, and counts if the core lets it pass. A frame for a VM
// counts when the port has taken it. Threads: the worker that owns the port.
#pragma once

#include "hostagent/dpdk/loop.h"

// In ol_flags: a router of the VM's private network has forwarded this frame, whatever its source says.
#define FRAME_IS_ROUTED (FRAME_IS_CHECKED >> 1)

// A VM's frame as it was before the core.
struct usage_note {
	uint32_t n_packets; // 0: it does not count
	uint32_t n_bytes;
	uint32_t frame_bytes;
	uint16_t port;
	uint8_t zone; // enum usage_zone
	bool has_route; // the VM's private network has a route to the destination
};

// Measures a frame from the VM at `port`, after any swap of private addresses.
void loop_usage_note(const struct loop *l, const struct rte_mbuf *m, uint16_t port, struct usage_note *ret_note);

// Carries out the verdict on a VM's frame as loop_settle does, and counts the packets that pass.
void loop_usage_settle(struct loop *l, struct agent_packet *p, struct rte_mbuf *m, struct mono_time since,
                       const struct usage_note *note);

// Notes the zone of each frame for a VM in its buffer. Call it before any swap of private addresses.
void loop_usage_classify(const struct loop *l, struct rte_mbuf *const *frames, uint16_t n);

// The frames for one VM in each zone. The last element has those that do not count.
struct usage_sums {
	struct usage_volume of[USAGE_ZONES + 1];
};

// Sums classified frames for a VM.
struct usage_sums loop_usage_sum(struct rte_mbuf *const *frames, uint16_t n);

// Counts the frames that were offered to a port, less those that it has refused. Returns how many packets it took.
uint32_t loop_usage_count_delivered(struct loop *l, uint16_t port, const struct usage_sums *offered,
                                    const struct usage_sums *refused);
