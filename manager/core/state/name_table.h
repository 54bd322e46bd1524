// Structs that begin with a name (char[NAME_BYTES]), sorted by it. Each has memory of its own, so pointers to it stay valid.
// All 0 is an empty table. Cost: O(log n), plus moving pointers when a name comes or goes.
#pragma once

#include <stddef.h>
#include <stdint.h>

struct name_table {
	uint32_t n;
	uint32_t capacity;
	void **items;
};

void name_table_fini(struct name_table *t);

void *name_table_lookup(const struct name_table *t, const char *name);

// Returns the struct of this name, and inserts one if there is none. A new struct has `size` bytes, zeroed except for
// the name. Returns NULL if out of memory.
void *name_table_insert(struct name_table *t, const char *name, size_t size);

// Removes and frees the struct, which must be in the table.
void name_table_remove(struct name_table *t, void *item);
