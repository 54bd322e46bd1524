// Diverts or black-holes a VIP that keeps muxes overloaded.
#pragma once

#include "manager/io/service.h"

void overload_service_on_report(struct node *node, const struct overload_report *report); // of muxes

extern const struct service overload_service_hooks;
