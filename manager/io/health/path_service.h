// Asks muxes which hosts they reach.
#pragma once

#include "manager/io/service.h"

void path_service_on_report(struct node *node, const struct path_list *paths, bool is_whole);
void path_service_step(struct server *s); // asks muxes about hosts that the managers have lost

extern const struct service path_service_hooks;
