// The lines of `doctor --local` that only the running program can supply: its NICs, and a fresh proof of its uplinks.
#pragma once

#include "manager/clients/cli/doctor/local_checks.h"

// Adds the devices without a link to *n_down. False: the program has not reported.
bool check_running_uplinks(const struct machine *m, uint32_t *n_down, struct report *r);
