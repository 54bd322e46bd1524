#include "common/tls/credentials_check.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdarg.h>
#include <string.h>

#include "common/base/check.h"
#include "common/tls/certificate_text.h"
#include "common/tls/credentials_files.h"

struct check {
	const char *dir;
	const struct identity *owner;
	uint64_t now_s;
	struct credentials_faults *faults;
	struct credentials_file files[CREDENTIALS_FILES];
	X509_STORE *authorities; // this and the members below are null if their file cannot be used
	X509 *certificate;
	STACK_OF(X509) * chain; // the intermediate certificates
	EVP_PKEY *key;
};

static void add_fault(struct check *c, bool is_warning, const char *format, ...) __attribute__((format(printf, 3, 4)));

static void add_fault(struct check *c, bool is_warning, const char *format, ...)
{
	va_list args;
	if (c->faults->n == CREDENTIALS_FAULTS_MAX)
		return;
	struct credentials_fault *fault = &c->faults->items[c->faults->n++];
	fault->is_warning = is_warning;
	va_start(args, format);
	text_vformat(fault->text, sizeof fault->text, format, args);
	va_end(args);
}

// ---- files ----

static BIO *open_file(struct check *c, int file)
{
	if (c->files[file].text != nullptr)
		return BIO_new_mem_buf(c->files[file].text, -1);
	add_fault(c, false, "%s", c->files[file].error.text);
	return nullptr;
}

static void close_file(BIO *bio)
{
	BIO_free(bio);
	ERR_clear_error();
}

static void read_authorities(struct check *c)
{
	int n = 0;
	BIO *bio = open_file(c, CREDENTIALS_FILE_AUTHORITIES);
	X509_STORE *store = X509_STORE_new();
	for (X509 *x; bio != nullptr && (x = PEM_read_bio_X509(bio, nullptr, nullptr, nullptr)) != nullptr; X509_free(x))
		n += X509_STORE_add_cert(store, x);
	if (n > 0) {
		c->authorities = store;
	} else {
		X509_STORE_free(store);
		if (bio != nullptr)
			add_fault(c, false, "%s/ca.crt: contains no PEM certificate", c->dir);
	}
	close_file(bio);
}

static void read_certificate(struct check *c)
{
	BIO *bio = open_file(c, CREDENTIALS_FILE_CERTIFICATE);
	c->chain = sk_X509_new_null();
	if (bio != nullptr)
		c->certificate = PEM_read_bio_X509(bio, nullptr, nullptr, nullptr);
	for (X509 *x; c->certificate != nullptr && (x = PEM_read_bio_X509(bio, nullptr, nullptr, nullptr)) != nullptr;)
		if (sk_X509_push(c->chain, x) == 0)
			X509_free(x);
	if (bio != nullptr && c->certificate == nullptr)
		add_fault(c, false, "%s/tls.crt: contains no PEM certificate", c->dir);
	close_file(bio);
}

static void read_key(struct check *c)
{
	BIO *bio = open_file(c, CREDENTIALS_FILE_KEY);
	if (bio != nullptr)
		c->key = PEM_read_bio_PrivateKey(bio, nullptr, nullptr, nullptr);
	if (bio != nullptr && c->key == nullptr)
		add_fault(c, false, "%s/tls.key: contains no PEM private key", c->dir);
	close_file(bio);
}

// ---- their contents ----

static void check_key(struct check *c)
{
	if (c->certificate != nullptr && c->key != nullptr && X509_check_private_key(c->certificate, c->key) != 1)
		add_fault(c, false, "%s/tls.key: is not the key of the certificate in tls.crt", c->dir);
	ERR_clear_error();
}

static void check_owner(struct check *c, const struct certificate *is)
{
	char text[CERTIFICATE_OWNER_BYTES];
	char wanted[IDENTITY_TEXT_BYTES];
	if (is->identity.role == c->owner->role && strcmp(is->identity.name, c->owner->name) == 0)
		return;
	identity_format(c->owner, wanted);
	if (is->identity.role == IDENTITY_NONE)
		add_fault(c, false, "%s/tls.crt: has no Ananta identity; this is %s, whose certificate names ananta:%s", c->dir,
		          wanted, wanted);
	else
		add_fault(c, false, "%s/tls.crt: is the certificate of %s, but the configuration is for %s", c->dir,
		          certificate_format_owner(is, text), wanted);
}

