// Decides which connections may come and stay.
#pragma once

#include "manager/io/service.h"

void admission_on_applied(struct server *s, const struct change_list *changes); // at every manager
void admission_review(struct server *s); // closes the connections that may not stay
bool admission_admits_replica(const struct conn *c, uint64_t id, bool is_open, void *user); // a replica_admits_fn

// Would the peer of this connection be let in, by its certificate alone?
bool admission_trusts(const struct server *s, const struct conn *c);

extern const struct service admission_hooks;
