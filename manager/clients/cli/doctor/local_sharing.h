// The check of `anantactl doctor --local` on a shared uplink (docs/internals/shared-uplinks.md).
#pragma once

#include "manager/clients/cli/doctor/local_checks.h"

// Are the running program's veths and filters in place, and does the machine's own set-up get in their way?
void check_sharing(struct machine *m, struct report *r);
