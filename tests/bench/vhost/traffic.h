// Sends packets from one NIC through a program to other NICs. driver.py calls these functions.
#pragma once

#include "tests/bench/vhost/nic.h"

struct traffic {
	struct nic *source;
	struct nic **sinks;
	uint32_t n_sinks;
	const struct nic_packet *packets; // are sent in a circle
	uint32_t n_packets;
	uint32_t next_idx;
	struct nic_inbox arrived;
};

// Sends n packets as fast as the program takes them, and returns when all have arrived or `timeout_ms` is over.
// A caller that shares the worker's CPU must have a real-time priority. It then preempts the worker before the ring
// runs dry, so the worker's CPU time holds no idle polling.
void traffic_saturate(struct traffic *t, uint32_t n, bool shares_cpu, uint32_t timeout_ms);

// Sends one packet after a silence, and returns the time until it arrives, in ns. Call it on another CPU than the
// worker's.
uint64_t traffic_time_packet(struct traffic *t, uint32_t silence_ms, uint32_t timeout_ms);

// Offers n packets after a silence, one each microsecond, and returns how many have found `ring_size` others waiting.
// Call it on another CPU than the worker's.
uint32_t traffic_count_overflow(struct traffic *t, uint32_t silence_ms, uint32_t n, uint32_t ring_size,
                                uint32_t timeout_ms);
