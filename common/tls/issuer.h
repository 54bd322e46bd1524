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

// Reads the issuer's own certificate from its ca.crt. Fails with ERR_IO or ERR_INVALID.
NODISCARD int issuer_read_certificate(const struct issuer *issuer, struct certificate *ret_certificate,
                                      struct error *err);

// Returns true if there is an issuer, and the certificate is due for renewal: it has less than half of `life_s` left,
// would outlast a new one, or is not yet valid.
bool issuer_finds_due(const struct issuer *issuer, const struct certificate *c, uint64_t now_s);

// Returns the days that a certificate has left when it becomes due, rounded up. Returns 0 if there is no issuer.
uint64_t issuer_renewal_days(const struct issuer *issuer);

// Returns true if a tenant's certificate is due for renewal. That is after a third of its own life, because it has no
// grace period.
bool issuer_finds_tenant_due(const struct certificate *c, uint64_t now_s);

// Signs a certificate of `who` for the key in the request. It is dated back for slow clocks, but not before
// `not_before_s`. The caller frees *ret_chain, the certificate with its chain, with memory_free. Fails with ERR_IO or
// ERR_INVALID.
NODISCARD int issuer_sign(const struct issuer *issuer, const struct identity *who, const char *request, uint64_t now_s,
                          uint64_t not_before_s, char **ret_chain, struct error *err);

// Signs a certificate as issuer_sign does, with server names as for pki_sign_server_request.
NODISCARD int issuer_sign_server(const struct issuer *issuer, const struct identity *who, const char *names,
                                 const char *request, uint64_t now_s, uint64_t not_before_s, char **ret_chain,
                                 struct error *err);

// Gives the credentials a new key and certificate. `authorities` are as for credentials_install.
NODISCARD int issuer_reissue(const struct issuer *issuer, struct credentials *own, const char *authorities,
                             uint64_t now_s, struct error *err);

// Renews a manager's own certificate if it is due. A manager has the issuer itself, and needs no leader for this.
NODISCARD int issuer_renew_own(const struct issuer *issuer, struct credentials *own, uint64_t now_s,
                               bool *ret_is_renewed, struct error *err);
