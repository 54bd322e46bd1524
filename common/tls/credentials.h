// What a program shows to prove who it is, and whose word it takes for others: a certificate, its private key, and the certificates of
// the authorities. In a directory they are `tls.crt` (with intermediate ones after it, if any), `tls.key` and `ca.crt`, in PEM:
// the names that Kubernetes gives them, too.
//
// Connections that exist keep what they were made with; a changed certificate is shown by those that begin later.
// Threads: one, that of the connections that are made with it.
#pragma once

#include "common/tls/certificate.h"
#include "common/tls/issuer_list.h"

#define CREDENTIALS_DIR "/etc/ananta/tls"
#define CREDENTIALS_DIR_BYTES 512

struct credentials;

// The same as texts in PEM.
struct credentials_pem {
	const char *authorities;
	const char *certificate;
	const char *key;
};

// ERR_IO, ERR_INVALID with the file and what is wrong; ERR_NO_MEMORY. A certificate that has expired is loaded like any other: peers
// refuse it until it is renewed, and the program does what it can without them.
NODISCARD int credentials_load(const char *dir, struct credentials **ret_credentials, struct error *err);
NODISCARD int credentials_create(const struct credentials_pem *pem, struct credentials **ret_credentials,
                                 struct error *err);

// For a newcomer, which trusts only the authority that its token pins. It shows the certificate in `dir`, or none if that is NULL.
NODISCARD int credentials_create_pinned(const char *pin, const char *dir, struct credentials **ret_credentials,
                                        struct error *err);
bool credentials_are_pinned(const struct credentials *c);

struct credentials *credentials_ref(struct credentials *c);
void credentials_unref(struct credentials *c); // the last one frees it; NULL is fine

// Reads the files again if they have changed since; *ret_is_new says so. When they cannot be used it goes on with what it has,
// and says why once for each change.
NODISCARD int credentials_reload(struct credentials *c, bool *ret_is_new, struct error *err);

const struct certificate *credentials_certificate(const struct credentials *c);
const char *credentials_dir(const struct credentials *c); // "": they are not from files

// Loads those of a program of this role and name. ERR_INVALID also says whose the certificate is instead.
NODISCARD int credentials_load_for(const char *dir, enum identity_role role, const char *name,
                                   struct credentials **ret_credentials, struct error *err);

// The same for a program that has work to do without them: what cannot be used is read again by credentials_reload, and until it can be no
// connection can be made. ERR_NO_MEMORY.
NODISCARD int credentials_expect(const char *dir, enum identity_role role, const char *name,
                                 struct credentials **ret_credentials, struct error *err);

// What is wrong with the files as they were read last; NULL: nothing. credentials_are_usable: there are some, be they older ones.
const char *credentials_problem(const struct credentials *c);
bool credentials_are_usable(const struct credentials *c);

// Does ca.crt or tls.crt have an unreadable part beside a readable certificate? Such files load, so this is a warning.
bool credentials_find_ignored(const char *dir, struct error *ret_warning);
bool credentials_take_warning(struct credentials *c, struct error *ret_warning); // the same, once after each load

// The certificates of ca.crt.
const struct certificate *credentials_authorities(const struct credentials *c, uint32_t *ret_n);
bool credentials_trust(const struct credentials *c, const char *fingerprint); // is this one among them?

const struct issuer_list *credentials_issuers(const struct credentials *c);

// The list of issuers and those certificates, without whatever else the file holds; for memory_free. ERR_NO_MEMORY.
NODISCARD int credentials_write_authorities(const struct credentials *c, char **ret_text, struct error *err);

// The same with another list. Unless `only` is NULL, it keeps just the CAs whose fingerprints that text contains. It
// appends the first certificate of the text `more`, if that has one.
NODISCARD int credentials_format_authorities(const struct credentials *c, const struct issuer_list *list,
                                             const char *only, const char *more, char **ret_text, struct error *err);

// Writes the fingerprint of the one that vouches for the own certificate, into FINGERPRINT_BYTES that are zeroed. False: none does.
bool credentials_find_root(const struct credentials *c, char *buf);

// Counts how often the files were read again.
uint32_t credentials_generation(const struct credentials *c);

// As a server, lets Ananta's daemons through the handshake if their certificates are out of date by at most this time,
// in either direction. The caller may only renew them, or report the time. Before the first connection.
void credentials_allow_grace(struct credentials *c, uint32_t grace_s);

// As a client, takes a renewed CA (ca_renewal.h) from a server's chain into its files. Only the one thread that renews
// these files may ask for this.
void credentials_follow_ca_renewal(struct credentials *c);

// Replaces the certificate and the key, also in the files. ERR_INVALID: they are of somebody else, or of no authority of ca.crt; ERR_IO.
// pem->authorities may be NULL. They replace ca.crt only if their list of issuers is newer, so the file of a cluster
// that has never replaced its issuer stays the operator's.
NODISCARD int credentials_install(struct credentials *c, const struct credentials_pem *pem, struct error *err);

// Replaces ca.crt. ERR_IO, ERR_INVALID.
NODISCARD int credentials_install_authorities(struct credentials *c, const char *text, struct error *err);

// A file of such a directory: all of it, ended by a 0, for memory_free; and written whole or not at all. ERR_IO, ERR_INVALID.
NODISCARD int credentials_read_text(const char *dir, const char *name, char **ret_text, struct error *err);
NODISCARD int credentials_write_text(const char *dir, const char *name, const char *text, bool is_secret,
                                     struct error *err);

// For session.c.
struct ssl_st;
struct bio_method_st;
struct ssl_st *credentials_new_ssl(const struct credentials *c);
void credentials_on_server_chain(struct credentials *c, const struct ssl_st *ssl);
const struct bio_method_st *credentials_bio_method(const struct credentials *c);
