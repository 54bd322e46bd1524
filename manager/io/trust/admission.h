// Decides which connections may come and stay.
#pragma once

#include "manager/io/service.h"

// Reviews the open connections if the applied changes include a revocation status or the removal of a node. Every
// manager calls it.
void admission_on_applied(struct server *s, const struct change_list *changes);
// Does the same after a backup or a snapshot has replaced the state.
void admission_on_restored(struct server *s);
// Closes the connections that may not stay.
void admission_review(struct server *s);
// Returns true if this connection may use the Raft port, and otherwise audits its refusal. It is a replica_admits_fn.
bool admission_admits_replica(const struct conn *c, uint64_t id, bool is_open, void *user);

// Returns true if the peer of this connection would be admitted, by its certificate alone.
bool admission_trusts(const struct server *s, const struct conn *c);

// Makes the Raft port admit the manager `id`, because another member lists it as a member.
void admission_vouch_for(struct server *s, uint64_t id);

// Returns true if the Raft port has refused an unknown manager since the last call.
bool admission_take_unknown(struct server *s);

extern const struct service admission_hooks;
