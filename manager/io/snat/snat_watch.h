// Watches SNAT pools, and the leases of hosts that are gone.
#pragma once

#include "manager/io/service.h"

void snat_watch_note_empty(struct server *s, const struct ip_addr *vip); // a request was refused

extern const struct service snat_watch_hooks;
