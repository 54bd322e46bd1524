// The port entries of the endpoints of the machine and its VMs. By one of them the filters carry each flow that has its
// *permit*:
//
//   they open a flow themselves          if the stages would open it for any usual client, without asking anyone
//   the worker permits any other flow     with a packet that it delivers, if the flow is translated as the entry says
//
// After a change of an endpoint's DIPs, a new datagram flow must first be looked for at the earlier owners of its
// bucket. That ends when the history no longer lists them there (explain/moved_scan.h).
// A permit ends with its entry, and when the worker ends its flow or must check it again (conntrack/flows.h).
// Threads: the worker of the host's shard.
#pragma once

#include <string.h>

#include "hostagent/core/path/cache/reach.h"
#include "hostagent/core/path/packet/frame.h"
#include "hostagent/core/path/state/state.h"

// Performs the dry run for a CACHE_SERVE entry, and fills in that entry. Returns the reason why the port can have none,
// or PUNT_NONE.
enum punt_reason services_decide(const struct agent *a, struct cache_dry_run *t);

// Fills in a port entry's address and ports from the configuration, and `ret_flow` with the port's tuple without a
// client. Returns false if the entry's DIP has no endpoint at that port.
bool services_find_translation(const struct agent *a, struct cache_entry *e, struct flow_tuple *ret_flow);

// Fills in a port entry's address and ports as the endpoint's kernel-only flows are translated (kernel_only.h).
// Returns false if there are no such flows.
bool services_find_kernel_only_translation(const struct agent *a, struct cache_entry *e);

static inline bool services_translate_alike(const struct cache_entry *a, const struct cache_entry *b)
{
	return a->ports == b->ports && memcmp(a->addr, b->addr, sizeof a->addr) == 0;
}

// Computes the address and the ports that a flow's packets get in the direction of `action`, as in a struct
// cache_entry.
void services_translate(const struct agent *a, const struct flow_tuple *t, enum cache_action action,
                        uint64_t ret_addr[2], uint32_t *ret_ports);

// Returns true if the flow's record has the present permit of its port entry.
bool services_has_permit(const struct agent *a, const struct flow_entry *flow);

// Adds the clients whose flows need more than translation to the punt list.
void services_fill_punt_lists(const struct agent *a, struct punt_list punt_lists[2]);

// Writes the permit for its flow, if there is one, into a frame that the worker delivers. It takes the place of the
// source MAC, and the frame must then leave by the machine's port, even if it is for a VM. Call it for each verdict.
void services_on_delivered(struct agent *a, const struct agent_packet *io);
