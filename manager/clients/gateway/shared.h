// Answers a request that accepts a stale answer. Callers of one sight share each answer, and one computation of it runs at a time.
// A caller never gets an answer from before its own last change through this gateway.
#pragma once

#include "manager/clients/gateway/context.h"

// The managers have just verified the caller. `run_alone` gets the exchange, now or later, if no shared answer can serve it.
void shared_serve(struct exchange *x, void (*run_alone)(struct exchange *x));
