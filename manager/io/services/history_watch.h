// Shortens the endpoints' histories, by the agents' reports of moved flows and when time is up.
#pragma once

#include "manager/io/service.h"

void history_watch_on_reports(struct node *node, struct message *m);

extern const struct service history_watch_hooks;
