// Counters of the leader's queues.
#pragma once

#include "manager/io/service.h"

// Appends three counters for each of the leader's queues: its length, its limit and its refusals.
void queues_fill(const struct server *s, struct counter *counters, uint32_t *n);
