// Diverts or black-holes a VIP that keeps muxes overloaded.
#pragma once

#include "manager/io/service.h"

// Records a mux's overload report, and takes the escalation steps that are due.
void overload_service_on_report(struct node *node, const struct overload_report *report);

extern const struct service overload_service_hooks;
