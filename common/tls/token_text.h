// A token as people pass it on: ananta1-ID-PIN-SECRET-CHECKSUM, in hex. Only the ID may appear in logs and errors.
//
// Threads: any.
#pragma once

#include "common/model/trust/access.h"
#include "common/model/trust/token.h"

#define TOKEN_TEXT_PREFIX "ananta1-"
#define TOKEN_TEXT_BYTES 90

struct token_text {
	char id[TOKEN_ID_BYTES];
	char pin[TOKEN_PIN_BYTES];
	char secret[TOKEN_SECRET_BYTES];
};

// Generates a random ID and secret. Returns ERR_IO if OpenSSL gives no random numbers.
NODISCARD int token_text_draw(struct token_text *ret_token, struct error *err);

// Writes the token's text, with its checksum, into `buf`, which has TOKEN_TEXT_BYTES. Returns `buf`.
const char *token_text_format(const struct token_text *t, char *buf);

// Parses a token, or any output of `anantactl token create`, and ignores white space and quotes anywhere.
// The message of ERR_INVALID says whether the token is cut short or mistyped, and does not quote it.
NODISCARD int token_text_parse(const char *typed, struct token_text *ret_token, struct error *err);

// Returns true if `fingerprint` is that of the CA that the pin names.
bool token_pin_matches(const char *pin, const char *fingerprint);

// Writes the SHA-256 of the secret in hex into `buf`, which has FINGERPRINT_BYTES.
void token_secret_hash(const char *secret, char *buf);
// Returns true if the secret is the token's. The comparison takes constant time.
bool token_secret_matches(const char *secret, const struct token *t);

// ---- access tokens, whose text is their secret ----

// Generates a random secret in `ret_secret`, which has ACCESS_SECRET_BYTES. Fails with ERR_IO.
NODISCARD int access_secret_draw(char *ret_secret, struct error *err);
// Writes the ID of a token's first secret, which is the start of its hash, into `buf`, which has ACCESS_ID_BYTES.
// Returns `buf`.
const char *access_secret_id(const char *secret, char *buf);

// Writes the ID of a rotated secret into `buf`, which has ACCESS_ID_BYTES, and returns `buf`. Such a secret begins with
// the ID, and its other 128 bits are random.
const char *access_secret_rotated_id(const char *secret, char *buf);

// Returns true if the secret is the access token's, comparing in constant time. The previous secret of a rotated token
// matches until `previous_ends_ms`.
bool access_secret_matches(const char *secret, const struct access_token *t, uint64_t now_ms);
