// One reading of a NIC's receive counters.
#pragma once

#include <stdint.h>

struct nic_counts {
	uint64_t read_ms; // CLOCK_MONOTONIC; 0: there was no reading yet
	uint64_t n_received;
	uint64_t n_missed; // packets for which the NIC had no room
};
