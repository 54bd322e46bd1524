// Turns a wish for a token or a session into changes. Only the leader writes such changes, so clients choose neither lineage nor times.
#pragma once

#include "common/model/objects/store.h"

struct access_creator {
	struct identity who;
	const struct access_token *token; // NULL: it has shown a certificate
	uint64_t until_ms; // when that token or certificate expires
};

struct access_wish {
	const char *hash;
	enum access_kind kind; // ACCESS_SESSION signs in with the creator's token, and ignores the rest
	const char *name; // "": the creator's
	enum identity_role role; // IDENTITY_NONE: tenant if there is a `tenant`, else the creator's
	const char *tenant;
	uint32_t ttl_s; // of a code: of its session. 0: the default
};

// Appends the changes; the last one has the new token. It refuses what the state would refuse now.
NODISCARD int access_draft(const struct store *s, const struct access_creator *creator, const struct access_wish *wish,
                           uint64_t now_ms, struct change_list *changes, struct error *err);
