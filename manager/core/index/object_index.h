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

// Inserting what is there and removing what is not are fine. ERR_NO_MEMORY changes nothing.
NODISCARD int object_index_insert(struct object_index *x, const struct ip_addr *addr, const void *object);
void object_index_remove(struct object_index *x, const struct ip_addr *addr, const void *object);

// Inserts (sign 1) or removes (sign -1).
NODISCARD int object_index_link(struct object_index *x, const struct ip_addr *addr, const void *object, int sign);

// One of the objects that have the address; NULL: none.
const void *object_index_lookup(const struct object_index *x, const struct ip_addr *addr);

struct object_walk object_index_at(const struct object_index *x, const struct ip_addr *addr);

// Of ::/0 and the like this includes IPv4 addresses, which ip_prefix_contains excludes.
struct object_walk object_index_within(const struct object_index *x, const struct ip_prefix *prefix);

// NULL after the last one.
const void *object_walk_next(struct object_walk *walk);

// The address under which a prefix is indexed.
struct ip_addr object_index_first_of(const struct ip_prefix *prefix);
