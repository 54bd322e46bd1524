// The life of a token: an operator creates it and may revoke it, and the leader deletes it after its end.
#pragma once

#include "common/model/objects/store.h"

#define TOKEN_KEPT_MS (86400 * 1000ull) // after its end, so that a late machine learns why it is refused

const struct token *token_lookup(const struct store *s, const char *id);

// Returns the identity tenant/NAME of this tenant.
struct identity token_tenant_identity(const char *tenant);

// Checks that the token's roles and its tenant go together. Returns ERR_INVALID otherwise.
NODISCARD int token_rules_check_roles(const struct token *t, struct error *err);

// Checks and completes a change of a join token. Only a revocation changes a token that exists.
NODISCARD int token_rules_check(const struct store *s, struct change *c, uint64_t now_ms, struct error *err);

// Returns true if the token is revoked, either directly or with the certificate of its creator or of its tenant.
bool token_is_revoked(const struct store *s, const struct token *t);

// Checks that the token is valid, without regard to its number of uses. Returns ERR_DENIED if it is revoked or expired,
// or would admit a tenant's agent while ownership is open.
NODISCARD int token_rules_check_valid(const struct store *s, const struct token *t, uint64_t now_ms, struct error *err);

// Appends the deletions of the expired tokens that need not be kept any longer.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int token_rules_list_spent(const struct store *s, uint64_t now_ms, struct change_list *changes);
