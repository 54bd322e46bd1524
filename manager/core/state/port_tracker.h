// Finds out which outbound ports a command assigns and releases, and who holds them (common/model/port_use.h).
//
// While a command is applied, the tracker notes what a DIP holds just before anything about it changes. At the end it
// compares those notes with the new state. Not replicated. Cost: O(n log n) in the DIPs that the command changes.
#pragma once

#include "common/model/objects/object.h"
#include "common/model/port_use.h"

struct cluster_state;

struct port_tracker {
	bool is_on;
	uint32_t n;
	uint32_t capacity;
	struct port_note *notes;
};

// Frees the notes, and turns the tracker off.
void port_tracker_fini(struct port_tracker *w);

// Notes the holders that this change may affect. Call it before the change is applied. Returns ERR_NO_MEMORY if out of
// memory.
NODISCARD int port_tracker_note(struct cluster_state *s, const struct change *c);

// Appends the command's releases and assignments to `uses`, whose items the caller frees. Call it when the command is
// complete. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int port_tracker_collect(struct cluster_state *s, bool have_leases_changed, struct port_use_list *uses);
