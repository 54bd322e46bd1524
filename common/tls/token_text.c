#include "common/tls/token_text.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <string.h>

#include "common/tls/certificate.h"

// Each part's terminator stands for the hyphen behind it.
enum {
	ID_AT = sizeof TOKEN_TEXT_PREFIX - 1,
	PIN_AT = ID_AT + TOKEN_ID_BYTES,
	SECRET_AT = PIN_AT + TOKEN_PIN_BYTES,
	CHECKSUM_AT = SECRET_AT + TOKEN_SECRET_BYTES,
	LENGTH = TOKEN_TEXT_BYTES - 1,
};

static bool draw_hex(char *buf, size_t size)
{
	uint8_t bytes[ACCESS_SECRET_BYTES / 2];
	if (RAND_bytes(bytes, sizeof bytes) != 1)
		return false;
	for (size_t i = 0; i < size / 2; i++)
		text_format(buf + 2 * i, 3, "%02x", bytes[i]);
	return true;
}

int token_text_draw(struct token_text *ret_token, struct error *err)
{
	struct token_text t = {};
	if (!draw_hex(t.id, sizeof t.id) || !draw_hex(t.secret, sizeof t.secret))
		return error_set(err, ERR_IO, "OpenSSL gives no random numbers");
	*ret_token = t;
	return 0;
}

const char *token_text_format(const struct token_text *t, char *buf)
{
	char hash[FINGERPRINT_BYTES];
	text_format(buf, TOKEN_TEXT_BYTES, TOKEN_TEXT_PREFIX "%s-%s-%s-", t->id, t->pin, t->secret);
	const size_t n = strlen(buf);
	fingerprint_bytes(buf, n, hash);
	text_format(buf + n, TOKEN_TEXT_BYTES - n, "%.*s", LENGTH - CHECKSUM_AT, hash);
	return buf;
}

static bool take_part(const char *text, char *part, size_t size)
{
	memcpy(part, text, size - 1);
	return token_is_hex(part, size);
}

// Leaves out what terminals, mails and shells put into a long line. The checksum shows whether the rest is whole.
// Returns the number of characters, up to n_max, which may be more than were copied.
static size_t strip_noise(const char *typed, size_t n_max, char buf[TOKEN_TEXT_BYTES])
{
	size_t n = 0;
	memset(buf, 0, TOKEN_TEXT_BYTES);
	for (; *typed != '\0' && n < n_max; typed++) {
		if (strchr(" \t\r\n\\\"'>", *typed) != nullptr)
			continue;
		if (n < LENGTH)
			buf[n] = *typed;
		n++;
	}
	return n;
}

// `text` begins with the prefix, and had n characters.
static int parse_stripped(const char *text, size_t n, struct token_text *ret_token, struct error *err)
{
	struct token_text t = {};
	char again[TOKEN_TEXT_BYTES];
	if (n != LENGTH)
		return error_set(err, ERR_INVALID, "the token is %s: it has %zu characters instead of %d; copy it again",
		                 n < LENGTH ? "cut" : "too long", n, LENGTH);
	if (!take_part(text + ID_AT, t.id, sizeof t.id) || !take_part(text + PIN_AT, t.pin, sizeof t.pin) ||
	    !take_part(text + SECRET_AT, t.secret, sizeof t.secret) ||
	    strncmp(token_text_format(&t, again), text, LENGTH) != 0)
		return error_set(err, ERR_INVALID, "the token is mistyped: its checksum does not match; copy it again");
	*ret_token = t;
	return 0;
}

// `token create` prints a whole command, or JSON that has the token twice. A name there may begin like a token, too.
static int find_in_output(const char *output, struct token_text *ret_token, struct error *err)
{
	char text[TOKEN_TEXT_BYTES];
	struct token_text found = {};
	struct token_text t = {};
	struct error failure = {};
	error_set(&failure, ERR_INVALID,
	          "the token is mistyped or cut: it must begin with " TOKEN_TEXT_PREFIX
	          "; `anantactl token create` prints one");
	for (const char *at = output; (at = strstr(at, TOKEN_TEXT_PREFIX)) != nullptr; at++) {
		if (parse_stripped(text, strip_noise(at, LENGTH, text), &t, &failure) != 0)
			continue;
		if (found.id[0] != '\0' && strcmp(found.id, t.id) != 0)
			return error_set(err, ERR_INVALID, "there are several tokens, such as %s and %s; keep one", found.id, t.id);
		found = t;
	}
	if (found.id[0] == '\0')
		return error_copy(err, &failure);
	*ret_token = found;
	return 0;
}

int token_text_parse(const char *typed, struct token_text *ret_token, struct error *err)
{
	char text[TOKEN_TEXT_BYTES];
	const size_t n = strip_noise(typed, SIZE_MAX, text);
	if (strncmp(text, TOKEN_TEXT_PREFIX, ID_AT) != 0)
		return find_in_output(typed, ret_token, err);
	return parse_stripped(text, n, ret_token, err);
}

bool token_pin_matches(const char *pin, const char *fingerprint)
{
	return token_is_hex(pin, TOKEN_PIN_BYTES) && strncmp(pin, fingerprint, TOKEN_PIN_BYTES - 1) == 0;
}

void token_secret_hash(const char *secret, char *buf)
{
	fingerprint_bytes(secret, strlen(secret), buf);
}

bool token_secret_matches(const char *secret, const struct token *t)
{
	char hash[FINGERPRINT_BYTES];
	token_secret_hash(secret, hash);
	return CRYPTO_memcmp(hash, t->hash, sizeof hash) == 0;
}

int access_secret_draw(char *ret_secret, struct error *err)
{
	const size_t n = strlen(ACCESS_SECRET_PREFIX);
	text_copy(ret_secret, ACCESS_SECRET_BYTES, ACCESS_SECRET_PREFIX);
	return draw_hex(ret_secret + n, ACCESS_SECRET_BYTES - n)
	           ? 0
	           : error_set(err, ERR_IO, "OpenSSL gives no random numbers");
}

const char *access_secret_id(const char *secret, char *buf)
{
	char hash[FINGERPRINT_BYTES];
	token_secret_hash(secret, hash);
	text_format(buf, ACCESS_ID_BYTES, "%.*s", ACCESS_ID_BYTES - 1, hash);
	return buf;
}

const char *access_secret_rotated_id(const char *secret, char *buf)
{
	const char *digits = access_is_secret(secret) ? secret + strlen(ACCESS_SECRET_PREFIX) : "";
	text_format(buf, ACCESS_ID_BYTES, "%.*s", ACCESS_ID_BYTES - 1, digits);
	return buf;
}

bool access_secret_matches(const char *secret, const struct access_token *t, uint64_t now_ms)
{
	char presented[FINGERPRINT_BYTES];
	token_secret_hash(secret, presented);
	access_mark_hash(t, presented);
	if (now_ms < t->previous_ends_ms && CRYPTO_memcmp(presented, t->previous_hash, sizeof presented) == 0)
		return true;
	return CRYPTO_memcmp(presented, t->hash, sizeof presented) == 0;
}
