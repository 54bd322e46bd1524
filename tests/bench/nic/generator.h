// Sends UDP to the VIPs of tests/bench/card at a given rate, and counts the frames that return. It also answers ARP as the mux's router.
// Threads: the main one calls these. A trial runs a worker on each queue of the port.
#pragma once

#include "common/dpdk/port.h"

struct trial {
	struct mac to;
	uint32_t frame_bytes; // without the frame check sequence
	uint32_t added_bytes; // by the other machine
	uint32_t pps; // 0: as many as possible
	uint32_t ms;
	uint32_t tag; // ends each frame, so that late frames of another trial do not count
};

struct trial_counts {
	uint64_t sent;
	uint64_t returned;
};

struct generator {
	const struct dpdk_eal *eal;
	const struct dpdk_port *port;
	be32 address;
};

struct trial_counts generator_run(const struct generator *g, const struct trial *trial);

// Answers ARP between trials.
void generator_idle(const struct generator *g);
