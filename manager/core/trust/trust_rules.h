// What a command may do to grants, revocation statuses and quotas.
//
//   grant               grant_validate
//   revocation status   an operator says "revoked" or "admitted", and the state adds the time. A manager is removed
//                       before it is revoked
//   quota               of a name that a tenant can have. It may be below what the tenant has: then the tenant can only
//                       shrink
#pragma once

#include "common/model/objects/store.h"

// Checks a change of a grant, a revocation status or a quota (object_is_of_trust), and completes a revocation status.
// An admission that leaves nothing to remember becomes a deletion.
NODISCARD int trust_rules_check(const struct store *s, struct change *c, uint64_t now_ms, struct error *err);

// Makes the change that records the identity of a mux or host as removed.
// Returns false if that identity is shut out already.
bool trust_rules_removal(const struct store *s, const struct object_key *node, struct change *ret_change);
