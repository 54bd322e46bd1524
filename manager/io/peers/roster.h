// Who is subscribed: nodes by role and name, sorted, so that lookup is O(log n) and iteration is in order.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/wire/message.h"
#include "manager/core/index/object_index.h"

#define ROSTER_SCHEMAS 32

struct node;

struct roster {
	uint32_t n;
	uint32_t capacity;
	struct node **items; // muxes come first
	uint32_t n_muxes;
	uint32_t
		n_of_schema[ROSTER_SCHEMAS]; // nodes that know this one and no later one; the last counts all later ones, too
	struct object_index gateways; // from a router's address to the nodes that name it
};

extern const struct service roster_hooks;

void roster_fini(struct roster *r);

// NULL when no such node is subscribed.
struct node *roster_lookup(const struct roster *r, enum node_role role, const char *name);

// There must be none of this role and name. ERR_NO_MEMORY.
NODISCARD int roster_insert(struct roster *r, struct node *node);

// The newest schema that all of them know, and this program.
uint32_t roster_schema(const struct roster *r, uint32_t known);

// False: it is not in it.
bool roster_remove(struct roster *r, struct node *node);

// The first node that has this gateway; NULL: none.
const struct node *roster_find_gateway(const struct roster *r, const struct ip_addr *addr);
