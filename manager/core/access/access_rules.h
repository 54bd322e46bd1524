// The life of an access token. It acts as an identity, and has the grant and the share that a certificate of that identity would have.
//
// An operator creates tokens for any identity, and everybody else for their own. Only a rotation changes a token. It
// expires no later than the token or certificate that created it.
// The state deletes it together with its grounds: its parent, the standing of its identity or creator, and its
// identity's grant. So a token is valid if it exists and has not expired.
//
// Cost: a check is one lookup. A creation or revocation walks all tokens.
#pragma once

#include "common/model/objects/store.h"

#define ACCESS_SWEPT_MAX 500 // in one command

// NULL: there is none, or it has expired.
const struct access_token *access_lookup(const struct store *s, const char *id, uint64_t now_ms);

// Returns ERR_UNAUTHENTICATED, with one sentence for all causes.
int access_refuse(struct error *err);

// Is the token still valid with which a request was admitted as `who`? ERR_UNAUTHENTICATED.
NODISCARD int access_check_caller(const struct store *s, const struct caller *caller, const struct identity *who,
                                  uint64_t now_ms, struct error *err);

bool access_may_see(const struct identity *who, const struct access_token *t);

// Would the token end if the identity were revoked or, if that is NULL, the token `id`? A token does not depend on
// itself.
bool access_depends_on(const struct store *s, const struct access_token *t, const struct identity *who, const char *id);

// May this author create or revoke the token? ERR_DENIED; ERR_NOT_FOUND also for a token that the author may not see.
NODISCARD int access_rules_check_right(const struct store *s, const struct identity *author, const struct change *c,
                                       struct error *err);

// Checks a change of an object_is_of_access.
NODISCARD int access_rules_check(const struct store *s, const struct change *c, struct error *err);

// Appends the deletions that follow from an allowed change of any kind, before it is applied. ERR_NO_MEMORY.
NODISCARD int access_rules_list_ended(const struct store *s, const struct change *c, uint64_t now_ms,
                                      struct change_list *ended);

// Appends the deletions of expired tokens. ERR_NO_MEMORY.
NODISCARD int access_rules_list_expired(const struct store *s, uint64_t now_ms, struct change_list *expired);
