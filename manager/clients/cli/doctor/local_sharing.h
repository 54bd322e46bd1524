// The check of `anantactl doctor --local` on a shared uplink (docs/internals/shared-uplinks.md).
#pragma once

#include "manager/clients/cli/doctor/local_checks.h"

// Checks that the running program's veths and filters are in place, and that the machine's own set-up does not
// interfere with them.
void check_sharing(struct machine *m, struct report *r);
