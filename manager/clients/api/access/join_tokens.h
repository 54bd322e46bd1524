// The steps of creating a join token, for commands that submit one together with other changes. The secret is drawn
// here, and the managers get only its hash.
#pragma once

#include "common/tls/token_text.h"
#include "manager/clients/api/base/operation.h"

// Reads a new token's properties from the arguments "roles", "tenant", "ttl" and "uses". By default, a token admits one
// machine and lasts one hour. A failure is marked as a bad request.
NODISCARD int join_tokens_read(struct api_call *call, json_t *args, struct token *ret_token);

// Writes the leader's API address to `ret_api`, which has ENDPOINT_TEXT_BYTES.
NODISCARD int join_tokens_find_leader_api(struct client *c, char *ret_api, struct error *err);

// Generates a token's random ID and secret into *ret_text, and stores the ID and the secret's hash in *t.
NODISCARD int join_tokens_draw(struct token *t, struct token_text *ret_text, struct error *err);

// Fetches a submitted token, and copies the fields that the managers have added into *t and *text.
NODISCARD int join_tokens_complete(struct client *c, struct token *t, struct token_text *text, struct error *err);

// Returns the token as JSON, together with its secret. Unless the token is a tenant's, the result also has the command
// with which a machine joins through `manager`.
json_t *join_tokens_make_invitation(const struct token *t, const struct token_text *text, const char *manager);
