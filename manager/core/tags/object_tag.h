// Tags bind a change of a mux, a host, an address, a pool or a quota to what its author has read, since these objects have no versions.
//
// A tag is a hash of the object's fields. That of a host includes its grant, and that of an address its policy. It is 0 if there is
// no such object, and below 2^53, so that JSON keeps it. A command carries one tag as its only struct vip_expect.
// All replicas must compute the same tags: a further field needs a new schema. Pure.
#pragma once

#include "common/model/objects/store.h"
#include "common/model/objects/transaction.h"

// Computes the tag of the object with this key. The object must be a mux, a host, a DIP, the grant of a tenant or
// placer, or of a kind whose row has a `hash`.
struct vip_expect object_tag_of(const struct store *s, const struct object_key *key);

// Returns true if the command's preconditions are the tag of this object, rather than a version of a VIP or group.
bool object_tag_covers(const struct command_terms *terms, const struct object_key *key);

// Checks the command's tag for a change that is about to take effect. `undo` has the command's earlier changes.
// Returns ERR_CONFLICT if the object has changed since it was read.
NODISCARD int object_tag_check(const struct store *s, const struct command_terms *terms, const struct change_list *undo,
                               const struct change *c, struct error *err);

// Sets *err to say that the object has changed since it was read, and returns the error's code.
int object_tag_refuse(const struct object_key *key, struct error *err);

// Returns the identity of the mux with this key, or of the agent of the host with this key.
struct identity object_tag_identity(const struct object_key *node);
