// The rivals that a manager has met lately. A rival counts only once it has lasted, because a leader that was just
// replaced, or a manager that is about to yield, looks like one for a moment. Pure.
//
// Full: further rivals are left out. One is enough to make `status` fail.
#pragma once

#include "common/model/lineage.h"

struct rival_entry {
	struct rival rival;
	uint64_t first_ms;
	uint64_t due_ms; // it counts from then on
	uint64_t expires_ms;
};

struct rival_table { // all 0 at first
	uint32_t n;
	struct rival_entry items[RIVALS_MAX];
};

// Records a meeting with a rival, and returns the milliseconds since the first one. The rival counts `delay_ms` after
// it was first met, and is dropped unless it is met again within `life_ms`.
uint64_t rival_table_note(struct rival_table *t, const struct rival *r, uint64_t now_ms, uint64_t delay_ms,
                          uint64_t life_ms);
void rival_table_remove(struct rival_table *t, const char *api);

// Copies the rivals that count by now into an array of RIVALS_MAX entries, and returns their number.
uint32_t rival_table_list(const struct rival_table *t, uint64_t now_ms, struct rival *ret_rivals);
