// Remembers which certificates have connected.
#pragma once

#include "manager/io/service.h"

// Updates the last-seen record of a client's certificate, and warns if it expires soon. It ignores nodes and managers.
void last_seen_on_accept(struct peer *p);
// Records the generation of the list of issuers that a gateway or a controller has named.
void last_seen_on_generation(const struct peer *p);
// Sends one page of the last-seen records of managers, nodes and clients, without the first `skip` ones.
void last_seen_send(struct peer *p, uint64_t request_id, uint32_t skip);

// Returns the number of open connections of a person or program.
uint32_t last_seen_count(const struct server *s, const struct identity *who);

extern const struct service last_seen_hooks;
