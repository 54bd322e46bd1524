// The state as one host's agent sees it: the objects of the topics that the host follows (audiences.h), and what it has missed of them.
//
// A view is valid until the state changes. Cost: the topics of the host, plus the objects or changes that are listed.
#pragma once

#include "manager/core/state/cluster_state.h"

struct host_view {
	const struct cluster_state *state;
	const char *name;
	const struct topic *host; // NULL: it follows nothing
};

struct host_view host_view_of(const struct cluster_state *s, const char *host);

// Returns the last version that concerned the host.
uint64_t host_view_last_version(const struct host_view *v);

// Returns the last version up to which an agent that holds `version` has missed nothing.
uint64_t host_view_reach(const struct host_view *v, uint64_t version);

// Appends the keys of all objects that the agent may need, in any order and possibly twice.
// Returns ERR_NO_MEMORY if out of memory. The caller frees the list in any case.
NODISCARD int host_view_list_all(const struct host_view *v, struct touched_list *keys);
// Appends the keys of all the agent's objects that may have changed since `version`, in any order and possibly twice.
// Returns ERR_NOT_FOUND if these are not known, so that the agent needs a snapshot, and ERR_NO_MEMORY if out of memory.
// The caller frees the list in any case.
NODISCARD int host_view_list_missed(const struct host_view *v, uint64_t version, struct touched_list *keys);

// Returns true if the agent needs the object with this key, provided that the object exists.
bool host_view_needs(const struct host_view *v, const struct object_key *key);

// Returns true if the agent must at least know that this address is a DIP.
bool host_view_needs_address(const struct host_view *v, const struct ip_addr *dip);