// Checks a certificate's dates. `whose` names the certificate in the message, and is "" for the program's own.
static void check_dates(struct check *c, const struct certificate *is, const char *file, const char *whose)
{
	if (c->now_s >= is->until_s)
		add_fault(c, false, "%s/%s: %sexpired on %s", c->dir, file, whose, CERTIFICATE_TIME_TEXT(is->until_s));
	else if (c->now_s < is->from_s)
		add_fault(c, false, "%s/%s: %sis not valid before %s", c->dir, file, whose, CERTIFICATE_TIME_TEXT(is->from_s));
	else if (c->now_s >= certificate_warn_s(is))
		add_fault(c, true, "%s/%s: %sexpires in %llu days, on %s; renew it", c->dir, file, whose,
		          (unsigned long long)certificate_days_left(is, c->now_s), CERTIFICATE_TIME_TEXT(is->until_s));
}

static void check_chain_dates(struct check *c, const STACK_OF(X509) * chain)
{
	char whose[CERTIFICATE_NAME_BYTES + 64];
	for (int i = 1; i < sk_X509_num(chain); i++) {
		struct certificate authority;
		certificate_read(sk_X509_value(chain, i), &authority);
		text_format(whose, sizeof whose, "the certificate of \"%s\" ", CERTIFICATE_NAME_TEXT(authority.subject));
		check_dates(c, &authority, i + 1 < sk_X509_num(chain) ? "tls.crt" : "ca.crt", whose);
	}
}

// Verifies the chain as a peer would, except for the dates, which check_dates checks for each certificate. A manager's
// certificate needs both purposes, because managers are also clients of each other.
static bool check_signature(struct check *c, const struct certificate *is, int purpose)
{
	X509_STORE_CTX *context = X509_STORE_CTX_new();
	CHECK(context != nullptr && X509_STORE_CTX_init(context, c->authorities, c->certificate, c->chain) == 1);
	X509_STORE_CTX_set_flags(context, X509_V_FLAG_NO_CHECK_TIME);
	X509_STORE_CTX_set_purpose(context, purpose);
	bool is_good = X509_verify_cert(context) == 1;
	int reason = X509_STORE_CTX_get_error(context);
	if (is_good && purpose == X509_PURPOSE_SSL_CLIENT)
		check_chain_dates(c, X509_STORE_CTX_get0_chain(context));
	else if (!is_good && reason == X509_V_ERR_INVALID_PURPOSE)
		add_fault(c, false, "%s/tls.crt: may not be used by a %s (extended key usage)", c->dir,
		          purpose == X509_PURPOSE_SSL_SERVER ? "server" : "client");
	else if (!is_good)
		add_fault(c, false, "%s/tls.crt: is not signed by a CA in ca.crt, but by \"%s\": %s", c->dir,
		          CERTIFICATE_NAME_TEXT(is->issuer), X509_verify_cert_error_string(reason));
	X509_STORE_CTX_free(context);
	ERR_clear_error();
	return is_good;
}

// Loads the credentials to find any other reason for OpenSSL to refuse them, such as a key that is too short.
static void check_loading(struct check *c)
{
	struct credentials *credentials;
	struct error err = {};
	for (uint32_t i = 0; i < c->faults->n; i++)
		if (!c->faults->items[i].is_warning)
			return;
	if (credentials_load(c->dir, &credentials, &err) == 0)
		credentials_unref(credentials);
	else
		add_fault(c, false, "%s", err.text);
}

void credentials_check(const char *dir, const struct identity *owner, uint64_t now_s,
                       struct credentials_faults *ret_faults)
{
	struct check c = { .dir = dir, .owner = owner, .now_s = now_s, .faults = ret_faults };
	struct stat s;
	ret_faults->n = 0;
	if (stat(dir, &s) != 0 && errno == ENOENT) {
		add_fault(&c, true, "%s: does not exist, so certificates were not checked; `anantactl pki issue` makes them",
		          dir);
		return;
	}
	credentials_read_files(dir, c.files);
	read_authorities(&c);
	read_certificate(&c);
	struct error ignored;
	if (credentials_find_ignored(dir, &ignored))
		add_fault(&c, true, "%s", ignored.text);
	read_key(&c);
	credentials_free_files(c.files);
	check_key(&c);
	if (c.certificate != nullptr) {
		struct certificate is;
		certificate_read(c.certificate, &is);
		check_owner(&c, &is);
		check_dates(&c, &is, "tls.crt", "");
		if (c.authorities != nullptr && check_signature(&c, &is, X509_PURPOSE_SSL_CLIENT) &&
		    owner->role == IDENTITY_MANAGER)
			(void)check_signature(&c, &is, X509_PURPOSE_SSL_SERVER);
	}
	check_loading(&c);
	X509_STORE_free(c.authorities);
	X509_free(c.certificate);
	sk_X509_pop_free(c.chain, X509_free);
	EVP_PKEY_free(c.key);
}
