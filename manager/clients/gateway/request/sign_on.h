// Sign-on: a trusted proxy names a person and groups, and the configuration maps the groups to rights.
//
// The proxy proves itself with an operator's access token. The person then acts with a token that descends from that
// one, so the managers enforce and audit everything as usual, and the gateway has no right of its own. The secret of
// the person's token is a hash of the proxy's secret, the person, the rights and the hour. So all gateways derive the
// same one without any state, and a request with another secret or other groups can never reach it.
//
// Pure. Fuzz target: tests/fuzz/gateway_request.
#pragma once

#include "common/io/json/json_reader.h"
#include "manager/clients/gateway/request/reply.h"

#define SIGN_ON_TOKEN_HEADER "X-Ananta-Proxy-Token"
#define SIGN_ON_RULES_MAX 1000
#define SIGN_ON_GROUP_BYTES 128
#define SIGN_ON_URL_BYTES 1024
#define SIGN_ON_PERIOD_S 3600u // a person gets a new token this often, which lives for two periods

struct sign_on_rule {
	char group[SIGN_ON_GROUP_BYTES];
	enum identity_role role;
	char tenant[NAME_BYTES];
	bool is_read_only;
};

struct sign_on_config {
	struct identity proxy; // of its token
	char user_header[NAME_BYTES];
	char groups_header[NAME_BYTES];
	char groups_separator[NAME_BYTES]; // one character
	char sign_out_url[SIGN_ON_URL_BYTES]; // may be ""
	uint32_t n_rules; // 0: there is no sign-on
	struct sign_on_rule rules[SIGN_ON_RULES_MAX];
};

// The claim of a request. Nothing in it is proven until the managers accept one of the two secrets.
struct sign_on_claim {
	const struct sign_on_config *config; // NULL: the request has no claim
	const struct sign_on_rule *rule;
	char proxy_secret[ACCESS_SECRET_BYTES];
	char person[ACCESS_PERSON_BYTES];
	char name[NAME_BYTES]; // of the person's token, and of the identity unless that is a tenant's
	char secret[ACCESS_SECRET_BYTES];
};

// Reads the block "sign_on", if there is one.
void sign_on_config_read(struct json_reader *outer, struct sign_on_config *config);

// Finds the proxy's token in the value of SIGN_ON_TOKEN_HEADER, or as the password of Basic authentication. Both header
// values may be NULL. Returns false if there is no token. A malformed token gives an empty `ret_secret`.
bool sign_on_find_proxy_secret(const char *token_header, const char *authorization,
                               char ret_secret[ACCESS_SECRET_BYTES]);

// Completes a claim from the user and groups that the proxy names, either of which may be NULL. The claim must already
// have its configuration and the proxy's secret. The first rule that names one of the groups applies. On failure,
// returns false and fills *p with 401 or 403.
bool sign_on_read_claim(struct sign_on_claim *claim, const char *user, const char *groups, uint64_t now_s,
                        struct problem *p);
