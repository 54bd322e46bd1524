// The life of an access token. It acts as an identity, and has the grant and the share that a certificate of that identity would have.
//
// An operator creates tokens for any identity, and everybody else for their own. Only a rotation changes a token. It
// expires no later than the token or certificate that created it.
// The state deletes it together with its authorization: its parent, the admission of its identity or
// creator, and its identity's grant. So a token is valid if it exists and has not expired.
//
// Cost: a check is one lookup. A creation or revocation walks all tokens.
#pragma once

#include "common/model/objects/store.h"

#define ACCESS_SWEPT_MAX 500 // in one command

// Returns the access token with this ID, or NULL if it does not exist or has expired.
const struct access_token *access_lookup(const struct store *s, const char *id, uint64_t now_ms);

// Sets *err and returns ERR_UNAUTHENTICATED. The message is the same for an unknown, revoked or expired token.
int access_refuse(struct error *err);

// Checks that the token with which a request was admitted as `who` is still valid.
// Returns ERR_UNAUTHENTICATED otherwise.
NODISCARD int access_check_caller(const struct store *s, const struct caller *caller, const struct identity *who,
                                  uint64_t now_ms, struct error *err);

bool access_may_see(const struct identity *who, const struct access_token *t);

// Returns true if revoking the identity `who` would end token `t`. If `who` is NULL, it tests the revocation of the
// token `id` instead. A token does not depend on itself.
bool access_depends_on(const struct store *s, const struct access_token *t, const struct identity *who, const char *id);

// Checks that the author may create or revoke the token of this change. Returns ERR_DENIED if not, and ERR_NOT_FOUND if
// the token to revoke does not exist or the author may not see it.
NODISCARD int access_rules_check_right(const struct store *s, const struct identity *author, const struct change *c,
                                       struct error *err);

// Checks a change of an access token or a gateway against the state.
NODISCARD int access_rules_check(const struct store *s, const struct change *c, struct error *err);

// Appends the deletions of the tokens and gateways that a change ends. Call it for an allowed change of any kind,
// before the change is applied. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int access_rules_list_ended(const struct store *s, const struct change *c, uint64_t now_ms,
                                      struct change_list *ended);

// Appends the deletions of expired tokens, until the list has ACCESS_SWEPT_MAX changes.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int access_rules_list_expired(const struct store *s, uint64_t now_ms, struct change_list *expired);
