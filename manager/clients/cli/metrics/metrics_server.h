// `anantactl metrics --listen`: Prometheus scrapes http://ADDRESS:PORT/metrics.
//
// One gathering at a time, and none within METRICS_SHARED_MS after the last (page_server.h), however many ask. It begins with the certificate as the
// files have it then, so a renewed one is used.
#pragma once

#include "manager/clients/api/metrics/metrics.h"
#include "manager/clients/cli/shell/command.h"

enum { METRICS_PORT = 7410, METRICS_SHARED_MS = 5000 };

// cluster_metrics_gather with the command's options. It complains about every failure but a missing leader.
NODISCARD enum status cluster_metrics_add(struct cli *cli, struct metrics *m, bool *ret_has_no_leader);

// "10.0.0.11", "10.0.0.11:9000", "2001:db8::1" or "[2001:db8::1]:9000". Ends only when it cannot begin, or by a signal.
NODISCARD enum status metrics_server_run(struct cli *cli, const char *address);
