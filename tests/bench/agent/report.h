// What agent-bench prints.
#pragma once

#include "tests/bench/agent/options.h"
#include "tests/bench/common/samples.h"

// Cycles per packet.
struct bench_figures {
	struct samples path;
	struct samples ordinary; // of direct paths: the same packets of flows that go by muxes; else there are none
	double mean; // of the path, with what expiry took
	uint64_t n_expired;
	double bytes_per_flow;
};

// Sorts them.
void bench_report(const struct bench_options *o, struct bench_figures *f);
