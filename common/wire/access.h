// The messages about access tokens. Clients draw the secrets, so no answer contains one.
#pragma once

#include "common/model/trust/access.h"
#include "common/model/trust/grant.h"

#define ACCESS_PER_REPLY 1000
#define ACCESS_VISIBILITY_BYTES (IDENTITY_TEXT_BYTES + 17)

// A gateway adds this to each request of a caller.
struct bearer {
	char secret[ACCESS_SECRET_BYTES]; // "": the certificate counts
	struct ip_addr client;
};

// A COMMAND_REPLY answers the steps from ACCESS_CREATE on, unless they are dry runs.
enum access_step {
	ACCESS_SHOW, // the caller's own token, without a read barrier
	ACCESS_LIST, // `limit` tokens from `id` on; `name`, `role` and `tenant` filter them
	ACCESS_GATEWAYS,
	ACCESS_CREATE,
	ACCESS_SIGN_IN, // makes a session of the caller's token or code
	ACCESS_REVOKE, // `id`
	ACCESS_CREATE_READ_ONLY,
	ACCESS_ROTATE, // gives `id` the `secret`. `ttl_s` may extend its life
};

struct access_request {
	uint32_t step; // enum access_step
	char id[ACCESS_ID_BYTES];
	char secret[ACCESS_SECRET_BYTES]; // of the new token
	uint32_t kind; // enum access_kind
	char name[NAME_BYTES]; // "": the caller's
	enum identity_role role; // IDENTITY_NONE: tenant if there is a `tenant`, else the caller's
	char tenant[NAME_BYTES];
	char person[ACCESS_PERSON_BYTES]; // "": the caller's
	uint32_t ttl_s; // of a code: of its session. 0: the default
	uint32_t overlap_s; // for which the previous secret still works after a rotation
	uint32_t limit;
	bool is_dry_run;
};

struct access_reply {
	uint32_t n_tokens;
	struct access_token *tokens;
	char next[ACCESS_ID_BYTES]; // "": the list ends here
	uint32_t n_gateways;
	struct http_gateway *gateways;
	// Of the caller:
	uint32_t n_tenants;
	struct grant_tenant *tenants;
	uint32_t verbs;
	char sight[ACCESS_VISIBILITY_BYTES]; // callers with the same text see the same
};

static inline bool access_request_writes(const struct access_request *r)
{
	return r->step >= ACCESS_CREATE && !r->is_dry_run;
}
