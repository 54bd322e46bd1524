#include "common/tls/session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/tls/server_names.h"
#include "common/tls/session_bio.h"
#include "common/tls/trusted_time.h"

#define RECORD_BYTES 16384
#define RECORD_OVERHEAD_BYTES 32
#define OUTPUT_MIN_BYTES 512

struct tls_session {
	struct credentials *credentials; // with its BIO_METHOD
	SSL *ssl;
	const uint8_t *in; // borrowed
	size_t in_n;
	uint8_t *out;
	size_t out_n;
	size_t out_capacity;
	bool is_ready;
	bool turns_seekers_away;
	bool welcomes_newcomer;
	bool ignores_dates;
	enum identity_role server_role;
	struct certificate peer;
	struct chain_summary chain; // the peer's
};

// ---- OpenSSL's side ----

static int bio_read(BIO *bio, char *buf, int size)
{
	struct tls_session *s = BIO_get_data(bio);
	size_t n = s->in_n < (size_t)size ? s->in_n : (size_t)size;
	BIO_clear_retry_flags(bio);
	if (n == 0) {
		BIO_set_retry_read(bio);
		return -1;
	}
	memcpy(buf, s->in, n);
	s->in += n;
	s->in_n -= n;
	return (int)n;
}

static bool reserve(struct tls_session *s, size_t n)
{
	if (s->out_capacity - s->out_n >= n)
		return true;
	size_t capacity = s->out_capacity * 2 > s->out_n + n ? s->out_capacity * 2 : s->out_n + n;
	if (capacity < OUTPUT_MIN_BYTES)
		capacity = OUTPUT_MIN_BYTES;
	uint8_t *out = memory_resize(s->out, capacity, 1);
	if (out == NULL)
		return false;
	s->out = out;
	s->out_capacity = capacity;
	return true;
}

static int bio_write(BIO *bio, const char *bytes, int n)
{
	struct tls_session *s = BIO_get_data(bio);
	BIO_clear_retry_flags(bio);
	if (!reserve(s, (size_t)n))
		return -1;
	memcpy(s->out + s->out_n, bytes, (size_t)n);
	s->out_n += (size_t)n;
	return n;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
	return command == BIO_CTRL_FLUSH;
}

BIO_METHOD *session_bio_method_create(void)
{
	BIO_METHOD *m = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "session");
	if (m == NULL)
		return NULL;
	BIO_meth_set_read(m, bio_read);
	BIO_meth_set_write(m, bio_write);
	BIO_meth_set_ctrl(m, bio_control);
	return m;
}

// ---- life ----

struct tls_session *tls_session_create(struct credentials *credentials, bool is_server)
{
	struct tls_session *s = memory_array(1, sizeof *s);
	SSL *ssl = credentials_new_ssl(credentials);
	BIO *bio = BIO_new(credentials_bio_method(credentials));
	if (s == NULL || ssl == NULL || bio == NULL) {
		BIO_free(bio);
		SSL_free(ssl);
		memory_free(s);
		return NULL;
	}
	BIO_set_data(bio, s);
	BIO_set_init(bio, 1);
	SSL_set_bio(ssl, bio, bio);
	SSL_set_app_data(ssl, s);
	if (is_server)
		SSL_set_accept_state(ssl);
	else
		SSL_set_connect_state(ssl);
	s->ssl = ssl;
	s->server_role = IDENTITY_MANAGER;
	s->credentials = credentials_ref(credentials);
	return s;
}

void tls_session_destroy(struct tls_session *s)
{
	if (s == NULL)
		return;
	SSL_free(s->ssl);
	credentials_unref(s->credentials);
	memory_free(s->out);
	memory_free(s);
}

// ---- what a client says of itself ----

void tls_session_introduce(struct tls_session *s, const struct hello *hello)
{
	uint8_t names[HELLO_NAMES_BYTES];
	size_t n = hello_write_names(hello, names);
	if (n > 0)
		(void)SSL_set_alpn_protos(s->ssl, names, (unsigned)n);
}

// Certificates of agents are made for clients.
void tls_session_expect_agent(struct tls_session *s)
{
	s->server_role = IDENTITY_AGENT;
	(void)SSL_set_purpose(s->ssl, X509_PURPOSE_SSL_CLIENT);
}

void tls_session_ignore_dates(struct tls_session *s)
{
	s->ignores_dates = true;
	(void)X509_VERIFY_PARAM_set_flags(SSL_get0_param(s->ssl), X509_V_FLAG_NO_CHECK_TIME);
}

