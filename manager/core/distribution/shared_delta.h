// Decides which muxes can take a delta that was made for another mux, so that the leader makes it only once.
//
// They must hold the same versions. Two kinds of objects also differ from mux to mux: a mark
// that names one mux, and a VIP whose advertisements are not for all. A delta that has such objects fits only the muxes
// that would get the same form of each, and only while the state has not moved on.
//
// Pure. Cost of a comparison: O(1), plus O(log n) for each of those objects.
#pragma once

#include "manager/core/distribution/distribution.h"

struct shared_delta {
	struct distribution before; // of the mux for which it was made
	struct distribution after;
	struct touched_list personal; // the objects that differ from mux to mux
	uint64_t variant; // a hash of the forms that they have in this delta
};

// Describes the delta `u`, which distribution_take_update has just made, and which took a mux from `before` to `after`.
// Returns ERR_NO_MEMORY if out of memory. The caller finishes *ret_delta either way.
NODISCARD int shared_delta_init(const struct distribution *before, const struct distribution *after,
                                const struct distribution_update *u, const struct store *store,
                                struct shared_delta *ret_delta);
void shared_delta_fini(struct shared_delta *delta);

// Returns true if the delta leads to the state's present versions.
bool shared_delta_is_current(const struct shared_delta *delta, const struct cluster_state *s);

// Returns true if this mux, which is due for an update, can take the delta.
bool shared_delta_fits(const struct shared_delta *delta, const struct distribution *d, const struct cluster_state *s);

// Records the delta as sent to a mux that it fits, as distribution_take_update would.
void shared_delta_take(const struct shared_delta *delta, struct distribution *d);
