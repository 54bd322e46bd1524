// Requests about access tokens (common/wire/access.h). After a success, a reply is for access_reply_fini.
#pragma once

#include "manager/clients/rpc/client.h"

// Sends any access request that changes nothing, and gets its reply. ACCESS_SHOW also reports a certificate's tenants
// and verbs.
NODISCARD int access_client_ask(struct client *c, const struct access_request *r, struct access_reply *ret_reply,
                                struct error *err);

// Sends an access request that changes the state, and sets *ret_version to the resulting version.
NODISCARD int access_client_change(struct client *c, const struct access_request *r, uint64_t *ret_version,
                                   struct error *err);

// Fetches the token `id`, or the caller's own if `id` is NULL. The reply has exactly one token.
// Returns ERR_NOT_FOUND if there is no such token.
NODISCARD int access_client_get(struct client *c, const char *id, struct access_reply *ret_reply, struct error *err);

// Creates a token with a new random secret, which it writes into r->secret. The reply has exactly that token.
NODISCARD int access_client_create(struct client *c, struct access_request *r, struct access_reply *ret_reply,
                                   struct error *err);

// Gives the token r->id a new random secret, which it writes into r->secret. The reply has exactly that token. A
// gateway's client then acts for that token.
NODISCARD int access_client_rotate(struct client *c, struct access_request *r, struct access_reply *ret_reply,
                                   struct error *err);

// Creates a session from a code or a token. The client then acts for the session, which is the reply's only token.
NODISCARD int access_client_sign_in(struct client *c, const char *token, char ret_secret[ACCESS_SECRET_BYTES],
                                    struct access_reply *ret_reply, struct error *err);

void access_reply_fini(struct access_reply *reply);
