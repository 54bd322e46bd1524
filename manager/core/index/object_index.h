// From an address to the objects that have it, sorted by address, so that it also answers for a prefix.
//
// The objects are borrowed. Those of one address come in the order of memory, so a replicated decision must not depend on their order.
// All 0 is an empty index. Cost: O(log n), and about 45 bytes an entry. Threads: one owner.
#pragma once

#include "common/base/paged_array.h"
#include "common/model/ip_addr.h"

struct object_index {
	struct paged_array entries;
};

// A walk over some entries; valid until the index changes.
struct object_walk {
	const struct object_index *index;
	uint32_t next;
	struct ip_addr last;
};

void object_index_fini(struct object_index *x);

// Adds the object under this address, unless that entry exists already.
// Returns ERR_NO_MEMORY and changes nothing if out of memory.
NODISCARD int object_index_insert(struct object_index *x, const struct ip_addr *addr, const void *object);
// Removes the object's entry under this address, if there is one.
void object_index_remove(struct object_index *x, const struct ip_addr *addr, const void *object);

// Inserts (sign 1) or removes (sign -1) the object's entry under this address.
NODISCARD int object_index_link(struct object_index *x, const struct ip_addr *addr, const void *object, int sign);

// Returns one of the objects that have this address, or NULL if there is none.
const void *object_index_lookup(const struct object_index *x, const struct ip_addr *addr);

// Returns a walk over the objects that have this address.
struct object_walk object_index_at(const struct object_index *x, const struct ip_addr *addr);

// Returns a walk over the objects whose address lies in the prefix. For ::/0 and the like, this includes IPv4
// addresses, which ip_prefix_contains excludes.
struct object_walk object_index_within(const struct object_index *x, const struct ip_prefix *prefix);

// Returns the walk's next object, or NULL after the last one.
const void *object_walk_next(struct object_walk *walk);

// Returns the prefix's first address, under which the prefix is indexed.
struct ip_addr object_index_first_of(const struct ip_prefix *prefix);
