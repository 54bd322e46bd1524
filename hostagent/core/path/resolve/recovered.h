// The resolver of a VM's answer to a query about a connection without a flow (conntrack/recovery.h).
#pragma once

#include "hostagent/core/path/conntrack/recovery.h"

// Opens the flow of a connection that the VM was asked about and has, or drops an answer that denies it. It takes any
// packet of a VM that has no flow. Returns true if it has decided.
bool recovered_resolve(const struct agent *a, const struct packet *p, struct decision *d);
