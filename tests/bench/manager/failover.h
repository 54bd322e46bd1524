// manager-bench --failover N: all agents come back at once.
//
// N agents and two muxes subscribe; the leader is killed, or with --restart all managers are, and started anew. Meanwhile an operator changes
// a VIP twice a second, and a few of the hosts ask for SNAT ports without end.
#pragma once

#include "tests/bench/manager/options.h"

void failover_run(const struct bench_options *options);

// manager-bench --idle: what agents that have nothing to say cost the leader.
void idle_run(const struct bench_options *options);
