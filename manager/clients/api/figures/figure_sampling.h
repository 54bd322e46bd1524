// One round of the figures' history: asks all muxes and hosts for their counters, with a gateway's own certificate.
#pragma once

#include "manager/clients/api/figures/figure_history.h"
#include "manager/clients/rpc/client.h"

// A round stops behind so many, and then knows no sums of tenants and VIPs. After a round with too many nodes, the next
// one is selective (figure_history.h).
#define FIGURES_NODES_MAX 1024
#define FIGURES_ROWS_MAX 32768

// Queries the counters of all muxes and hosts, and adds them to the history as one round.
NODISCARD int figure_sampling_run(struct client *c, struct figure_history *h, uint64_t now_ms, struct error *err);
