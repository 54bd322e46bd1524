// What a certificate says, as far as Ananta looks at it: whose it is, who signed it, and how long it holds.
//
// Times are seconds since 1970. Threads: any.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/trust/revocation.h"

#define CERTIFICATE_NAME_BYTES 257 // RFC 5280 allows 64 characters, and UTF-8 needs up to 4 bytes for each

struct certificate {
	struct identity identity; // IDENTITY_NONE of an authority, and of certificates that were not made for Ananta
	bool is_authority;
	char subject[CERTIFICATE_NAME_BYTES]; // its common name in UTF-8; cut when it is long
	char issuer[CERTIFICATE_NAME_BYTES]; // likewise
	uint64_t from_s;
	uint64_t until_s;
	char fingerprint[FINGERPRINT_BYTES];
};

// Warned of from then on: when two weeks are left (of an authority: 90 days), or a third of its life where that is less.
uint64_t certificate_warn_s(const struct certificate *c);

bool certificate_is_valid(const struct certificate *c, uint64_t now_s); // by its dates

// "good", "expires soon", "expired" or "not yet valid".
const char *certificate_state_name(const struct certificate *c, uint64_t now_s);

// A part of a day counts as one; 0 once it has expired.
uint64_t certificate_days_left(const struct certificate *c, uint64_t now_s);

// For sentences: "2026-12-01 10:00 UTC", or the day alone, into CERTIFICATE_TIME_BYTES.
#define CERTIFICATE_TIME_BYTES 80
const char *certificate_format_time(uint64_t s, char *buf);
const char *certificate_format_day(uint64_t s, char *buf);

// A subject's or issuer's name, which anybody can choose, for sentences, logs and events: what is no plain ASCII is "?". Into
// CERTIFICATE_NAME_BYTES.
const char *certificate_format_name(const char *name, char *buf);

// Whose it says that it is: "mux/mux1", or its subject in quotes. Into CERTIFICATE_OWNER_BYTES.
#define CERTIFICATE_OWNER_BYTES (CERTIFICATE_NAME_BYTES + 4)
const char *certificate_format_owner(const struct certificate *c, char *buf);

// The first certificate of a text in PEM. ERR_INVALID.
NODISCARD int certificate_parse(const char *pem, struct certificate *ret_certificate, struct error *err);

// Reads the first certificate, and moves *pem behind it. False: there is none, or it is damaged.
bool certificate_next(const char **pem, struct certificate *ret_certificate);

// Finds the first part of a file that OpenSSL ignores though it may be meant as a certificate. `pem` has a terminator behind its n bytes.
// ERR_INVALID with the line.
NODISCARD int certificate_check_file(const char *pem, size_t n, struct error *err);

struct x509_st;
void certificate_read(const struct x509_st *x509, struct certificate *ret_certificate);
void certificate_fingerprint(const struct x509_st *x509, char *buf); // into FINGERPRINT_BYTES that are zeroed

// SHA-256 in hex, into FINGERPRINT_BYTES; "" if OpenSSL fails.
void fingerprint_bytes(const void *bytes, size_t n, char *buf);
