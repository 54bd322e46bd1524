// Whether the managers let an identity in. An identity without such an object is let in with any good certificate.
//
//   (none) --host remove, mux remove--> REMOVED --pki admit--> (none)
//   (any)  --pki revoke---------------> REVOKED --pki admit--> ADMITTED
//
// A thief may have renewed the stolen certificate, so a revocation covers the identity and not a serial number. After an admission,
// every certificate that was valid before the revocation stays refused, except the one that the operator has named. That exception is
// needed because authorities date their certificates back.
//
// An admission with a later `revoked_ms` is a cut-off. It refuses earlier certificates, but keeps access tokens.
#pragma once

#include "common/model/fields.h"
#include "common/model/identity.h"
#include "common/model/ip_addr.h"
#include "common/model/unknown.h"

#define LIMIT_REVOCATIONS 120000
#define FINGERPRINT_BYTES 65 // SHA-256 of a certificate in hex, with its terminator

enum revocation_status { STANDING_ADMITTED, REVOCATION_REMOVED, STANDING_REVOKED };

struct standing {
	struct ip_addr id; // identity_id(&who)
	struct identity who;
	uint32_t state; // enum revocation_status
	uint64_t revoked_ms; // the last time, by the managers' clock; 0: never
	char admitted[FINGERPRINT_BYTES]; // "": no certificate was named
	struct unknown_fields unknown;
};

extern const struct record standing_record;

const char *revocation_status_name(uint32_t state);

// Returns true if the last revocation covers the certificate that has this fingerprint and is valid from `from_s`.
bool standing_covers(const struct standing *s, uint64_t from_s, const char *fingerprint);

// Checks that this certificate may connect. `s` may be NULL. The message of ERR_DENIED names the command that admits
// the identity.
NODISCARD int standing_check(const struct standing *s, uint64_t from_s, const char *fingerprint, struct error *err);
