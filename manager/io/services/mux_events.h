// Events about muxes.
#pragma once

#include "manager/io/service.h"

// Raises an event if the mux's report shows that its overload has begun or ended.
void mux_events_on_overload(struct node *node, const struct overload_report *report);

// Adds the BGP sessions that this leader last heard of to the status of a mux that has not answered, with none of them
// up. Without them, all remaining sessions would seem to be up.
void mux_events_add_sessions(struct server *s, struct node_status *status);

extern const struct service mux_events_hooks;
