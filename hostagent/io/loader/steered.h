// Tells a shared uplink (common/bpf/loader/shared_uplink.h) which packets are the agent's. Without one, nothing happens.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink_listeners.h"
#include "common/bpf/loader/shared_uplink.h"
#include "hostagent/core/config/config.h"
#include "hostagent/core/config/config_change.h"
#include "hostagent/core/flows/flow_table.h"

// Hands over the machine's connections of a restored table, before a worker owns it.
void steered_restore_flows(struct steering *s, const struct node_config *node, const struct flow_table *flows);

// The same with the result of netlink_list_unacknowledged, which it sorts. `s` is not NULL.
void steered_restore_flows_with(struct steering *s, const struct node_config *node, const struct flow_table *flows,
                                struct tcp_sockets *unacknowledged);

// Call it before the worker gets `config`. `has_vms`: the change concerns this host's VMs. ERR_NO_MEMORY.
NODISCARD int steered_follow(struct shared_uplink *u, const struct store *store, const struct agent_config *config,
                             const struct config_change *change, bool has_vms);
