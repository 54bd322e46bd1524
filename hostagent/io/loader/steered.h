// Configures a shared uplink (common/bpf/loader/shared_uplink.h) with the agent's addresses and flows. Without a shared
// uplink, nothing happens.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink_listeners.h"
#include "common/bpf/loader/shared_uplink.h"
#include "hostagent/core/config/config.h"
#include "hostagent/core/config/config_change.h"
#include "hostagent/core/flows/flow_table.h"

// Copies the machine's connections from a restored flow table into the filters' records. Call it before a worker owns
// the table.
void steered_restore_flows(struct filter_set *s, const struct node_config *node, const struct flow_table *flows);

// Copies the machine's connections from a restored flow table into the filters' records, given the result of
// netlink_list_unacknowledged, which it sorts. `s` must not be NULL.
void steered_restore_flows_with(struct filter_set *s, const struct node_config *node, const struct flow_table *flows,
                                struct tcp_sockets *unacknowledged);

// Returns the addresses that reach the host without a tunnel to its own address, or NULL if out of memory. The caller
// frees the list with memory_free.
struct ip_prefix *steered_list_addresses(const struct agent_config *c, uint32_t *ret_n);

// Updates the filters' VIPs and addresses after a change of the configuration. Call it before the worker gets `config`.
// `has_vms` says that the change concerns this host's VMs. Returns 0 or ERR_NO_MEMORY.
NODISCARD int steered_follow(struct shared_uplink *u, const struct store *store, const struct agent_config *config,
                             const struct config_change *change, bool has_vms);
