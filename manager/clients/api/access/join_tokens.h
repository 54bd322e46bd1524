// The steps of creating a join token, for commands that submit one together with other changes. The secret is drawn
// here, and the managers get only its hash.
#pragma once

#include "common/tls/token_text.h"
#include "manager/clients/api/base/operation.h"

// Reads "roles", "tenant", "ttl" and "uses". The default is one machine and one hour. A failure is a bad request.
NODISCARD int join_tokens_read(struct api_call *call, json_t *args, struct token *ret_token);

// Refuses a leader that does not know such tokens. Its address goes into ENDPOINT_TEXT_BYTES.
NODISCARD int join_tokens_find_leader(struct client *c, bool has_tenant, char *ret_api, struct error *err);

NODISCARD int join_tokens_draw(struct token *t, struct token_text *ret_text, struct error *err);

// Fetches what the managers have added to a token that was submitted.
NODISCARD int join_tokens_complete(struct client *c, struct token *t, struct token_text *text, struct error *err);

// The token with its secret, and the command with which a machine joins through this manager.
json_t *join_tokens_make_invitation(const struct token *t, const struct token_text *text, const char *manager);
