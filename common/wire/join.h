// The messages of a machine that joins with a token. A connection carries one request and its answer. Texts are PEM, or NULL.
#pragma once

#include "common/model/limits.h"
#include "common/model/objects/object.h"
#include "common/model/routes/bird_config.h"
#include "common/model/trust/token.h"

struct join_request {
	char token[TOKEN_ID_BYTES];
	char secret[TOKEN_SECRET_BYTES];
	struct join_machine machine;
	uint32_t roles; // as in struct join
	bool insists;
	bool is_preview; // nothing changes, and the reply has no certificates
	char *requests[JOIN_ROLES]; // signing requests. A gateway's asks for a renewal as a tenant's does
	char *
		tenant_request; // for JOIN_AS_TENANT. On a tenant's ordinary connection it asks for a renewal, and stands alone
};

struct join_reply {
	uint32_t roles; // that the machine gets
	uint64_t manager_id; // 0 without that role
	uint32_t n_managers;
	struct manager_info *managers; // a preview does not add the machine itself
	char *authorities; // ca.crt
	char *chains[JOIN_ROLES]; // tls.crt
	char *tenant_chain;
	char tenant[NAME_BYTES]; // the token's
	uint32_t schema; // of the cluster
	bool has_bgp_password; // the site has one, and these roles get it
	char bgp_password[BGP_PASSWORD_BYTES]; // not in a preview
	// For a manager:
	char *issuer_certificate;
	char *issuer_key;
	uint32_t issuer_life_s;
	uint32_t issuer_grace_s;
};
