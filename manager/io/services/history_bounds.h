// Reports, by the event `history-at-limit`, each VIP whose history meets a bound that may cost connections (generations_find_bound).
//
// The leader looks at a slice of the histories each second, and reports a VIP again only after it has left the bound, or under a new leader.
#pragma once

#include "manager/io/service.h"

extern const struct service history_bounds_hooks;
