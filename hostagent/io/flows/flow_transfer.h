// Takes the flows of a DIP to another shard while the workers run. That is rare: the DIP has joined an interface that has other DIPs, or the
// configuration that the agent saved before a crash lacked it.
// Threads: the control thread, which waits for the workers a portion at a time.
#pragma once

#include "hostagent/dpdk/data_plane.h"

// Moves the flows of each DIP whose shard has changed. Call it just after the workers have switched from the
// configuration `before`.
void flow_transfer_follow(struct data_plane *dp, const struct agent_config *before, struct addr_handles *handles);
