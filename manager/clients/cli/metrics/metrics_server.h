// `anantactl metrics --listen`: Prometheus scrapes http://ADDRESS:PORT/metrics.
//
// One gathering at a time, and none within METRICS_SHARED_MS after the last (page_server.h), however many ask. It begins with the certificate as the
// files have it then, so a renewed one is used.
#pragma once

#include "manager/clients/api/metrics/metrics.h"
#include "manager/clients/cli/shell/command.h"

enum { METRICS_PORT = 7410, METRICS_SHARED_MS = 5000 };

// Adds the cluster's metrics to `m`, by cluster_metrics_gather with the command's options. It prints an error for every
// failure except a missing leader.
NODISCARD enum status cluster_metrics_add(struct cli *cli, struct metrics *m, bool *ret_has_no_leader);

// Serves the metrics over HTTP at `address`: "10.0.0.11", "10.0.0.11:9000", "2001:db8::1" or "[2001:db8::1]:9000". It
// returns only if it cannot start, and otherwise runs until a signal ends the process.
NODISCARD enum status metrics_server_run(struct cli *cli, const char *address);
