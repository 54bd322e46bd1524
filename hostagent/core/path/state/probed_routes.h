// What muxes' probes show of the routes of DIPs that have moved here (local/mux_probe.h). The control thread collects it (moves/moves.h).
//
// A mux sends its next probe to the DIP that the last answer named. If it asks the host itself instead, with a small one, it has lost two.
// DIPs share the notes by a hash, and the last one takes the place. Threads: the worker's.
#pragma once

#include "common/model/limits.h"
#include "hostagent/core/config/config.h"

struct route_note {
	struct addr_ref dip;
	uint32_t n_lost; // times that a mux has not reached it
	bool is_direct; // a probe has come that no host forwarded
};

struct probed_routes {
	uint32_t cursors[2][2]; // count through the DIPs that muxes are told to probe: by family, and size of the probe
	struct addr_ref named[LIMIT_MUXES][2]; // to each mux last, by family
	// The DIP at which a probe has last arrived, by family. A mux that has lost its probes is sent there, so that a few
	// DIPs without a route do not make it give up the whole host.
	struct addr_ref reached[2];
	struct route_note notes[AGENT_PORTS_MAX];
};

// Returns the slot for the DIP's note, which may hold the note of another DIP.
static inline struct route_note *probed_routes_slot(struct probed_routes *r, struct addr_ref dip)
{
	return &r->notes[addr_map_start(dip) % AGENT_PORTS_MAX];
}

// Returns the DIP's note. If the slot holds another DIP's, it starts an empty one in its place.
static inline struct route_note *probed_routes_note(struct probed_routes *r, struct addr_ref dip)
{
	struct route_note *note = probed_routes_slot(r, dip);
	if (!addr_ref_equal(note->dip, dip))
		*note = (struct route_note){ .dip = dip };
	return note;
}

// Returns and clears the DIP's note, which covers the time since the last call.
static inline struct route_note probed_routes_take(struct probed_routes *r, struct addr_ref dip)
{
	struct route_note *slot = probed_routes_slot(r, dip);
	const struct route_note note = *slot;
	if (!addr_ref_equal(note.dip, dip))
		return (struct route_note){};
	*slot = (struct route_note){};
	return note;
}
