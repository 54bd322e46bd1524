// Decides which connections may come and stay.
#pragma once

#include "manager/io/service.h"

void admission_on_applied(struct server *s, const struct change_list *changes); // at every manager
void admission_review(struct server *s); // closes the connections that may not stay
bool admission_admits_replica(const struct conn *c, uint64_t id, bool is_open, void *user); // a replica_admits_fn

// Would the peer of this connection be let in, by its certificate alone?
bool admission_trusts(const struct server *s, const struct conn *c);

// Another member lists this manager as a member, so the Raft port admits it.
void admission_vouch_for(struct server *s, uint64_t id);

// Has the Raft port refused an unknown manager since the last call?
bool admission_take_unknown(struct server *s);

extern const struct service admission_hooks;
