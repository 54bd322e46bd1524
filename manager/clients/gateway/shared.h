// Answers a request that accepts a stale answer. Callers with the same visibility share each answer, and only one
// computation of it runs at a time.
// A caller never gets an answer from before its own last change through this gateway.
#pragma once

#include "manager/clients/gateway/context.h"

// Answers the exchange with a shared answer, or passes it to `run_alone`, now or later, if no shared answer can serve
// it. The managers must have just verified the caller.
void shared_serve(struct exchange *x, void (*run_alone)(struct exchange *x));
