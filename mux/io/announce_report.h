// Tells the leader which VIPs the mux holds, and which ones it has no means to announce (common/model/routes/announce.h).
// Threads: the control thread.
#pragma once

#include "mux/io/status.h"

// Fills status->announce, and completes status->arrivals. Call it after the BGP sessions were filled in. Lists stay empty when memory is short.
void announce_report_fill(struct node_status *status, const struct status_facts *f);
