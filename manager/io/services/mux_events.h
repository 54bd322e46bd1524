// Events about muxes.
#pragma once

#include "manager/io/service.h"

void mux_events_on_overload(struct node *node, const struct overload_report *report);

extern const struct service mux_events_hooks;
