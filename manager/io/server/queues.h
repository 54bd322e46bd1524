// Counters of the leader's queues.
#pragma once

#include "manager/io/service.h"

void queues_fill(const struct server *s, struct counter *counters, uint32_t *n);
