// The VMs on which all members of a network depend: the next hops of its routes, and the resolvers inside it.
#pragma once

#include "common/model/objects/store.h"

struct dependency {
	struct ip_addr dip;
	const struct network_route *route; // NULL: it is a resolver
};

// Iterates over the network's dependencies. Set *cursor to 0 first. Returns false after the last one.
bool dependencies_next(const struct network *network, uint32_t *cursor, struct dependency *ret_dependency);

// Returns the reason why the dependency gets no packets, such as "its VM is stopped". Returns NULL if it gets them, or
// if it is a resolver's VIP, which has findings of its own.
const char *dependency_problem(const struct store *store, const struct dependency *d);

bool dependencies_have_problem(const struct store *store, const struct network *network);
