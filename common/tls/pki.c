#include "common/tls/pki.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/tls/credentials.h"
#include "common/tls/name_constraints.h"

#define SERIAL_BYTES 16 // at least 64 random bits, at most 20 bytes (RFC 5280 section 4.1.2.2)

// Who signs; itself for an authority's own certificate.
struct signer {
	X509 *certificate;
	EVP_PKEY *key;
	char constraints[NAME_CONSTRAINTS_BYTES];
};

void pki_pair_fini(struct pki_pair *pair)
{
	if (pair->key != NULL)
		OPENSSL_cleanse(pair->key, strlen(pair->key));
	memory_free(pair->certificate);
	memory_free(pair->key);
	*pair = (struct pki_pair){ 0 };
}

static int fail(const char *what, struct error *err)
{
	const char *reason = ERR_reason_error_string(ERR_peek_last_error());
	ERR_clear_error();
	return error_set(err, ERR_IO, "%s: %s", what, reason != NULL ? reason : "OpenSSL gives no reason");
}

// What was written to a BIO, as a text; NULL unless that went well. Frees the BIO.
static char *take_text(BIO *bio, bool is_written)
{
	char *bytes = NULL;
	long n = is_written ? BIO_get_mem_data(bio, &bytes) : 0;
	char *text = n > 0 ? memory_array((size_t)n + 1, 1) : NULL;
	if (text != NULL)
		memcpy(text, bytes, (size_t)n);
	BIO_free(bio);
	return text;
}

// With `rest` behind it. NULL: out of memory.
static char *write_certificate(X509 *certificate, const char *rest)
{
	BIO *out = BIO_new(BIO_s_mem());
	return take_text(out, out != NULL && PEM_write_bio_X509(out, certificate) == 1 &&
	                          (rest[0] == '\0' || BIO_puts(out, rest) > 0));
}

// Takes the text of the certificate, which may be NULL.
static int make_pair(char *certificate, EVP_PKEY *key, struct pki_pair *ret_pair, struct error *err)
{
	BIO *out = BIO_new(BIO_s_secmem());
	struct pki_pair pair = { .certificate = certificate };
	pair.key = take_text(out, out != NULL && PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) == 1);
	if (pair.certificate == NULL || pair.key == NULL) {
		pki_pair_fini(&pair);
		return fail("the certificate cannot be written", err);
	}
	*ret_pair = pair;
	return 0;
}

static bool add_extension(X509 *x, X509 *issuer, int nid, const char *value)
{
	X509V3_CTX context;
	X509V3_set_ctx(&context, issuer, x, NULL, NULL, 0);
	X509V3_set_ctx_nodb(&context);
	X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
	bool ok = extension != NULL && X509_add_ext(x, extension, -1) == 1;
	X509_EXTENSION_free(extension);
	return ok;
}

static bool set_serial(X509 *x)
{
	unsigned char bytes[SERIAL_BYTES];
	if (RAND_bytes(bytes, sizeof bytes) != 1)
		return false;
	bytes[0] = (unsigned char)((bytes[0] & 0x7f) | 0x40); // positive, and always of this length
	BIGNUM *number = BN_bin2bn(bytes, sizeof bytes, NULL);
	bool ok = number != NULL && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(x)) != NULL;
	BN_free(number);
	return ok;
}

static bool set_dates(X509 *x, const struct pki_validity *validity)
{
	return ASN1_TIME_set(X509_getm_notBefore(x), (time_t)validity->from_s) != NULL &&
	       ASN1_TIME_set(X509_getm_notAfter(x), (time_t)validity->until_s) != NULL;
}

// All but the extensions and the signature.
static X509 *create_certificate(const char *field, const char *name, const struct pki_validity *validity, EVP_PKEY *key,
                                X509 *issuer)
{
	X509 *x = X509_new();
	if (x == NULL)
		return NULL;
	X509_NAME *subject = X509_get_subject_name(x);
	bool ok = X509_set_version(x, X509_VERSION_3) == 1 && set_serial(x) &&
	          X509_NAME_add_entry_by_txt(subject, field, MBSTRING_UTF8, (const unsigned char *)name, -1, -1, 0) == 1 &&
	          X509_set_issuer_name(x, X509_get_subject_name(issuer != NULL ? issuer : x)) == 1 &&
	          set_dates(x, validity) && X509_set_pubkey(x, key) == 1;
	if (ok)
		return x;
	X509_free(x);
	return NULL;
}

// The key usages keep a CA that a browser has imported from vouching for mail and programs.
static bool add_constraints(X509 *x, X509 *issuer, const char *constraints)
{
	return constraints[0] == '\0' || (name_constraints_write(constraints, x) &&
	                                  add_extension(x, issuer, NID_ext_key_usage, "serverAuth,clientAuth"));
}

