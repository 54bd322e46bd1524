// Where the site's packets must go, computed from the configuration without the mux's tables.
#pragma once

#include "tests/bench/mux/worker.h"

// Pins each old flow whose bucket has changed hands to its previous owner, as the agents would.
void site_pin_old_flows(struct bench_worker *w);

// Runs some thousand packets through `process`, and ends the program unless each is denied or sent to the right DIP.
void site_check_verdicts(struct bench_worker *w,
                         void (*process)(struct bench_worker *, const struct mux_tables *, struct burst_out *));
