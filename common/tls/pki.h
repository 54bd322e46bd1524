// A certificate authority for small sites, the lab and the tests: makes its own certificate, and signs those of managers, muxes,
// agents and people. Keys are of the curve P-256. Any other authority will do as well; docs/guides/security.md says what a certificate must
// say.
//
// Threads: any.
#pragma once

#include "common/model/identity.h"

#define PKI_SKEW_S 3600u // certificates are dated back by so much, since clocks of other machines may be behind

// Seconds since 1970.
struct pki_validity {
	uint64_t from_s;
	uint64_t until_s;
};

// A certificate and its private key, in PEM.
struct pki_pair {
	char *certificate;
	char *key;
};

void pki_pair_fini(struct pki_pair *pair);

// An authority of that name, with these constraints (name_constraints.h). ERR_NO_MEMORY, ERR_IO (OpenSSL's reason).
// The pair is for pki_pair_fini, as below.
NODISCARD int pki_create_authority(const char *name, const char *constraints, const struct pki_validity *validity,
                                   struct pki_pair *ret_authority, struct error *err);

// The same with a key that exists, for an authority whose certificate is lost. ERR_INVALID: it is no key.
NODISCARD int pki_recreate_authority(const char *key_pem, const char *name, const char *constraints,
                                     const struct pki_validity *validity, struct pki_pair *ret_authority,
                                     struct error *err);

// A certificate of `identity`, signed by the authority; it never holds longer than the authority's own. ERR_INVALID when the
// authority is none.
NODISCARD int pki_issue(const struct pki_pair *authority, const struct identity *identity,
                        const struct pki_validity *validity, struct pki_pair *ret_pair, struct error *err);

// The same, with names as for pki_sign_server_request. ERR_INVALID if the authority's constraints exclude one.
NODISCARD int pki_issue_server(const struct pki_pair *authority, const struct identity *identity, const char *names,
                               const struct pki_validity *validity, struct pki_pair *ret_pair, struct error *err);

// An authority that the first one vouches for, and that can sign certificates but no further authorities.
// It gets the same constraints.
NODISCARD int pki_create_intermediate(const struct pki_pair *authority, const char *name,
                                      const struct pki_validity *validity, struct pki_pair *ret_pair,
                                      struct error *err);

// Copies a certificate with other dates. Unless it is the authority's own, the copy ends no later than the authority's
// certificate, which follows it. For memory_free.
struct x509_st;
NODISCARD int pki_sign_again(const struct pki_pair *authority, const struct x509_st *old,
                             const struct pki_validity *validity, char **ret_chain, struct error *err);

// ca.crt and ca.key of a directory. ERR_IO. The pair is for pki_pair_fini also on failure.
NODISCARD int pki_read_authority(const char *dir, struct pki_pair *ret_authority, struct error *err);
NODISCARD int pki_write_authority(const char *dir, const struct pki_pair *authority, struct error *err);

// A new key, and in the place of the certificate a request for one (PKCS #10).
NODISCARD int pki_make_request(struct pki_pair *ret_request, struct error *err);

// As pki_issue, for the key of a request, of which nothing else is taken. The authority's certificates follow the new one; for memory_free.
NODISCARD int pki_sign_request(const struct pki_pair *authority, const struct identity *identity, const char *request,
                               const struct pki_validity *validity, char **ret_chain, struct error *err);

// The same, for a certificate that browsers accept under these names (server_names.h). NULL or "": none. It leaves out
// the names that the authority's constraints exclude, so that a gateway never fails to join or to renew.
NODISCARD int pki_sign_server_request(const struct pki_pair *authority, const struct identity *identity,
                                      const char *names, const char *request, const struct pki_validity *validity,
                                      char **ret_chain, struct error *err);

// Verifies a request, and writes the SHA-256 of its public key into FINGERPRINT_BYTES. ERR_INVALID, ERR_IO.
NODISCARD int pki_fingerprint_request(const char *request, char *buf, struct error *err);
