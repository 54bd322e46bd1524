// The walls' part in a host's status: refusals by group, and the last ones of the VM whose interface was asked for.
// Threads: the control thread.
#pragma once

#include "common/wire/message.h"
#include "hostagent/dpdk/data_plane.h"

// Adds the refusals by group to the status, and the last refusals at status->interface. Omits them if out of memory.
void walls_status_fill(struct data_plane *dp, const struct agent_config *config, struct node_status *status);
