// Renews a CA and its issuer after they have expired. Both keep their names and keys, and get new dates. So a program
// that has only the expired certificates can verify the renewed ones, whoever offers them: only the CA's key can have
// signed them. The renewed CA follows the issuer in each chain, and thus reaches every program with its next handshake.
//
// All certificates are texts in PEM, and each result is for memory_free.
// Threads: any. Fuzz target: tests/fuzz/ca_renewal.
#pragma once

#include "common/tls/pki.h"

// Makes the issuer's certificate valid for `wanted`, and the CA's too unless it is valid at `now_s`. *ret_chain is the
// issuer's certificate followed by the CA's. Fails with ERR_IO, or with ERR_INVALID if this CA has not signed the
// issuer or is an intermediate CA.
NODISCARD int ca_renewal_sign(const struct pki_pair *ca, const char *issuer, uint64_t now_s,
                              const struct pki_validity *wanted, char **ret_chain, struct error *err);

// Looks in `offered` for the renewal of the issuer in `chain` (a tls.crt, or an issuer's ca.crt). Returns `chain` with
// the renewed issuer and its CA in place of the old issuer. Returns NULL if the issuer is valid, or if none of the
// `authorities` has signed such a renewal.
char *ca_renewal_update_chain(const char *chain, const char *authorities, const char *offered, uint64_t now_s);

// Returns a ca.crt in which an out-of-date CA is replaced by its renewal in `chain`. The rest of the text stays.
// Returns NULL if nothing changes.
char *ca_renewal_update_authorities(const char *authorities, const char *chain, uint64_t now_s);

// Updates tls.crt and ca.crt in `dir` with the renewed issuer and CA in `offered`. Does nothing if tls.crt needs no
// renewal, or none is offered. Fails with ERR_IO.
NODISCARD int ca_renewal_update_files(const char *dir, const char *offered, struct error *err);
