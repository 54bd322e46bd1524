// Watches SNAT pools, and the leases of hosts that are gone.
#pragma once

#include "manager/io/service.h"

void snat_watch_run(struct server *s); // every second, at the leader
void snat_watch_clear(struct server *s);
void snat_watch_note_empty(struct server *s, const struct ip_addr *vip); // a request was refused
