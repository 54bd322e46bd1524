// The ports that the filters *reach*: that of the machine, and those of the VMs whose interfaces have a filter
// (docs/internals/vms-in-the-kernel.md). Each entry of the flow cache belongs to one of them.
// All functions but the first two need a configuration. Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/state/state.h"

// Returns the reference of an address of 16 bytes, or 0 if the agent can have none for it.
struct addr_ref reach_ref_of(const struct agent *a, const void *addr);

// Returns true if the worker can read records, which needs a configuration and an open port for the machine.
static inline bool reach_has_machine(const struct agent *a)
{
	return a->config != nullptr && a->config->machine_port != AGENT_NO_PORT && a->port_is_open[a->config->machine_port];
}

// Returns true if the port's frames pass the filters. Its VM may still get no entries.
static inline bool reach_has_port(const struct agent *a, uint16_t port)
{
	return port == a->config->machine_port || a->links[port].index != 0;
}

// Returns true if the host has a port besides the machine's.
static inline bool reach_has_vms(const struct agent *a)
{
	const uint16_t port = a->config->machine_port;
	const uint32_t *of_machine = a->config->dips_of_port[port];
	return a->config->n_dips > (uint32_t)(of_machine[0] != 0) + (of_machine[1] != 0);
}

// Returns true if the filters may carry the packets of this DIP. They leave a member of a private network to the
// worker, and also a VM during its move.
bool reach_has_dip(const struct agent *a, struct addr_ref dip);

// Returns the flow of the packets with this key of CACHE_UNWRAP or CACHE_REPLY, or NULL.
const struct flow_entry *reach_find_flow(const struct agent *a, const struct cache_key *key);

// Returns the whole VIP that is or contains this address of 16 bytes, or NULL.
const struct agent_whole *reach_find_whole(const struct agent *a, const void *addr);

// Returns the DIP that has this address of 16 bytes as its own, as its via or as its whole VIP, or 0 if none has.
struct addr_ref reach_find_dip_behind(const struct agent *a, const void *addr);

// Returns the DIP that would get or send the packets with this key, or 0 if there is none.
struct addr_ref reach_find_dip(const struct agent *a, const struct cache_key *key);

// Begins a dry run: writes the DIP's port into the cookie, and its VM's interface into the entry. Returns the reason
// why the DIP can have no such entry, or PUNT_NONE.
enum punt_reason reach_name_port(const struct agent *a, struct addr_ref dip, struct cache_dry_run *t);

// Returns the length of the longest packet that the port takes.
static inline uint16_t reach_mtu(const struct agent *a, uint16_t port)
{
	return a->port_mtu[port] != 0 ? a->port_mtu[port] : a->uplink_mtu;
}
