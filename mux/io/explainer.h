// Answers the leader's question what becomes of a packet at this mux. Threads: the control thread.
#pragma once

#include "common/io/rpc/manager_link.h"
#include "mux/dpdk/workers.h"

// `tables`: those that the workers have; NULL: none. `state`: the mux's, as the leader is told it.
void explainer_on_request(struct manager_link *link, struct workers *workers, const struct mux_tables *tables,
                          const char *state, const struct message *request);
