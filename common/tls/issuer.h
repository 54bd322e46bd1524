// An intermediate authority that managers sign short-lived certificates with. Its directory holds `ca.crt`, with the certificates
// between it and the root behind its own, and `ca.key`. The files are read for each signature, so they can be replaced at any time.
//
// Threads: any.
#pragma once

#include "common/tls/credentials.h"

struct issuer {
	char dir[CREDENTIALS_DIR_BYTES]; // "": there is none
	uint32_t life_s; // of what it signs
	uint32_t grace_s; // for so long after its end, the certificate of a mux, agent or gateway can still be renewed
};

// ERR_IO, ERR_INVALID.
NODISCARD int issuer_read_certificate(const struct issuer *issuer, struct certificate *ret_certificate,
                                      struct error *err);

// A certificate is renewed in the second half of a life, when it would outlast a new one, and before it is valid.
bool issuer_finds_due(const struct issuer *issuer, const struct certificate *c, uint64_t now_s);

// A tenant's is renewed after a third of its own life, because it has no grace.
bool issuer_finds_tenant_due(const struct certificate *c, uint64_t now_s);

// A certificate of `who` for the key of the request, with its chain; for memory_free. It is dated back for slow clocks, but not before
// `not_before_s`. ERR_IO, ERR_INVALID.
NODISCARD int issuer_sign(const struct issuer *issuer, const struct identity *who, const char *request, uint64_t now_s,
                          uint64_t not_before_s, char **ret_chain, struct error *err);

// The same, with names as for pki_sign_server_request.
NODISCARD int issuer_sign_server(const struct issuer *issuer, const struct identity *who, const char *names,
                                 const char *request, uint64_t now_s, uint64_t not_before_s, char **ret_chain,
                                 struct error *err);

// Gives the credentials a new key and certificate. `authorities` are as for credentials_install.
NODISCARD int issuer_reissue(const struct issuer *issuer, struct credentials *own, const char *authorities,
                             uint64_t now_s, struct error *err);

// A manager has the issuer itself, and needs no leader. Does nothing unless the certificate is due.
NODISCARD int issuer_renew_own(const struct issuer *issuer, struct credentials *own, uint64_t now_s,
                               bool *ret_is_renewed, struct error *err);
