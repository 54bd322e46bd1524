// The authority, the issuer and the certificates that a manager's machine makes without asking anybody.
//
// In each directory the certificate is written last, so a directory that has one is complete.
#pragma once

#include "common/tls/credentials.h"
#include "common/tls/name_constraints.h"
#include "common/tls/pki.h"
#include "manager/clients/cli/site/site.h"

// Only an operator renews the authority, the issuer or root's certificate, which lies beside the issuer's key anyway.
enum { KEYS_LASTING_DAYS = 3650, KEYS_PROGRAM_DAYS = 7 };

// Sets up the site's CA, and creates a new one if `kept_dir` is NULL. Otherwise `kept_dir` has the ca.key of an
// existing CA, and should have its ca.crt. That key is used where it is, and never copied.
// `constraints` are for a new certificate of the CA.
NODISCARD int keys_create_authority(const char *kept_dir, const char *constraints, struct error *err);
// Extends a new CA's constraints by the subnets of a machine, where later gateways are likely to be too.
NODISCARD int keys_allow_subnets(const struct site *s, char *constraints, struct error *err);
// Creates the site's issuer, signed with the CA's key in `kept_dir`, or in the site's own directory if that is NULL.
NODISCARD int keys_create_issuer(const char *kept_dir, struct error *err);

// Checks that the CA in this directory can sign an issuer. It writes nothing.
NODISCARD int keys_check_authority(const char *dir, struct error *err);
bool keys_has_file(const char *dir, const char *name);

// Checks that keys_renew_authority can sign the renewal with the same `kept_dir`. It writes nothing.
NODISCARD int keys_check_renewal(const char *kept_dir, struct error *err);
// Renews the issuer, which is out of date, and the CA if that is too (common/tls/ca_renewal.h). `kept_dir` has the CA's
// key, or is NULL for the site's own directory.
NODISCARD int keys_renew_authority(const char *kept_dir, struct error *warning, struct error *err);

struct issued_keys {
	char *authorities;
	struct pki_pair pair;
};

// Creates a key and a certificate that the issuer signs. `names` is as for pki_sign_server_request. The caller frees
// *ret_keys with keys_fini, also on failure.
NODISCARD int keys_issue(const struct identity *who, const char *names, uint64_t days, struct issued_keys *ret_keys,
                         struct error *err);
void keys_fini(struct issued_keys *keys);
NODISCARD int keys_issue_into(const char *dir, const struct identity *who, const char *names, uint64_t days,
                              struct error *err);

NODISCARD int keys_write(const char *dir, const struct credentials_pem *pem, struct error *err);
bool keys_read_certificate(const char *dir, const char *name, struct certificate *ret_certificate);
