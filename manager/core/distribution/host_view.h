// The state as one host's agent sees it: the objects of the topics that the host follows (audiences.h), and what it has missed of them.
//
// A view is valid until the state changes. Cost: the topics of the host, plus the objects or changes that are listed.
#pragma once

#include "manager/core/state/cluster_state.h"

struct host_view {
	const struct cluster_state *state;
	const char *name;
	uint32_t schema; // that the agent knows
	const struct topic *host; // NULL: it follows nothing
};

struct host_view host_view_of(const struct cluster_state *s, const char *host, uint32_t schema);

// The last version that concerned the host.
uint64_t host_view_last_version(const struct host_view *v);

// The last version up to which an agent that holds `version` has missed nothing.
uint64_t host_view_reach(const struct host_view *v, uint64_t version);

// Append keys, in any order and perhaps twice: of all that the agent may need, and of all that may differ from `version`.
// ERR_NOT_FOUND: that is not known, so it needs a snapshot. ERR_NO_MEMORY. The list is the caller's to finish in any case.
NODISCARD int host_view_list_all(const struct host_view *v, struct touched_list *keys);
NODISCARD int host_view_list_missed(const struct host_view *v, uint64_t version, struct touched_list *keys);

// Does the agent need the object, if there is one?
bool host_view_needs(const struct host_view *v, const struct object_key *key);

// Must it at least know that this address is a DIP, or that any is?
bool host_view_needs_address(const struct host_view *v, const struct ip_addr *dip);
bool host_view_needs_any_address(const struct host_view *v);
