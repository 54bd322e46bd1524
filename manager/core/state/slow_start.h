// Slow start: a DIP that joins others at an endpoint with slow_start_s comes to its weight in SLOW_START_STEPS steps, each a generation.
//
//   begins      when a DIP becomes eligible beside DIPs that were so already, at 1/5 of its weight; 5/5 is reached after slow_start_s
//   flapping    the start is remembered for twice slow_start_s, and its clock runs on while the DIP is not eligible
//   room        there is always room for a step, since generations merge. In old logs, steps use only the first half of
//               GENERATIONS_MAX, and never push a generation out
//
// The weights of a generation are those of the configuration times SLOW_START_STEPS, as far as LIMIT_WEIGHT lets them be; Maglev
// tables depend on their ratios only. Pure and deterministic. Cost: the endpoint's DIPs, and the VIP's generations.
#pragma once

#include "common/model/history.h"
#include "common/model/vip.h"

struct slow_start_facts {
	const struct vip_config *vip;
	const struct endpoint *endpoint;
	const struct vip_history *before; // NULL: none
	const struct generation *serving; // DIPs that join these start slowly; NULL: none does
	bool has_room; // however long the history is
	uint64_t now_ms;
};

// Fills `h`, which has no starts yet, with the slow starts that apply now, and sets the weights of the next
// generation's members. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int slow_start_apply(const struct slow_start_facts *facts, struct endpoint_history *h,
                               struct generation *next);

// Returns the time at which slow_start_apply next has work for this endpoint of the history, or UINT64_MAX for never.
uint64_t slow_start_due_ms(const struct vip_config *vip, const struct vip_history *history,
                           const struct endpoint_history *h);
