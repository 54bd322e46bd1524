// Reports to the leader which VIPs the mux holds, and which ones it has no means to announce
// (common/model/routes/announce.h).
// Threads: the control thread.
#pragma once

#include "common/io/node/node_config.h"
#include "mux/io/status.h"

// Fills status->announce, and completes status->arrivals. Call it after the BGP sessions were filled in. Lists stay
// empty if out of memory.
// In a brief status about one VIP, the lists cover only the next ANNOUNCE_HELD_MAX VIPs of its tenant, from that one
// on. Each run is then one VIP, and `held` has those that the mux announces now, also by BGP.
void announce_report_fill(struct node_status *status, const struct status_facts *f, const struct node_config *node);

// Reports one VIP that needs tunnels between the servers, if there is any, and counts the VIPs that stay at their
// holder.
void announce_report_tunnels(struct announce_status *a, const struct store *store);