// Takes the key, which may be NULL.
static int certify_authority(EVP_PKEY *key, const char *name, const char *constraints,
                             const struct pki_validity *validity, struct pki_pair *ret_authority, struct error *err)
{
	X509 *x = key != NULL ? create_certificate("CN", name, validity, key, NULL) : NULL;
	bool ok = x != NULL && add_extension(x, x, NID_basic_constraints, "critical,CA:TRUE,pathlen:1") &&
	          add_extension(x, x, NID_key_usage, "critical,keyCertSign,cRLSign") &&
	          add_constraints(x, x, constraints) && add_extension(x, x, NID_subject_key_identifier, "hash") &&
	          X509_sign(x, key, EVP_sha256()) > 0;
	int code = ok ? make_pair(write_certificate(x, ""), key, ret_authority, err) : fail("cannot create the CA", err);
	X509_free(x);
	EVP_PKEY_free(key);
	return code;
}

int pki_create_authority(const char *name, const char *constraints, const struct pki_validity *validity,
                         struct pki_pair *ret_authority, struct error *err)
{
	return certify_authority(EVP_EC_gen("P-256"), name, constraints, validity, ret_authority, err);
}

int pki_recreate_authority(const char *key_pem, const char *name, const char *constraints,
                           const struct pki_validity *validity, struct pki_pair *ret_authority, struct error *err)
{
	BIO *in = BIO_new_mem_buf(key_pem, -1);
	EVP_PKEY *key = in != NULL ? PEM_read_bio_PrivateKey(in, NULL, NULL, NULL) : NULL;
	BIO_free(in);
	if (key != NULL)
		return certify_authority(key, name, constraints, validity, ret_authority, err);
	ERR_clear_error();
	return error_set(err, ERR_INVALID, "the CA's key is not a private key in PEM");
}

static int read_signer(const struct pki_pair *authority, struct signer *ret_signer, struct error *err)
{
	BIO *certificate = BIO_new_mem_buf(authority->certificate, -1);
	BIO *key = BIO_new_mem_buf(authority->key, -1);
	struct signer s = { 0 };
	if (certificate != NULL && key != NULL) {
		s.certificate = PEM_read_bio_X509(certificate, NULL, NULL, NULL);
		s.key = PEM_read_bio_PrivateKey(key, NULL, NULL, NULL);
	}
	BIO_free(certificate);
	BIO_free(key);
	name_constraints_read(authority->certificate, s.constraints);
	*ret_signer = s;
	if (s.certificate == NULL || s.key == NULL || X509_check_private_key(s.certificate, s.key) != 1 ||
	    X509_check_ca(s.certificate) != 1) {
		ERR_clear_error();
		return error_set(err, ERR_INVALID, "the CA's certificate and key do not match, or do not belong to a CA");
	}
	return 0;
}

// Only managers and gateways are connected to, so only they may show their certificate as a server.
static const char *usage_of(enum identity_role role)
{
	return role == IDENTITY_MANAGER || role == IDENTITY_GATEWAY ? "serverAuth,clientAuth" : "clientAuth";
}

