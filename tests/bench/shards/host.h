// The agent's real loops, on one or two threads, with the VMs and flows of agent-bench.
#pragma once

#include <stdint.h>

// What arrives at a queue of the uplink. With two workers, the first serves the even VMs and the second the odd ones.
enum arrivals {
	NO_QUEUE,
	NOTHING,
	TO_ALL,
	TO_EVEN,
	TO_ODD,
	FLOOD, // SYNs of new flows to VM 0
	FLOOD_AND_ODD, // in turns
	N_ARRIVALS,
};

struct host_case {
	const char *name;
	const char *baseline;
	uint32_t n_workers;
	enum arrivals queues[2];
	const char *what;
};

struct host_result {
	double mpps; // to and from the VMs, without the flood
	double handed_over; // as a share of those packets
	uint64_t n_dropped;
};

// False: it has said why.
bool host_start(uint32_t n_flows);
struct host_result host_run(const struct host_case *c, uint32_t duration_ms);
