// Tags bind a change of a mux, a host, an address, a pool or a quota to what its author has read, since these objects have no versions.
//
// A tag is a hash of the object's fields. That of a host includes its grant, and that of an address its policy. It is 0 if there is
// no such object, and below 2^53, so that JSON keeps it. A command carries one tag as its only struct vip_expect.
// All replicas must compute the same tags: a further field needs a new schema. Pure.
#pragma once

#include "common/model/objects/store.h"
#include "common/model/objects/transaction.h"

// From this schema on, the managers compare the tags of such objects.
uint32_t object_tag_schema(const struct object_key *key);

// The key is of a mux, a host, a DIP, the grant of a tenant or placer, or a kind whose row has a `hash`.
struct vip_expect object_tag_of(const struct store *s, const struct object_key *key);

// Are the terms the tag of this object, and so no version of a VIP or group?
bool object_tag_covers(const struct command_terms *terms, const struct object_key *key);

// For a change that is about to take effect. `undo` has the command's earlier changes. ERR_CONFLICT, from SCHEMA_CALLERS on.
NODISCARD int object_tag_check(const struct store *s, const struct command_terms *terms, const struct change_list *undo,
                               const struct change *c, struct error *err);

// Sets that error, and returns its code.
int object_tag_refuse(const struct object_key *key, struct error *err);

// The identity of a mux, or of a host's agent.
struct identity object_tag_identity(const struct object_key *node);
