// The life of a token: an operator creates it and may revoke it, and the leader deletes it after its end.
#pragma once

#include "common/model/objects/store.h"

#define TOKEN_KEPT_MS (86400 * 1000ull) // after its end, so that a late machine learns why it is refused

const struct token *token_lookup(const struct store *s, const char *id);

struct identity token_tenant_identity(const char *tenant); // tenant/NAME

// Do the token's roles and its tenant go together? ERR_INVALID.
NODISCARD int token_rules_check_roles(const struct token *t, struct error *err);

// Completes a change of a token. Only a revocation changes one that exists.
NODISCARD int token_rules_check(const struct store *s, struct change *c, uint64_t now_ms, struct error *err);

// A token falls with the certificate of its creator, and with that of its tenant.
bool token_is_revoked(const struct store *s, const struct token *t);

// ERR_DENIED if it is revoked or expired, or would admit a tenant's agent while ownership is open. Uses do not count here.
NODISCARD int token_rules_check_valid(const struct store *s, const struct token *t, uint64_t now_ms, struct error *err);

// Appends the deletions that are due. ERR_NO_MEMORY.
NODISCARD int token_rules_list_spent(const struct store *s, uint64_t now_ms, struct change_list *changes);
