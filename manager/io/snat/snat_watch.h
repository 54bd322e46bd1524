// Watches SNAT pools, and the leases of hosts that are gone.
#pragma once

#include "manager/io/service.h"

// Marks the VIP's SNAT pool as exhausted. Call it when a request for ports was refused.
void snat_watch_note_empty(struct server *s, const struct ip_addr *vip);

extern const struct service snat_watch_hooks;
