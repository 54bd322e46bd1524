// Events about muxes.
#pragma once

#include "manager/io/service.h"

void mux_events_on_overload(struct node *node, const struct overload_report *report);

// Gives the status of a mux that has not answered the BGP sessions that this leader last heard of, none of them up.
// Without them, all sessions that are left would seem to be up.
void mux_events_add_sessions(struct server *s, struct node_status *status);

extern const struct service mux_events_hooks;
