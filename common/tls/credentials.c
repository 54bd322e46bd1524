#include "common/tls/credentials.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/tls/algorithms.h"
#include "common/tls/ca_renewal.h"
#include "common/tls/credentials_files.h"
#include "common/tls/session_bio.h"
#include "common/tls/token_text.h"
#include "common/tls/trusted_time.h"

// What is read from the files, beside OpenSSL's context.
struct contents {
	struct certificate certificate;
	struct issuer_list issuers;
};

struct credentials {
	uint32_t n_refs;
	SSL_CTX *context;
	BIO_METHOD *bio_method;
	struct contents contents;
	char dir[CREDENTIALS_DIR_BYTES]; // "": not from files
	struct credentials_mark marks[CREDENTIALS_FILES];
	struct identity expected; // whose they must be; without a role: anybody's
	char problem[ERROR_TEXT_BYTES]; // of the files; "": none
	uint32_t generation;
	uint32_t warned_generation;
	uint32_t grace_s;
	bool follows_ca_renewal;
	char pin[TOKEN_PIN_BYTES]; // of a newcomer; otherwise ""
	uint32_t n_authorities;
	struct certificate *authorities;
};

// ---- whom to believe ----

static bool has_grace(const SSL *ssl, const struct certificate *peer)
{
	const struct credentials *c = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
	const enum identity_role role = peer->identity.role;
	const bool is_program =
		role == IDENTITY_MUX || role == IDENTITY_AGENT || role == IDENTITY_GATEWAY || role == IDENTITY_MANAGER;
	const uint64_t now_s = trusted_time_s();
	if (!SSL_is_server(ssl) || !is_program)
		return false;
	return peer->from_s <= now_s + c->grace_s && now_s < peer->until_s + c->grace_s;
}

// Called for each certificate of the peer's chain, its own (depth 0) last. An authority may sign for others than Ananta's nodes:
// what is no identity of ours is refused, and a server must have the role that its client expects.
static int verify(int is_good, X509_STORE_CTX *chain)
{
	const int fault = X509_STORE_CTX_get_error(chain);
	const bool is_out_of_date = fault == X509_V_ERR_CERT_HAS_EXPIRED || fault == X509_V_ERR_CERT_NOT_YET_VALID;
	if (X509_STORE_CTX_get_error_depth(chain) != 0 || (!is_good && !is_out_of_date))
		return is_good;
	const SSL *ssl = X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx());
	struct certificate peer;
	certificate_read(X509_STORE_CTX_get_current_cert(chain), &peer);
	if (!is_good && !has_grace(ssl, &peer))
		return 0;
	if (!is_good)
		X509_STORE_CTX_set_error(chain, X509_V_OK);
	if (peer.identity.role != IDENTITY_NONE && (SSL_is_server(ssl) || peer.identity.role == session_server_role(ssl)))
		return 1;
	X509_STORE_CTX_set_error(
		chain, X509_V_ERR_CERT_REJECTED); // of which OpenSSL tells the peer that it is about its certificate
	return 0;
}

// A newcomer has no ca.crt. The server sends its authority along, and the pinned one becomes the only anchor of the usual verification.
static int verify_pinned(X509_STORE_CTX *chain, void *pin)
{
	const STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(chain);
	STACK_OF(X509) *anchors = sk_X509_new_null();
	if (anchors == NULL)
		return 0;
	for (int i = 0; i < sk_X509_num(sent); i++) {
		char fingerprint[FINGERPRINT_BYTES] = "";
		certificate_fingerprint(sk_X509_value(sent, i), fingerprint);
		if (token_pin_matches(pin, fingerprint))
			(void)sk_X509_push(anchors, sk_X509_value(sent, i));
	}
	X509_STORE_CTX_set0_trusted_stack(chain, anchors);
	const int is_good = X509_verify_cert(chain) == 1;
	sk_X509_free(anchors);
	return is_good;
}

