// Requests about access tokens (common/wire/access.h). After a success, a reply is for access_reply_fini.
#pragma once

#include "manager/clients/rpc/client.h"

// Any request that changes nothing. ACCESS_SHOW also tells a certificate its tenants and verbs.
NODISCARD int access_client_ask(struct client *c, const struct access_request *r, struct access_reply *ret_reply,
                                struct error *err);

NODISCARD int access_client_change(struct client *c, const struct access_request *r, uint64_t *ret_version,
                                   struct error *err);

// The replies of the following have exactly one token. `id` NULL: the caller's own. ERR_NOT_FOUND.
NODISCARD int access_client_get(struct client *c, const char *id, struct access_reply *ret_reply, struct error *err);

// Draws r->secret.
NODISCARD int access_client_create(struct client *c, struct access_request *r, struct access_reply *ret_reply,
                                   struct error *err);

// Likewise for the token r->id. A gateway's client then acts for that token.
NODISCARD int access_client_rotate(struct client *c, struct access_request *r, struct access_reply *ret_reply,
                                   struct error *err);

// Makes a session of a code or a token. The client then acts for the session.
NODISCARD int access_client_sign_in(struct client *c, const char *token, char ret_secret[ACCESS_SECRET_BYTES],
                                    struct access_reply *ret_reply, struct error *err);

void access_reply_fini(struct access_reply *reply);
