// What `cluster status`, `mux show`, `host show`, `snat show` and `vip show` know, as metrics.
//
// Cost: docs/reference/performance.md. It asks the leader for the whole state, and every mux and host for its counters; a mux has those of 4,000
// VIPs at most.
// Threads: one at a time.
#pragma once

#include "manager/api/metrics/metrics.h"
#include "manager/cli/shell/command.h"

// Adds all that there is. STATUS_DONE: that is everything, and `ananta_up` is 1. Else it is 0, and only the managers that answer have metrics. Why is said by
// cli_complain, or by *ret_has_no_leader. STATUS_USAGE: the managers' addresses or the certificate are of no use.
NODISCARD enum status cluster_metrics_add(struct cli *cli, struct metrics *m, bool *ret_has_no_leader);