static int add_authorities(SSL_CTX *context, const char *pem, struct error *err)
{
	BIO *bio = BIO_new_mem_buf(pem, -1);
	int n = 0;
	for (X509 *x; bio != NULL && (x = PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL; X509_free(x))
		n += X509_STORE_add_cert(SSL_CTX_get_cert_store(context), x);
	BIO_free(bio);
	ERR_clear_error(); // the end of the text is one
	return n > 0 ? 0
	             : error_set(err, ERR_INVALID, "%s: contains no PEM certificate",
	                         credentials_file_names[CREDENTIALS_FILE_AUTHORITIES]);
}

// ---- who this is ----

static int use_certificate(SSL_CTX *context, const char *pem, struct error *err)
{
	BIO *bio = BIO_new_mem_buf(pem, -1);
	X509 *x = bio != NULL ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;
	bool ok = x != NULL && SSL_CTX_use_certificate(context, x) == 1;
	X509_free(x);
	while (ok && (x = PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL) // intermediate ones
		if (SSL_CTX_add0_chain_cert(context, x) != 1)
			X509_free(x);
	BIO_free(bio);
	ERR_clear_error();
	return ok ? 0
	          : error_set(err, ERR_INVALID, "%s: contains no PEM certificate that can be used",
	                      credentials_file_names[CREDENTIALS_FILE_CERTIFICATE]);
}

static int use_key(SSL_CTX *context, const char *pem, struct error *err)
{
	BIO *bio = BIO_new_mem_buf(pem, -1);
	EVP_PKEY *key = bio != NULL ? PEM_read_bio_PrivateKey(bio, NULL, NULL, NULL) : NULL;
	bool is_key = key != NULL;
	bool fits = is_key && SSL_CTX_use_PrivateKey(context, key) == 1 && SSL_CTX_check_private_key(context) == 1;
	EVP_PKEY_free(key);
	BIO_free(bio);
	ERR_clear_error();
	if (fits)
		return 0;
	return error_set(err, ERR_INVALID,
	                 is_key ? "%s: is not the key of the certificate in tls.crt" : "%s: contains no PEM private key",
	                 credentials_file_names[CREDENTIALS_FILE_KEY]);
}

static SSL_CTX *create_empty_context(void)
{
	algorithms_begin();
	SSL_CTX *context = SSL_CTX_new(TLS_method());
	if (context == NULL)
		return NULL;
	SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, verify);
	// The peer has the authority's certificate, and needs none that is not in tls.crt.
	SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
	// No resumption: who connects shows its certificate, each time.
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_num_tickets(context, 0);
	SSL_CTX_set_alpn_select_cb(context, session_on_protocols, NULL);
	return context;
}

static int create_context(const struct credentials_pem *pem, SSL_CTX **ret_context, struct contents *ret_contents,
                          struct error *err)
{
	SSL_CTX *context = create_empty_context();
	if (context == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	int code = add_authorities(context, pem->authorities, err);
	if (code == 0)
		code = issuer_list_parse(pem->authorities, &ret_contents->issuers, err);
	if (code == 0)
		code = use_certificate(context, pem->certificate, err);
	if (code == 0)
		code = use_key(context, pem->key, err);
	if (code != 0) {
		SSL_CTX_free(context);
		return code;
	}
	certificate_read(SSL_CTX_get0_certificate(context), &ret_contents->certificate);
	*ret_context = context;
	return 0;
}

// ---- files ----

// Fills marks as far as the files could be read.
static int read_context(const char *dir, struct credentials_mark *marks, SSL_CTX **ret_context,
                        struct contents *ret_contents, struct error *err)
{
	struct credentials_file files[CREDENTIALS_FILES];
	int code = 0;
	credentials_read_files(dir, files);
	for (int i = 0; i < CREDENTIALS_FILES && code == 0; i++)
		if (files[i].text != NULL)
			marks[i] = files[i].mark;
		else
			code = error_copy(err, &files[i].error);
	if (code == 0) {
		struct credentials_pem pem = { files[CREDENTIALS_FILE_AUTHORITIES].text,
			                           files[CREDENTIALS_FILE_CERTIFICATE].text, files[CREDENTIALS_FILE_KEY].text };
		code = create_context(&pem, ret_context, ret_contents, err);
		if (code != 0)
			error_prefix(err, "%s/", dir);
	}
	credentials_free_files(files);
	return code;
}

// ---- life ----

static struct credentials *allocate(struct error *err)
{
	struct credentials *c = memory_array(1, sizeof *c);
	if (c != NULL)
		c->bio_method = session_bio_method_create();
	if (c != NULL && c->bio_method != NULL) {
		c->n_refs = 1;
		return c;
	}
	memory_free(c);
	error_set(err, ERR_NO_MEMORY, "out of memory");
	return NULL;
}

// Takes the context. Without memory for the list of authorities it is empty, and open connections are made anew.
static void adopt(struct credentials *c, SSL_CTX *context)
{
	STACK_OF(X509) *all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
	const uint32_t n = all != NULL ? (uint32_t)sk_X509_num(all) : 0;
	memory_free(c->authorities);
	c->authorities = memory_array(n, sizeof *c->authorities);
	c->n_authorities = c->authorities != NULL ? n : 0;
	for (uint32_t i = 0; i < c->n_authorities; i++)
		certificate_read(sk_X509_value(all, (int)i), &c->authorities[i]);
	sk_X509_pop_free(all, X509_free);
	SSL_CTX_set_app_data(context, c);
	SSL_CTX_free(c->context); // connections hold on to theirs
	c->context = context;
	c->generation++;
}

int credentials_create(const struct credentials_pem *pem, struct credentials **ret_credentials, struct error *err)
{
	struct credentials *c = allocate(err);
	if (c == NULL)
		return ERR_NO_MEMORY;
	SSL_CTX *context = NULL;
	int code = create_context(pem, &context, &c->contents, err);
	if (code != 0) {
		credentials_unref(c);
		return code;
	}
	adopt(c, context);
	*ret_credentials = c;
	return 0;
}

int credentials_load(const char *dir, struct credentials **ret_credentials, struct error *err)
{
	struct credentials *c = allocate(err);
	if (c == NULL)
		return ERR_NO_MEMORY;
	int code =
		text_copy(c->dir, sizeof c->dir, dir) ? 0 : error_set(err, ERR_INVALID, "%.80s...: the path is too long", dir);
	SSL_CTX *context = NULL;
	if (code == 0)
		code = read_context(dir, c->marks, &context, &c->contents, err);
	if (code != 0) {
		credentials_unref(c);
		return code;
	}
	adopt(c, context);
	*ret_credentials = c;
	return 0;
}

int credentials_create_pinned(const char *pin, const char *dir, struct credentials **ret_credentials, struct error *err)
{
	if (!token_is_hex(pin, TOKEN_PIN_BYTES))
		return error_set(err, ERR_INVALID, "the token pins no CA");
	struct credentials *c = allocate(err);
	if (c == NULL)
		return ERR_NO_MEMORY;
	SSL_CTX *context = dir == NULL ? create_empty_context() : NULL;
	const int code = dir != NULL ? read_context(dir, c->marks, &context, &c->contents, err) : 0;
	if (context == NULL) {
		credentials_unref(c);
		return code != 0 ? code : error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	memcpy(c->pin, pin, sizeof c->pin);
	SSL_CTX_set_cert_verify_callback(context, verify_pinned, c->pin);
	adopt(c, context);
	*ret_credentials = c;
	return 0;
}

bool credentials_are_pinned(const struct credentials *c)
{
	return c->pin[0] != '\0';
}

struct credentials *credentials_ref(struct credentials *c)
{
	c->n_refs++;
	return c;
}

void credentials_unref(struct credentials *c)
{
	if (c == NULL || --c->n_refs > 0)
		return;
	SSL_CTX_free(c->context);
	BIO_meth_free(c->bio_method);
	memory_free(c->authorities);
	memory_free(c);
}

static bool has_changed(const struct credentials *c)
{
	for (int i = 0; i < CREDENTIALS_FILES; i++)
		if (credentials_file_has_changed(c->dir, i, &c->marks[i]))
			return true;
	return false;
}

static int check_identity(const char *dir, const struct identity *is, const struct identity *wanted, struct error *err)
{
	char text[IDENTITY_TEXT_BYTES];
	if (identity_equal(is, wanted))
		return 0;
	return error_set(err, ERR_INVALID, "%s/tls.crt is the certificate of %s, but this is %s/%s", dir,
	                 is->role != IDENTITY_NONE ? identity_format(is, text) : "an unknown identity",
	                 identity_role_name(wanted->role), wanted->name);
}

static struct identity identity_of(enum identity_role role, const char *name)
{
	struct identity id = { .role = role };
	(void)text_copy(id.name, sizeof id.name, name);
	return id;
}

static int read_again(struct credentials *c, struct error *err)
{
	struct credentials_mark marks[CREDENTIALS_FILES] = {
		0
	}; // of files that are not there: all 0, so that this is said once
	SSL_CTX *context = NULL;
	struct contents contents = { 0 };
	int code = read_context(c->dir, marks, &context, &contents, err);
	memcpy(c->marks, marks, sizeof marks);
	if (code == 0 && c->expected.role != IDENTITY_NONE)
		code = check_identity(c->dir, &contents.certificate.identity, &c->expected, err);
	(void)text_copy(c->problem, sizeof c->problem, code != 0 ? err->text : "");
	if (code != 0) {
		SSL_CTX_free(context);
		return code;
	}
	adopt(c, context);
	c->contents = contents;
	return 0;
}

int credentials_reload(struct credentials *c, bool *ret_is_new, struct error *err)
{
	*ret_is_new = false;
	if (c->dir[0] == '\0' || !has_changed(c))
		return 0;
	int code = read_again(c, err);
	*ret_is_new = code == 0;
	return code;
}

const struct certificate *credentials_certificate(const struct credentials *c)
{
	return &c->contents.certificate;
}

const char *credentials_dir(const struct credentials *c)
{
	return c->dir;
}

int credentials_load_for(const char *dir, enum identity_role role, const char *name,
                         struct credentials **ret_credentials, struct error *err)
{
	const struct identity wanted = identity_of(role, name);
	struct credentials *c = NULL;
	credentials_finish_replacing(dir);
	int code = credentials_load(dir, &c, err);
	if (code == 0)
		code = check_identity(dir, &c->contents.certificate.identity, &wanted, err);
	if (code != 0) {
		credentials_unref(c);
		return code;
	}
	c->expected = wanted;
	*ret_credentials = c;
	return 0;
}

int credentials_expect(const char *dir, enum identity_role role, const char *name, struct credentials **ret_credentials,
                       struct error *err)
{
	struct error why = { 0 };
	struct credentials *c = allocate(err);
	if (c == NULL)
		return ERR_NO_MEMORY;
	c->expected = identity_of(role, name);
	if (!text_copy(c->dir, sizeof c->dir, dir)) {
		credentials_unref(c);
		return error_set(err, ERR_INVALID, "%.80s...: the path is too long", dir);
	}
	credentials_finish_replacing(dir);
	(void)read_again(c, &why); // c->problem has it
	*ret_credentials = c;
	return 0;
}

const char *credentials_problem(const struct credentials *c)
{
	return c->problem[0] != '\0' ? c->problem : NULL;
}

bool credentials_take_warning(struct credentials *c, struct error *ret_warning)
{
	if (c->dir[0] == '\0' || c->warned_generation == c->generation)
		return false;
	c->warned_generation = c->generation;
	return credentials_find_ignored(c->dir, ret_warning);
}

bool credentials_are_usable(const struct credentials *c)
{
	return c->context != NULL;
}

const struct certificate *credentials_authorities(const struct credentials *c, uint32_t *ret_n)
{
	*ret_n = c->n_authorities;
	return c->authorities;
}

bool credentials_trust(const struct credentials *c, const char *fingerprint)
{
	for (uint32_t i = 0; i < c->n_authorities; i++)
		if (strcmp(c->authorities[i].fingerprint, fingerprint) == 0)
			return true;
	return false;
}

const struct issuer_list *credentials_issuers(const struct credentials *c)
{
	return &c->contents.issuers;
}

static bool append_first_certificate(BIO *out, const char *pem)
{
	BIO *in = BIO_new_mem_buf(pem, -1);
	X509 *x = in != NULL ? PEM_read_bio_X509(in, NULL, NULL, NULL) : NULL;
	const bool is_written = x != NULL && PEM_write_bio_X509(out, x) == 1;
	X509_free(x);
	BIO_free(in);
	return is_written;
}

int credentials_write_authorities(const struct credentials *c, char **ret_text, struct error *err)
{
	return credentials_format_authorities(c, &c->contents.issuers, NULL, "", ret_text, err);
}

int credentials_format_authorities(const struct credentials *c, const struct issuer_list *list, const char *only,
                                   const char *more, char **ret_text, struct error *err)
{
	STACK_OF(X509) *all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(c->context));
	BIO *out = BIO_new(BIO_s_mem());
	bool is_written = all != NULL && out != NULL;
	char *certificates = NULL;
	for (int i = 0; is_written && i < sk_X509_num(all); i++) {
		char fingerprint[FINGERPRINT_BYTES] = "";
		certificate_fingerprint(sk_X509_value(all, i), fingerprint);
		if (only == NULL || strstr(only, fingerprint) != NULL)
			is_written = PEM_write_bio_X509(out, sk_X509_value(all, i)) == 1;
	}
	if (is_written && more[0] != '\0')
		is_written = append_first_certificate(out, more);
	if (is_written && BIO_write(out, "", 1) == 1)
		(void)BIO_get_mem_data(out, &certificates);
	*ret_text = certificates != NULL ? issuer_list_format(list, certificates) : NULL;
	BIO_free(out);
	sk_X509_pop_free(all, X509_free);
	return *ret_text != NULL ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static bool find_root(SSL_CTX *context, char *buf)
{
	STACK_OF(X509) *sent = NULL;
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	const bool is_ready =
		check != NULL && SSL_CTX_get0_chain_certs(context, &sent) == 1 &&
		X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context), SSL_CTX_get0_certificate(context), sent) == 1;
	if (is_ready)
		X509_STORE_CTX_set_time(check, 0, (time_t)trusted_time_s());
	if (is_ready && X509_verify_cert(check) == 1) {
		const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
		certificate_fingerprint(sk_X509_value(chain, sk_X509_num(chain) - 1), buf);
	}
	X509_STORE_CTX_free(check);
	ERR_clear_error();
	return buf[0] != '\0';
}

bool credentials_find_root(const struct credentials *c, char *buf)
{
	return c->context != NULL && find_root(c->context, buf);
}

uint32_t credentials_generation(const struct credentials *c)
{
	return c->generation;
}

void credentials_allow_grace(struct credentials *c, uint32_t grace_s)
{
	c->grace_s = grace_s;
}

// ---- renewing ----

void credentials_follow_ca_renewal(struct credentials *c)
{
	c->follows_ca_renewal = c->dir[0] != '\0';
}

// A certificate never outlasts its issuer, so a valid one shows cheaply that no renewal is needed.
void credentials_on_server_chain(struct credentials *c, const SSL *ssl)
{
	if (!c->follows_ca_renewal || certificate_is_valid(&c->contents.certificate, trusted_time_s()))
		return;
	const STACK_OF(X509) *sent = SSL_get_peer_cert_chain(ssl);
	struct error err = { 0 };
	char *offered = NULL;
	BIO *out = BIO_new(BIO_s_mem());
	for (int i = 0; out != NULL && i < sk_X509_num(sent); i++)
		(void)PEM_write_bio_X509(out, sk_X509_value(sent, i));
	if (out != NULL && BIO_write(out, "", 1) == 1)
		(void)BIO_get_mem_data(out, &offered);
	if (offered != NULL && ca_renewal_update_files(c->dir, offered, &err) != 0)
		(void)text_copy(c->problem, sizeof c->problem, err.text);
	BIO_free(out);
}

// A certificate that peers would refuse must not take the place of one that works.
static int check_renewed(const struct credentials *c, const struct credentials_pem *pem, struct error *err)
{
	SSL_CTX *context = NULL;
	struct contents contents = { 0 };
	int code = create_context(pem, &context, &contents, err);
	if (code == 0)
		code = check_identity("the new", &contents.certificate.identity, &c->contents.certificate.identity, err);
	if (code == 0 && !find_root(context, (char[FINGERPRINT_BYTES]){ 0 }))
		code = error_set(
			err, ERR_INVALID,
			"the new certificate is not valid by %s/ca.crt and this machine's clock; check the managers' issuer",
			c->dir);
	ERR_clear_error();
	SSL_CTX_free(context);
	return code;
}

int credentials_install_authorities(struct credentials *c, const char *text, struct error *err)
{
	const char *name = credentials_file_names[CREDENTIALS_FILE_AUTHORITIES];
	const int code = credentials_write_text(c->dir, name, text, false, err);
	return code != 0 ? code : read_again(c, err);
}

// ca.crt comes last, so after a crash its old generation makes the renewal happen again.
int credentials_install(struct credentials *c, const struct credentials_pem *pem, struct error *err)
{
	char *present = NULL;
	struct issuer_list offered;
	if (issuer_list_parse(pem->authorities, &offered, err) != 0)
		return ERR_INVALID;
	(void)!ca_renewal_update_files(c->dir, pem->certificate, &(struct error){ 0 }); // check_renewed notices a failure
	const bool is_newer = issuer_list_generation(&offered) > issuer_list_generation(&c->contents.issuers);
	int code = credentials_read_text(c->dir, credentials_file_names[CREDENTIALS_FILE_AUTHORITIES], &present, err);
	const struct credentials_pem next = { is_newer ? pem->authorities : present, pem->certificate, pem->key };
	if (code == 0)
		code = check_renewed(c, &next, err);
	memory_free(present);
	if (code == 0)
		code = credentials_replace_files(c->dir, pem->certificate, pem->key, err);
	if (code != 0)
		return code;
	return is_newer ? credentials_install_authorities(c, pem->authorities, err) : read_again(c, err);
}

SSL *credentials_new_ssl(const struct credentials *c)
{
	return SSL_new(c->context);
}

const BIO_METHOD *credentials_bio_method(const struct credentials *c)
{
	return c->bio_method;
}
