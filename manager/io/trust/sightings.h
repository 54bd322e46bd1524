// Remembers which certificates have connected.
#pragma once

#include "manager/io/service.h"

void sightings_on_accept(struct peer *p);
void sightings_on_generation(const struct peer *p); // a gateway or a controller has named its list of issuers
void sightings_send(struct peer *p, uint64_t request_id, uint32_t skip);

// Open connections of a person or program.
uint32_t sightings_count(const struct server *s, const struct identity *who);

extern const struct service sightings_hooks;