enum identity_role session_server_role(const SSL *ssl)
{
	return ((const struct tls_session *)SSL_get_app_data(ssl))->server_role;
}

void tls_session_turn_seekers_away(struct tls_session *s)
{
	s->turns_seekers_away = true;
}

// It runs inside the handshake, so a worker does the arithmetic. OpenSSL judges the dates by the wall clock here, so
// its verdict does not count. The client verifies the chain.
static int complete_chain(SSL *ssl, void *unused)
{
	(void)SSL_build_cert_chain(ssl, SSL_BUILD_CHAIN_FLAG_UNTRUSTED | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
	ERR_clear_error();
	return 1;
}

void tls_session_welcome_newcomer(struct tls_session *s)
{
	s->welcomes_newcomer = true;
	SSL_set_verify(s->ssl, SSL_VERIFY_PEER, SSL_get_verify_callback(s->ssl));
	SSL_set_cert_cb(s->ssl, complete_chain, NULL);
}

int session_on_protocols(SSL *ssl, const unsigned char **ret_chosen, unsigned char *ret_n, const unsigned char *offered,
                         unsigned n_offered, void *unused)
{
	const struct tls_session *s = SSL_get_app_data(ssl);
	if (s->welcomes_newcomer) {
		*ret_chosen = (const unsigned char *)HELLO_NEWCOMER_NAME;
		*ret_n = sizeof HELLO_NEWCOMER_NAME - 1;
		return SSL_TLSEXT_ERR_OK;
	}
	bool seeks_leader = hello_read(offered, n_offered).seeks_leader;
	return seeks_leader && s->turns_seekers_away ? SSL_TLSEXT_ERR_ALERT_FATAL : SSL_TLSEXT_ERR_NOACK;
}

// ---- what goes wrong ----

// The certificate that has expired, or is not valid yet. A CA comes first, because all below it end with it.
static bool find_out_of_date(const STACK_OF(X509) * chain, uint64_t now_s, struct certificate *ret_certificate)
{
	for (int i = sk_X509_num(chain) - 1; i >= 0; i--) {
		certificate_read(sk_X509_value(chain, i), ret_certificate);
		if (!certificate_is_valid(ret_certificate, now_s))
			return true;
	}
	return false;
}

// "expired on 2026-12-01 (agent/host1)". False: the dates hold.
static bool describe_dates(const struct certificate *c, uint64_t now_s, char *buf, size_t size)
{
	char owner[CERTIFICATE_OWNER_BYTES];
	char time[CERTIFICATE_TIME_BYTES];
	certificate_format_owner(c, owner);
	if (now_s >= c->until_s)
		(void)text_format(buf, size, "expired on %s (%s)", certificate_format_day(c->until_s, time), owner);
	else if (now_s < c->from_s)
		(void)text_format(buf, size, "not valid before %s (%s)", certificate_format_time(c->from_s, time), owner);
	else
		return false;
	return true;
}

// A person reads a client's error, and the cause is more often that machine's clock than the manager's certificate.
static void append_advice(const struct tls_session *s, const struct certificate *c, char *buf, size_t size)
{
	char day[CERTIFICATE_TIME_BYTES];
	const size_t n = strlen(buf);
	if (!SSL_is_server(s->ssl))
		(void)text_format(buf + n, size - n, "; this machine's clock says %s%s",
		                  certificate_format_day(trusted_time_s(), day),
		                  c->is_authority ? ". If that is right, see docs/guides/clocks.md" : "");
}

static void describe_refusal(const struct tls_session *s, long verdict, char *buf, size_t size)
{
	const STACK_OF(X509) *chain = SSL_get0_verified_chain(s->ssl);
	struct certificate c;
	char owner[CERTIFICATE_OWNER_BYTES] = "nobody";
	char issuer[CERTIFICATE_NAME_BYTES] = "";
	if ((verdict == X509_V_ERR_CERT_HAS_EXPIRED || verdict == X509_V_ERR_CERT_NOT_YET_VALID) &&
	    find_out_of_date(chain, trusted_time_s(), &c) && describe_dates(&c, trusted_time_s(), buf, size)) {
		append_advice(s, &c, buf, size);
		return;
	}
	if (sk_X509_num(chain) > 0) {
		certificate_read(sk_X509_value(chain, 0), &c);
		certificate_format_owner(&c, owner);
		certificate_format_name(c.issuer, issuer);
	}
	switch (verdict) {
	case X509_V_ERR_CERT_REJECTED:
		(void)text_format(buf, size, "has no Ananta role, or not the expected one (%s)", owner);
		return;
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
	case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
	case X509_V_ERR_CERT_SIGNATURE_FAILURE:
	case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
	case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
		(void)text_format(buf, size, "signed by an unknown CA, \"%s\" (%s)", issuer, owner);
		return;
	default: (void)text_format(buf, size, "%s (%s)", X509_verify_cert_error_string(verdict), owner);
	}
}

// The peer says little. This side knows its own certificate; the clocks of the two may differ.
static void describe_alert(const struct tls_session *s, int alert, char *buf, size_t size)
{
	struct certificate own;
	char owner[CERTIFICATE_OWNER_BYTES];
	char text[CERTIFICATE_NAME_BYTES];
	certificate_read(SSL_get_certificate(s->ssl), &own);
	if (describe_dates(&own, trusted_time_s(), buf, size))
		return;
	certificate_format_owner(&own, owner);
	if (alert == SSL_AD_CERTIFICATE_EXPIRED)
		(void)text_format(buf, size, "expired by the peer's clock, but by the local clock valid until %s (%s)",
		                  certificate_format_time(own.until_s, text), owner);
	else if (alert == SSL_AD_UNKNOWN_CA)
		(void)text_format(buf, size, "signed by a CA that is unknown there, \"%s\" (%s)",
		                  certificate_format_name(own.issuer, text), owner);
	else
		(void)text_format(buf, size, "%s (%s)", SSL_alert_desc_string_long(alert), owner);
}

static bool is_about_certificate(int alert)
{
	return alert == SSL_AD_BAD_CERTIFICATE || alert == SSL_AD_UNSUPPORTED_CERTIFICATE ||
	       alert == SSL_AD_CERTIFICATE_REVOKED || alert == SSL_AD_CERTIFICATE_EXPIRED ||
	       alert == SSL_AD_CERTIFICATE_UNKNOWN || alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_ACCESS_DENIED ||
	       alert == TLS13_AD_CERTIFICATE_REQUIRED;
}

static bool is_unwelcome(const struct tls_session *s)
{
	const unsigned char *name;
	unsigned n;
	SSL_get0_alpn_selected(s->ssl, &name, &n);
	return credentials_are_pinned(s->credentials) && n == 0;
}

static int refuse_unwelcome(struct error *err)
{
	return error_set(err, ERR_NOT_FOUND,
	                 "this is not the API port of a manager that has tokens; check the address, or make a new token "
	                 "with `anantactl token create`");
}

static int explain(struct tls_session *s, int result, struct error *err)
{
	int kind = SSL_get_error(s->ssl, result);
	unsigned long reason = ERR_peek_error();
	long verdict = SSL_get_verify_result(s->ssl);
	int alert = ERR_GET_REASON(reason) - SSL_AD_REASON_OFFSET;
	if (alert == SSL_AD_NO_APPLICATION_PROTOCOL || ERR_GET_REASON(reason) == SSL_R_NO_APPLICATION_PROTOCOL) {
		ERR_clear_error();
		return error_set(err, ERR_NOT_LEADER, "this manager is not the leader");
	}
	char why[ERROR_TEXT_BYTES / 2];
	const char *text = ERR_reason_error_string(reason);
	ERR_clear_error();
	if (kind == SSL_ERROR_ZERO_RETURN)
		return error_set(err, ERR_UNAVAILABLE, "closed by the peer");
	if (verdict != X509_V_OK && is_unwelcome(s))
		return refuse_unwelcome(err);
	if (verdict == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN && credentials_are_pinned(s->credentials))
		return error_set(err, ERR_DENIED,
		                 "the token pins another CA, so it is for another site; its secret was not sent");
	if (alert >= 0 && is_about_certificate(alert) && SSL_get_certificate(s->ssl) != NULL) {
		describe_alert(s, alert, why, sizeof why);
		return error_set(err, ERR_DENIED, "the peer refuses the certificate of this side: %s", why);
	}
	if (verdict != X509_V_OK) {
		describe_refusal(s, verdict, why, sizeof why);
		return error_set(err, ERR_DENIED, "certificate refused: %s", why);
	}
	(void)text_format(why, sizeof why, "`openssl errstr %08lX` says why", reason); // algorithms_begin loads no texts
	return error_set(err, ERR_MALFORMED, "the peer does not speak TLS 1.3 correctly: %s", text != NULL ? text : why);
}

static bool wants_more(const struct tls_session *s, int result)
{
	return SSL_get_error(s->ssl, result) == SSL_ERROR_WANT_READ;
}

// ---- bytes ----

static void summarize_chain(const STACK_OF(X509) * chain, struct chain_summary *ret_summary)
{
	const int n = sk_X509_num(chain);
	struct certificate signer;
	certificate_fingerprint(sk_X509_value(chain, n - 1), ret_summary->root);
	if (n <= 2)
		return;
	certificate_read(sk_X509_value(chain, 1), &signer);
	memcpy(ret_summary->signer.fingerprint, signer.fingerprint, sizeof signer.fingerprint);
	ret_summary->signer.from_s = signer.from_s;
	ret_summary->n_intermediates = (uint32_t)n - 2;
}

static int check_issuer(const struct tls_session *s, struct error *err)
{
	char owner[CERTIFICATE_OWNER_BYTES];
	const bool is_manager = credentials_certificate(s->credentials)->identity.role == IDENTITY_MANAGER;
	if ((is_manager && SSL_is_server(s->ssl)) || tls_session_issuer_status(s) != ISSUER_RETIRED)
		return 0;
	return error_set(err, ERR_DENIED, "certificate refused: signed by a retired issuer (%s)",
	                 certificate_format_owner(&s->peer, owner));
}

int tls_session_receive(struct tls_session *s, const uint8_t *bytes, size_t n, struct error *err)
{
	s->in = bytes;
	s->in_n = n;
	if (s->is_ready)
		return 0;
	ERR_clear_error();
	if (!s->ignores_dates)
		X509_VERIFY_PARAM_set_time(SSL_get0_param(s->ssl), (time_t)trusted_time_s());
	int result = SSL_do_handshake(s->ssl);
	if (result != 1 && wants_more(s, result))
		return 0;
	const int failure = result != 1 ? explain(s, result, err) : 0;
	if (!SSL_is_server(s->ssl))
		credentials_on_server_chain(s->credentials, s->ssl);
	if (failure != 0)
		return failure;
	if (is_unwelcome(s))
		return refuse_unwelcome(err);
	if (SSL_get0_peer_certificate(s->ssl) != NULL) {
		summarize_chain(SSL_get0_verified_chain(s->ssl), &s->chain);
		certificate_read(SSL_get0_peer_certificate(s->ssl), &s->peer);
	}
	const int code = check_issuer(s, err);
	s->is_ready = code == 0;
	return code;
}

bool tls_session_is_ready(const struct tls_session *s)
{
	return s->is_ready;
}

int tls_session_read(struct tls_session *s, uint8_t *buf, size_t size, size_t *ret_n, struct error *err)
{
	*ret_n = 0;
	if (s->in_n == 0 && !SSL_has_pending(s->ssl)) // OpenSSL would allocate a buffer to find that out
		return 0;
	ERR_clear_error();
	int n = SSL_read(s->ssl, buf, size < INT32_MAX ? (int)size : INT32_MAX);
	*ret_n = n > 0 ? (size_t)n : 0;
	return n > 0 || wants_more(s, n) ? 0 : explain(s, n, err);
}

int tls_session_write(struct tls_session *s, const uint8_t *bytes, size_t n)
{
	if (!reserve(s, n + (n / RECORD_BYTES + 1) * RECORD_OVERHEAD_BYTES))
		return ERR_NO_MEMORY;
	ERR_clear_error();
	return SSL_write(s->ssl, bytes, (int)n) == (int)n ? 0 : ERR_NO_MEMORY;
}

uint8_t *tls_session_take_output(struct tls_session *s, size_t *ret_n)
{
	uint8_t *out = s->out_n > 0 ? s->out : NULL;
	*ret_n = s->out_n;
	if (out != NULL) {
		s->out = NULL;
		s->out_n = s->out_capacity = 0;
	}
	return out;
}

const struct certificate *tls_session_peer(const struct tls_session *s)
{
	return &s->peer;
}

int tls_session_peer_names(const struct tls_session *s, char *buf, struct error *err)
{
	return server_names_read(SSL_get0_peer_certificate(s->ssl), buf, err);
}

bool tls_session_is_trusted(const struct tls_session *s)
{
	return credentials_trust(s->credentials, s->chain.root);
}

enum issuer_status tls_session_issuer_status(const struct tls_session *s)
{
	return issuer_list_evaluate(credentials_issuers(s->credentials), &s->chain);
}
