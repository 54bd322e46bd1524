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

// Draws an ID and a secret. ERR_IO.
NODISCARD int token_text_draw(struct token_text *ret_token, struct error *err);

// Into TOKEN_TEXT_BYTES. Returns buf.
const char *token_text_format(const struct token_text *t, char *buf);

// Takes a token, or any output of `anantactl token create`, and ignores white space and quotes anywhere.
// ERR_INVALID says whether it is cut or mistyped, and does not quote it.
NODISCARD int token_text_parse(const char *typed, struct token_text *ret_token, struct error *err);

// Is this the fingerprint of the authority that the pin names?
bool token_pin_matches(const char *pin, const char *fingerprint);

// Into FINGERPRINT_BYTES.
void token_secret_hash(const char *secret, char *buf);
bool token_secret_matches(const char *secret, const struct token *t); // in constant time

// ---- access tokens, whose text is their secret ----

NODISCARD int access_secret_draw(char *ret_secret, struct error *err); // into ACCESS_SECRET_BYTES; ERR_IO
const char *access_secret_id(const char *secret, char *buf); // into ACCESS_ID_BYTES; returns buf

// The same for the secret of a rotation. It begins with the ID, and its other 128 bits are random.
const char *access_secret_rotated_id(const char *secret, char *buf);

// In constant time. The previous secret of a rotated token matches until its end.
bool access_secret_matches(const char *secret, const struct access_token *t, uint64_t now_ms);