// Without an identity it is an intermediate authority.
static bool add_purpose(X509 *x, const struct signer *signer, const struct identity *identity, const char *spelled)
{
	X509 *issuer = signer->certificate;
	char who[IDENTITY_TEXT_BYTES];
	char names[sizeof "URI:" IDENTITY_SCHEME "//" + sizeof who + SERVER_NAMES_SPELLED_BYTES];
	if (identity == NULL)
		return add_extension(x, issuer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
		       add_extension(x, issuer, NID_key_usage, "critical,keyCertSign,cRLSign") &&
		       add_constraints(x, issuer, signer->constraints);
	// Below a CA with constraints, Go's TLS clients, such as Prometheus, refuse a URI that has no host.
	const char *slashes = signer->constraints[0] != '\0' && spelled[0] != '\0' ? "//" : "";
	(void)text_format(names, sizeof names, "URI:" IDENTITY_SCHEME "%s%s%s", slashes, identity_format(identity, who),
	                  spelled);
	return add_extension(x, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
	       add_extension(x, issuer, NID_key_usage, "critical,digitalSignature") &&
	       add_extension(x, issuer, NID_ext_key_usage, usage_of(identity->role)) &&
	       add_extension(x, issuer, NID_subject_alt_name, names);
}

struct subject {
	const char *name;
	const struct identity *identity; // NULL: an authority
	EVP_PKEY *key; // NULL: it could not be made
	struct pki_validity validity;
	const char *chain; // that follows its certificate
	const char *server_names; // may be NULL
	bool needs_all_names;
};

// Spells the subject's server names, without those that the signer's constraints exclude.
static int spell_allowed_names(const struct signer *signer, const struct subject *s, char *spelled, struct error *err)
{
	char allowed[SERVER_NAMES_BYTES] = "";
	if (s->server_names == nullptr || s->server_names[0] == '\0')
		return 0;
	if (server_names_spell(s->server_names, spelled, err) != 0)
		return ERR_INVALID;
	for (struct list_reader l = { .rest = s->server_names }; list_next(&l);) {
		const size_t n = strlen(allowed);
		if (name_constraints_allow(signer->constraints, l.item))
			text_format(allowed + n, sizeof allowed - n, "%s%s", n > 0 ? "," : "", l.item);
		else if (s->needs_all_names)
			return error_set(err, ERR_INVALID,
			                 "the CA is not valid for %.70s. Add that name with --ca-names, to `anantactl pki init` or "
			                 "to `anantactl pki rotate --new-ca`",
			                 l.item);
	}
	spelled[0] = '\0';
	return allowed[0] != '\0' ? server_names_spell(allowed, spelled, err) : 0;
}

static int sign_as(const struct signer *signer, const struct subject *s, char **ret_text, struct error *err)
{
	struct pki_validity held = s->validity;
	struct certificate own;
	char spelled[SERVER_NAMES_SPELLED_BYTES] = "";
	if (spell_allowed_names(signer, s, spelled, err) != 0)
		return ERR_INVALID;
	certificate_read(signer->certificate, &own);
	if (own.until_s < held.from_s)
		return error_set(err, ERR_INVALID, "the CA or issuer expired on %s, so it cannot sign",
		                 certificate_format_day(own.until_s, (char[CERTIFICATE_TIME_BYTES]){ 0 }));
	held.until_s = own.until_s < held.until_s ? own.until_s : held.until_s;
	if (s->identity == NULL && X509_get_pathlen(signer->certificate) == 0)
		return error_set(err, ERR_INVALID,
		                 "this CA may not sign another CA; create a new one with `anantactl pki init`, and add its "
		                 "ca.crt to the ca.crt of every machine");
	// TLS libraries take a common name for a DNS name, and check it against the constraints.
	const char *field = s->identity != nullptr && signer->constraints[0] != '\0' ? "OU" : "CN";
	X509 *x = s->key != NULL ? create_certificate(field, s->name, &held, s->key, signer->certificate) : NULL;
	bool ok = x != NULL && add_purpose(x, signer, s->identity, spelled) &&
	          add_extension(x, signer->certificate, NID_subject_key_identifier, "hash") &&
	          add_extension(x, signer->certificate, NID_authority_key_identifier, "keyid") &&
	          X509_sign(x, signer->key, EVP_sha256()) > 0;
	*ret_text = ok ? write_certificate(x, s->chain) : NULL;
	X509_free(x);
	return *ret_text != NULL ? 0 : fail("cannot create the certificate", err);
}

static int sign(const struct pki_pair *authority, const struct subject *s, char **ret_text, struct error *err)
{
	struct signer signer;
	int code = read_signer(authority, &signer, err);
	if (code == 0)
		code = sign_as(&signer, s, ret_text, err);
	X509_free(signer.certificate);
	EVP_PKEY_free(signer.key);
	return code;
}

static int sign_new_key(const struct pki_pair *authority, struct subject s, struct pki_pair *ret_pair,
                        struct error *err)
{
	s.key = EVP_EC_gen("P-256");
	s.chain = "";
	char *certificate = NULL;
	int code = sign(authority, &s, &certificate, err);
	if (code == 0)
		code = make_pair(certificate, s.key, ret_pair, err);
	EVP_PKEY_free(s.key);
	return code;
}

int pki_issue(const struct pki_pair *authority, const struct identity *identity, const struct pki_validity *validity,
              struct pki_pair *ret_pair, struct error *err)
{
	return pki_issue_server(authority, identity, NULL, validity, ret_pair, err);
}

int pki_issue_server(const struct pki_pair *authority, const struct identity *identity, const char *names,
                     const struct pki_validity *validity, struct pki_pair *ret_pair, struct error *err)
{
	const struct subject s = { .name = identity->name,
		                       .identity = identity,
		                       .validity = *validity,
		                       .server_names = names,
		                       .needs_all_names = true };
	return sign_new_key(authority, s, ret_pair, err);
}

int pki_create_intermediate(const struct pki_pair *authority, const char *name, const struct pki_validity *validity,
                            struct pki_pair *ret_pair, struct error *err)
{
	return sign_new_key(authority, (struct subject){ .name = name, .validity = *validity }, ret_pair, err);
}

static int sign_copy(const struct signer *signer, const X509 *old, struct pki_validity validity, char **ret_chain,
                     struct error *err)
{
	struct certificate own;
	const bool is_own = X509_cmp(old, signer->certificate) == 0;
	certificate_read(signer->certificate, &own);
	if (!is_own && own.until_s < validity.until_s)
		validity.until_s = own.until_s;
	char *own_text = write_certificate(signer->certificate, "");
	X509 *x = own_text != NULL ? X509_dup(old) : NULL;
	const bool ok =
		x != NULL && set_serial(x) && set_dates(x, &validity) && X509_sign(x, signer->key, EVP_sha256()) > 0;
	const char *rest = is_own ? "" : own_text;
	*ret_chain = ok ? write_certificate(x, rest) : NULL;
	X509_free(x);
	memory_free(own_text);
	return *ret_chain != NULL ? 0 : fail("cannot renew the certificate", err);
}

int pki_sign_again(const struct pki_pair *authority, const X509 *old, const struct pki_validity *validity,
                   char **ret_chain, struct error *err)
{
	struct signer signer;
	int code = read_signer(authority, &signer, err);
	if (code == 0)
		code = sign_copy(&signer, old, *validity, ret_chain, err);
	X509_free(signer.certificate);
	EVP_PKEY_free(signer.key);
	return code;
}

int pki_read_authority(const char *dir, struct pki_pair *ret_authority, struct error *err)
{
	*ret_authority = (struct pki_pair){ 0 };
	const int code = credentials_read_text(dir, "ca.crt", &ret_authority->certificate, err);
	return code != 0 ? code : credentials_read_text(dir, "ca.key", &ret_authority->key, err);
}

int pki_write_authority(const char *dir, const struct pki_pair *authority, struct error *err)
{
	const int code = credentials_write_text(dir, "ca.key", authority->key, true, err);
	return code != 0 ? code : credentials_write_text(dir, "ca.crt", authority->certificate, false, err);
}

// ---- requests ----

int pki_make_request(struct pki_pair *ret_request, struct error *err)
{
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509_REQ *request = X509_REQ_new();
	BIO *out = BIO_new(BIO_s_mem());
	const bool ok = key != NULL && request != NULL && out != NULL && X509_REQ_set_pubkey(request, key) == 1 &&
	                X509_REQ_sign(request, key, EVP_sha256()) > 0 && PEM_write_bio_X509_REQ(out, request) == 1;
	char *text = take_text(out, ok);
	const int code = ok ? make_pair(text, key, ret_request, err) : fail("cannot create the request", err);
	X509_REQ_free(request);
	EVP_PKEY_free(key);
	return code;
}

// Only P-256, whose signatures cost what is known. NULL: ERR_INVALID.
static X509_REQ *read_request(const char *request, struct error *err)
{
	char curve[32] = "";
	BIO *in = BIO_new_mem_buf(request, -1);
	X509_REQ *parsed = in != NULL ? PEM_read_bio_X509_REQ(in, NULL, NULL, (void *)"") : NULL;
	EVP_PKEY *key = parsed != NULL ? X509_REQ_get0_pubkey(parsed) : NULL;
	const bool is_good = key != NULL && EVP_PKEY_get_group_name(key, curve, sizeof curve, NULL) == 1 &&
	                     strcmp(curve, SN_X9_62_prime256v1) == 0 && X509_REQ_verify(parsed, key) == 1;
	ERR_clear_error();
	BIO_free(in);
	if (is_good)
		return parsed;
	X509_REQ_free(parsed);
	error_set(err, ERR_INVALID, "the request is not a signing request for a P-256 key");
	return NULL;
}

int pki_sign_request(const struct pki_pair *authority, const struct identity *identity, const char *request,
                     const struct pki_validity *validity, char **ret_chain, struct error *err)
{
	return pki_sign_server_request(authority, identity, NULL, request, validity, ret_chain, err);
}

int pki_sign_server_request(const struct pki_pair *authority, const struct identity *identity, const char *names,
                            const char *request, const struct pki_validity *validity, char **ret_chain,
                            struct error *err)
{
	X509_REQ *parsed = read_request(request, err);
	if (parsed == NULL)
		return ERR_INVALID;
	const struct subject s = {
		identity->name, identity, X509_REQ_get0_pubkey(parsed), *validity, authority->certificate, names, false
	};
	const int code = sign(authority, &s, ret_chain, err);
	X509_REQ_free(parsed);
	return code;
}

int pki_fingerprint_request(const char *request, char *buf, struct error *err)
{
	const unsigned char *key = NULL;
	int n = 0;
	X509_REQ *parsed = read_request(request, err);
	if (parsed == NULL)
		return ERR_INVALID;
	buf[0] = '\0';
	if (X509_PUBKEY_get0_param(NULL, &key, &n, NULL, X509_REQ_get_X509_PUBKEY(parsed)) == 1)
		fingerprint_bytes(key, (size_t)n, buf);
	X509_REQ_free(parsed);
	return buf[0] != '\0' ? 0 : fail("the request cannot be read", err);
}
