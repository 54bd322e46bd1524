// Answers the leader's query about what becomes of a packet at this mux. Threads: the control thread.
#pragma once

#include "common/io/rpc/manager_link.h"
#include "mux/dpdk/workers.h"

// Answers an explain request from the leader. `tables` are those that the workers have, or NULL. `state` is the mux's
// state, as it is reported to the leader.
void explainer_on_request(struct manager_link *link, struct workers *workers, const struct mux_tables *tables,
                          const char *state, const struct message *request);
