// Ports that stand for a NIC's queues and for VMs, so that two CPUs suffice for two workers. Receiving copies a prepared frame into a
// buffer, and sending frees it. Real ports cost more, which makes the hand-over weigh less than it does here.
#pragma once

#include "common/dpdk/frame_port.h"
#include "hostagent/dpdk/shards/inbox.h"

struct tape_frame {
	uint8_t bytes[79];
	uint8_t len;
};

// Frames that a port receives again and again.
struct tape {
	uint32_t n;
	struct tape_frame *frames;
};

struct tape_port {
	alignas(128) struct frame_port port;
	const struct tape *tape; // NULL: it receives nothing
	bool is_vm; // it answers each frame with one, in full bursts
	const struct inbox *next; // a queue waits while this inbox is behind, so the rate is one without loss; or NULL
	uint32_t shard;
	uint32_t at;
	uint64_t n_received;
	uint64_t n_sent;
};

extern const struct frame_port_ops tape_port_ops;
