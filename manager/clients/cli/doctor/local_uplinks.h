// The lines of `doctor --local` that only the running program can supply: its NICs, and a fresh proof of its uplinks.
#pragma once

#include "manager/clients/cli/doctor/local_checks.h"

// Queries the running program for the state of its uplinks, and adds that to the report. It counts the DPDK devices
// without a link in *n_down. Returns false if the program does not answer.
bool check_running_uplinks(const struct machine *m, uint32_t *n_down, struct report *r);
