// Which shard serves which VM (docs/adr/023-shards.md). All shards read one configuration, and this is part of it.
//
// All DIPs of a port share its shard, and a port keeps its shard for as long as it has a DIP. A new port takes the shard that one of its DIPs had
// before, so that the DIP's flows and leases stay where they are. Otherwise it takes the shard with the fewest ports.
// A DIP therefore changes its shard only by joining a port that has other DIPs, or after it has left the host, when
// another VM gets its block of the outside address.
// Threads: the control thread places a configuration before a worker reads it.
#pragma once

#include "hostagent/core/config/config.h"

#define HOST_SHARD 0 // it also serves the host: the tap, the gateways, the machine's port, pins and muxes' probes
#define NO_SHARD UINT8_MAX

// Assigns the configuration's ports, moves and blocks of the outside address to shards. Call it after each
// agent_config_create and agent_config_update. `previous` is the configuration in use, or NULL.
void agent_config_place(struct agent_config *c, const struct agent_config *previous, uint32_t n_shards);

// Completes the assignment to shards for a caller that has set shard_of_port itself, with NO_SHARD for the ports that
// may go anywhere. `previous` is the configuration in use, or NULL.
void agent_config_place_rest(struct agent_config *c, const struct agent_config *previous, uint32_t n_shards);

// Returns the shard of a DIP or via that is here or moves. Returns HOST_SHARD for any other address, and if `c` is
// NULL.
uint32_t agent_config_shard_of(const struct agent_config *c, struct addr_ref addr);
