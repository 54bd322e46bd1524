// The maps of a snapshot (config/config.h) and of its walls as they are written: open addressing, at most half full, slots of any kind.
//
// Only of snapshots that no worker reads. Cost of each call: constant, but for the growth to twice the slots.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

struct map_kind {
	size_t slot_bytes;
	bool (*is_used)(const void *slot);
	uint32_t (*start)(const void *slot); // where the search for what it holds begins
};

// One of a snapshot's maps, whatever it holds: they are all a mask, a number and slots.
struct map {
	const struct map_kind *kind;
	uint32_t *mask;
	uint32_t *n;
	void **slots;
};

#define MAP_OF(map_kind, m) ((struct map){ (map_kind), &(m)->mask, &(m)->n, (void **)&(m)->slots })

// Allocates the slots of an empty map, so that it can be searched. Returns 0 or ERR_NO_MEMORY.
NODISCARD int map_init(struct map m);

// Copies an item into the map. An item with the same key stays beside it. If out of memory, it returns ERR_NO_MEMORY
// and changes nothing.
NODISCARD int map_insert(struct map m, const void *item);

// Removes the item in slot i. Other items may move to close the gap.
void map_remove(struct map m, uint32_t i);
