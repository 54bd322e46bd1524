// Lets a worker add a round to the history of figures in each of its steps, whether or not anybody looks at a chart.
//
// Threads: the loop's.
#pragma once

#include "manager/clients/api/figures/figure_history.h"
#include "manager/clients/gateway/work/workers.h"

// It starts zeroed, with a history. The workers must end before it does.
struct sampler {
	struct job job; // first
	struct lane lane;
	struct figure_history *history;
	bool is_running;
	uint64_t next_step;
};

// Submits a round of sampling to the workers, if a new step has begun and no round is running.
void sampler_on_tick(struct sampler *s, struct workers *workers);
