// Replicates the events that only the leader sees.
#pragma once

#include "manager/io/service.h"

#define SERVER_EVENTS_MAX 256 // that wait

// Logs the event and queues it for replication. It does nothing unless this replica leads.
void event_service_add(struct server *s, const struct cluster_event *e);
uint32_t event_service_n_waiting(const struct server *s);
uint64_t event_service_n_dropped(const struct server *s);

extern const struct service event_service_hooks;
