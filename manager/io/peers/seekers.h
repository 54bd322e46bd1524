// Subscriptions that wait while no leader is known.
#pragma once

#include "manager/io/service.h"

void seekers_add(struct peer *p, const struct message *m); // it subscribes, and this manager does not lead
void seekers_forget_peer(struct peer *p);
bool seekers_step(struct server *s); // once in each turn of the loop; false: the rest is for the next one

extern const struct service seekers_hooks;
