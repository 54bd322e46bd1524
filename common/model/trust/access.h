// Access tokens, with which callers of the HTTP API act, and the URLs of the gateways. Both are objects of the state that stay with the
// managers. manager/core/access/access_rules.h has their rules.
#pragma once

#include "common/model/trust/token.h"

#define LIMIT_ACCESS_TOKENS 10000 // including sessions and codes
#define LIMIT_ACCESS_TOKENS_OF_OTHERS 8000 // that others than operators have created
#define LIMIT_ACCESS_TOKENS_OF_ONE 256 // that one such identity has created
#define LIMIT_ACCESS_DEPTH 8 // of a chain of tokens, each created with the one before
#define LIMIT_ACCESS_DAYS 365
#define LIMIT_GATEWAYS 64

#define ACCESS_TTL_MAX_S (LIMIT_ACCESS_DAYS * 86400u)
#define ACCESS_DEFAULT_DAYS 30
#define ACCESS_SESSION_HOURS 12
#define ACCESS_CODE_MINUTES 10

#define ACCESS_SECRET_PREFIX "ananta_"
#define ACCESS_SECRET_BYTES (sizeof ACCESS_SECRET_PREFIX + 48)
#define ACCESS_PERSON_BYTES 128
#define GATEWAY_URL_BYTES 256

enum access_kind {
	ACCESS_TOKEN,
	ACCESS_SESSION, // of a browser
	ACCESS_CODE, // can only be exchanged for a session
};

struct access_token {
	char id[ACCESS_ID_BYTES]; // the start of the first secret's hash. The secret of a rotation begins with it
	char hash[FINGERPRINT_BYTES]; // SHA-256 of the secret, after access_mark_hash; "" in replies
	uint32_t kind; // enum access_kind
	char name[NAME_BYTES];
	struct identity who; // whose rights and share it has
	struct identity creator;
	char parent[ACCESS_ID_BYTES]; // the creator's token; "": the creator showed a certificate
	uint64_t created_ms;
	uint64_t expires_ms;
	uint64_t session_ends_ms; // of a code
	bool is_read_only; // and so is everything that it creates
	char previous_hash[FINGERPRINT_BYTES]; // of the secret before the last rotation; "" in replies
	uint64_t previous_ends_ms; // until when that secret works; 0: the token was never rotated
	char person[ACCESS_PERSON_BYTES]; // as a sign-on proxy names them; may be "". All that it creates inherits this
	struct unknown_fields unknown;
};

// How the author of a request has reached the managers. All 0: with a certificate.
struct caller {
	char token[ACCESS_ID_BYTES];
	char name[NAME_BYTES]; // of the token
	char person[ACCESS_PERSON_BYTES]; // likewise
	char gateway[NAME_BYTES];
	struct ip_addr client; // as the gateway reports it; may be unspecified
};

// A gateway cannot set its own URL, because a thief of its key could then collect the links that sign in.
struct http_gateway {
	char name[NAME_BYTES];
	char url[GATEWAY_URL_BYTES];
	bool is_connected; // only in replies
	struct unknown_fields unknown;
};

extern const struct record access_token_record;
extern const struct record caller_record;
extern const struct record http_gateway_record;

const char *access_kind_name(uint32_t kind);

// Marks the hash of a read-only token's secret. A manager that does not know such tokens then finds no match for the
// secret, so it can never take the token for one that may write.
static inline void access_mark_hash(const struct access_token *t, char *hash)
{
	if (t->is_read_only)
		hash[0] = 'r';
}

// Returns true if the text has the form of an access token's secret.
bool access_is_secret(const char *text);

// Parses http[s]://HOST[:PORT][/PATH] into `ret_url`, which has GATEWAY_URL_BYTES, and drops trailing slashes. Returns
// ERR_INVALID for any other text.
NODISCARD int gateway_url_parse(const char *text, char *ret_url, struct error *err);
