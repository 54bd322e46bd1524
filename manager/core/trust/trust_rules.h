// What a command may do to grants, standings and quotas, and how quotas bound the other objects.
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

// What each tenant that has a quota uses, in the order of s->quotas; for memory_free. NULL: out of memory. Cost: O(VIPs + groups).
struct quota_usage *trust_rules_usage(const struct store *s);

// Could these changes take a tenant beyond its quota?
bool trust_rules_touch_quota(const struct store *s, const struct change_list *changes);

// ERR_LIMIT: a tenant uses more than before and more than its quota. ERR_NO_MEMORY. The quotas must be those that `before` was made with.
NODISCARD int trust_rules_check_usage(const struct store *s, const struct quota_usage *before, struct error *err);
