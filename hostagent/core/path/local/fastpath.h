// The messages of Fastpath that come in (fastpath/fastpath.h).
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Handles a received Fastpath message. Returns false if it has brought a SYN-ACK for a VM, which is *p from now on.
bool fastpath_take_message(struct agent *a, struct packet *p, struct decision *d);
