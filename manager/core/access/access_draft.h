// Turns a request for a token or a session into changes. Only the leader writes such changes, so clients choose neither
// lineage nor times.
#pragma once

#include "common/model/objects/store.h"

#define ACCESS_TOKENS_OF_READERS 192 // of LIMIT_ACCESS_TOKENS_OF_ONE, that read-only tokens may create

struct access_creator {
	struct identity who;
	const struct access_token *token; // NULL: it has shown a certificate
	uint64_t until_ms; // when that token or certificate expires
};

struct access_draft_request {
	const char *hash;
	enum access_kind kind; // ACCESS_SESSION signs in with the creator's token, and ignores the rest
	const char *name; // "": the creator's
	enum identity_role role; // IDENTITY_NONE: tenant if there is a `tenant`, else the creator's
	const char *tenant;
	const char *person; // NULL or "": the creator's
	uint32_t ttl_s; // of a code: of its session. 0: the default
	bool is_read_only; // an operator's token becomes a viewer's
};

// Appends the changes that create the requested token or session. The last change holds the new token.
// Fails if the state machine would refuse the changes now.
NODISCARD int access_draft(const struct store *s, const struct access_creator *creator,
                           const struct access_draft_request *wish, uint64_t now_ms, struct change_list *changes,
                           struct error *err);

struct access_rotation {
	const char *id;
	const char *hash; // of the new secret
	uint32_t overlap_s;
	uint32_t ttl_s; // it lives at least this long, if its creator does. 0: it expires when it would have
};

// Appends the change that gives a token a new secret. The token keeps its ID, its rights and all that it has created.
// The caller learns a secret, so it may rotate only a token that cannot outlast it: its own, or one that depends on it.
NODISCARD int access_draft_rotation(const struct store *s, const struct access_creator *caller,
                                    const struct access_rotation *rotation, uint64_t now_ms,
                                    struct change_list *changes, struct error *err);
