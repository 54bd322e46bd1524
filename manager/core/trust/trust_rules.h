// What a command may do to grants, standings and quotas.
//
//   grant      grant_validate
//   standing   an operator says "revoked" or "admitted", and the state adds the time. A manager is removed before it is revoked
//   quota      of a name that a tenant can have. It may be below what the tenant has: then the tenant can only shrink
#pragma once

#include "common/model/objects/store.h"

// Checks a change of an object_is_of_trust, and completes a standing. An admission that leaves nothing to remember becomes a deletion.
NODISCARD int trust_rules_check(const struct store *s, struct change *c, uint64_t now_ms, struct error *err);

// The standing of a mux or host that is being removed. False: it is shut out already.
bool trust_rules_removal(const struct store *s, const struct object_key *node, struct change *ret_change);
