// Certificates, and both sides of a TLS connection in memory: who is let in, who is not, and what each side is told.
#include "tests/support/suite.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/tls/algorithms.h"
#include "common/tls/session.h"
#include "tests/support/test_pki.h"

#define DAY_S (24 * 3600u)

struct side {
	struct credentials *credentials;
	struct tls_session *session;
	struct error err;
	uint8_t received[64]; // the last that was read
	size_t n_received;
};

static struct side client;
static struct side server;

#ifdef RESTRICTS_ALGORITHMS // test-tls-alone
__attribute__((constructor)) static void restrict_algorithms(void)
{
	algorithms_restrict();
	ck_assert_ptr_null(EVP_CIPHER_fetch(NULL, "ARIA-128-GCM", NULL));
}
#endif

static void begin(struct credentials *of_client, struct credentials *of_server)
{
	client = (struct side){ .credentials = of_client, .session = tls_session_create(of_client, false) };
	server = (struct side){ .credentials = of_server, .session = tls_session_create(of_server, true) };
}

static void end(void)
{
	for (struct side *s = &client; s != NULL; s = s == &client ? &server : NULL) {
		tls_session_destroy(s->session);
		credentials_unref(s->credentials);
	}
}

static void take(struct side *s, const uint8_t *bytes, size_t n)
{
	size_t n_read = 1;
	if (s->err.code != 0 || tls_session_receive(s->session, bytes, n, &s->err) != 0)
		return;
	while (tls_session_is_ready(s->session) && n_read > 0) {
		if (tls_session_read(s->session, s->received, sizeof s->received, &n_read, &s->err) != 0)
			return;
		s->n_received = n_read > 0 ? n_read : s->n_received;
	}
}

// What one side has to say, as so many bytes at a time. Was there anything?
static bool pass(struct side *from, struct side *to, size_t piece)
{
	size_t n;
	uint8_t *bytes = tls_session_take_output(from->session, &n);
	for (size_t at = 0; at < n; at += piece)
		take(to, bytes + at, n - at < piece ? n - at : piece);
	memory_free(bytes);
	return bytes != NULL;
}

static void talk(size_t piece)
{
	take(&client, NULL, 0);
	for (bool goes_on = true; goes_on;) {
		goes_on = pass(&client, &server, piece);
		goes_on |= pass(&server, &client, piece);
	}
}

START_TEST(two_sides_know_each_other_and_what_is_said_arrives)
{
	static const size_t pieces[] = { 1, 7, 100000 }; // however the network cuts it
	for (size_t i = 0; i < sizeof pieces / sizeof *pieces; i++) {
		begin(test_credentials("mux/mux1"), test_credentials("manager/2"));
		talk(pieces[i]);
		ck_assert_msg(tls_session_is_ready(client.session) && tls_session_is_ready(server.session), "%s%s",
		              client.err.text, server.err.text);
		ck_assert_int_eq(tls_session_peer(server.session)->identity.role, IDENTITY_MUX);
		ck_assert_str_eq(tls_session_peer(server.session)->identity.name, "mux1");
		ck_assert_str_eq(tls_session_peer(client.session)->identity.name, "2");
		ck_assert_int_eq(tls_session_write(client.session, (const uint8_t *)"hello", 5), 0);
		ck_assert(pass(&client, &server, pieces[i]));
		ck_assert_uint_eq(server.n_received, 5);
		ck_assert_mem_eq(server.received, "hello", 5);
		end();
	}
}
END_TEST

// A client of a foreign authority, and the like; the texts are what each side says.
static void expect_refusal(const char *who, struct credentials *of_client, struct credentials *of_server,
                           const char *client_says, const char *server_says)
{
	begin(of_client, of_server);
	talk(100000);
	ck_assert_msg(strstr(client.err.text, client_says) != NULL, "%s: the client says \"%s\"", who, client.err.text);
	ck_assert_msg(strstr(server.err.text, server_says) != NULL, "%s: the server says \"%s\"", who, server.err.text);
	ck_assert_int_eq(client.err.code, ERR_DENIED);
	ck_assert_int_eq(server.err.code, ERR_DENIED);
	end();
}

START_TEST(certificates_that_do_not_hold_are_refused_and_both_sides_know_why)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity past = { now_s - 2 * DAY_S, now_s - DAY_S / 2 };
	struct pki_validity future = { now_s + DAY_S / 4, now_s + DAY_S / 2 };
	struct pki_validity now = { now_s - DAY_S, now_s + DAY_S };
	struct pki_pair foreign;
	ck_assert_int_eq(pki_create_authority("tests", "", &now, &foreign, NULL), 0); // of the same name
	expect_refusal("expired client", test_credentials_of(test_authority(), "mux/m", &past),
	               test_credentials("manager/1"), "refuses the certificate of this side: expired on ",
	               "certificate refused: expired on ");
	expect_refusal("expired server", test_credentials("mux/m"),
	               test_credentials_of(test_authority(), "manager/1", &past), "certificate refused: expired on ",
	               "refuses the certificate of this side: expired on ");
	expect_refusal("client of tomorrow", test_credentials_of(test_authority(), "mux/m", &future),
	               test_credentials("manager/1"), "this side: not valid before ", "refused: not valid before ");
	expect_refusal("foreign client", test_credentials_of(&foreign, "operator/eve", &now), test_credentials("manager/1"),
	               "refuses the certificate of this side", "signed by an unknown CA, \"tests\" (operator/eve)");
	expect_refusal("foreign server", test_credentials("operator/bob"), test_credentials_of(&foreign, "manager/1", &now),
	               "certificate refused", "refuses the certificate of this side");
	expect_refusal("mux as server", test_credentials("agent/h"), test_credentials("mux/m"), "certificate refused",
	               "refuses the certificate of this side");
	pki_pair_fini(&foreign);
}
END_TEST

START_TEST(a_certificate_that_signs_itself_or_names_no_role_is_refused)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity now = { now_s - DAY_S, now_s + DAY_S };
	struct pki_pair own;
	struct credentials *credentials;
	ck_assert_int_eq(pki_create_authority("me", "", &now, &own, NULL), 0);
	struct credentials_pem pem = { test_authority()->certificate, own.certificate, own.key };
	ck_assert_int_eq(credentials_create(&pem, &credentials, NULL), 0);
	expect_refusal("signs itself", credentials, test_credentials("manager/1"), "refuses the certificate of this side",
	               "signed by an unknown CA, \"me\" (\"me\")");
	pki_pair_fini(&own);
	pem =
		(struct credentials_pem){ test_authority()->certificate, test_authority()->certificate, test_authority()->key };
	ck_assert_int_eq(credentials_create(&pem, &credentials, NULL), 0);
	expect_refusal("has no Ananta role", credentials, test_credentials("manager/1"),
	               "refuses the certificate of this side", "certificate refused");
}
END_TEST

// ---- what the authority of a site signs that has other programs, too ----

static void add(X509 *x, int nid, const char *value)
{
	X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, value);
	ck_assert(extension != NULL && X509_add_ext(x, extension, -1) == 1);
	X509_EXTENSION_free(extension);
}

static char *text_of(BIO *bio)
{
	char *bytes;
	long n = BIO_get_mem_data(bio, &bytes);
	char *text = memory_array((size_t)n + 1, 1);
	memcpy(text, bytes, (size_t)n);
	BIO_free(bio);
	return text;
}

// Good for clients and servers, in these names.
static struct credentials *signed_for(const char *names)
{
	BIO *certificate = BIO_new_mem_buf(test_authority()->certificate, -1);
	BIO *key = BIO_new_mem_buf(test_authority()->key, -1);
	X509 *authority = PEM_read_bio_X509(certificate, NULL, NULL, NULL);
	EVP_PKEY *signer = PEM_read_bio_PrivateKey(key, NULL, NULL, NULL);
	EVP_PKEY *own = EVP_EC_gen("P-256");
	X509 *x = X509_new();
	X509_set_version(x, X509_VERSION_3);
	ASN1_INTEGER_set(X509_get_serialNumber(x), 7);
	X509_set_issuer_name(x, X509_get_subject_name(authority));
	X509_gmtime_adj(X509_getm_notBefore(x), -3600);
	X509_gmtime_adj(X509_getm_notAfter(x), 3600);
	X509_set_pubkey(x, own);
	add(x, NID_ext_key_usage, "serverAuth,clientAuth");
	add(x, NID_subject_alt_name, names);
	ck_assert_int_gt(X509_sign(x, signer, EVP_sha256()), 0);
	BIO *x_out = BIO_new(BIO_s_mem());
	BIO *own_out = BIO_new(BIO_s_mem());
	PEM_write_bio_X509(x_out, x);
	PEM_write_bio_PrivateKey(own_out, own, NULL, NULL, 0, NULL, NULL);
	char *texts[] = { text_of(x_out), text_of(own_out) };
	struct credentials_pem pem = { test_authority()->certificate, texts[0], texts[1] };
	struct credentials *credentials;
	struct error err = { 0 };
	ck_assert_msg(credentials_create(&pem, &credentials, &err) == 0, "%s", err.text);
	memory_free(texts[0]);
	memory_free(texts[1]);
	X509_free(x);
	X509_free(authority);
	EVP_PKEY_free(own);
	EVP_PKEY_free(signer);
	BIO_free(certificate);
	BIO_free(key);
	return credentials;
}

#define URI "URI:" IDENTITY_SCHEME

START_TEST(of_what_the_authority_signs_one_role_of_ananta_counts)
{
	static const char refuses[] = "refuses the certificate of this side";
	static const char no_role[] = "has no Ananta role";
	begin(signed_for(URI "operator/ann,DNS:ann.example.org"),
	      signed_for(URI "manager/1")); // else they are as good as ours
	talk(100000);
	ck_assert(tls_session_is_ready(client.session) && tls_session_is_ready(server.session));
	end();
	expect_refusal("web server", signed_for("DNS:www.example.org"), test_credentials("manager/1"), refuses, no_role);
	expect_refusal("of two roles", signed_for(URI "viewer/ann," URI "operator/ann"), test_credentials("manager/1"),
	               refuses, no_role);
	expect_refusal("agent as server", test_credentials("mux/m"), signed_for(URI "agent/h"), no_role, refuses);
}
END_TEST

static bool is_good_for(const struct pki_pair *pair, int purpose)
{
	BIO *bio = BIO_new_mem_buf(pair->certificate, -1);
	X509 *x = PEM_read_bio_X509(bio, NULL, NULL, NULL);
	bool is_good = X509_check_purpose(x, purpose, 0) == 1 && X509_check_ca(x) == 0;
	X509_free(x);
	BIO_free(bio);
	return is_good;
}

START_TEST(certificates_are_issued_for_what_their_role_needs_and_end_with_their_authority)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity years = { now_s - DAY_S, now_s + 3650 * DAY_S }; // the authority holds until tomorrow
	static const char *const roles[] = { "manager/1", "mux/m", "agent/h", "operator/ann", "viewer/vic" };
	for (size_t i = 0; i < sizeof roles / sizeof *roles; i++) {
		struct identity identity;
		struct pki_pair pair;
		struct certificate certificate;
		ck_assert_int_eq(identity_parse(roles[i], &identity, NULL), 0);
		ck_assert_int_eq(pki_issue(test_authority(), &identity, &years, &pair, NULL), 0);
		ck_assert_int_eq(certificate_parse(pair.certificate, &certificate, NULL), 0);
		ck_assert_msg(is_good_for(&pair, X509_PURPOSE_SSL_CLIENT), "%s is no client, or an authority", roles[i]);
		ck_assert_msg(is_good_for(&pair, X509_PURPOSE_SSL_SERVER) == (i == 0), "%s as a server", roles[i]);
		ck_assert_uint_le(certificate.until_s, now_s + 2 * DAY_S);
		pki_pair_fini(&pair);
	}
}
END_TEST

START_TEST(who_shows_no_certificate_is_refused)
{
	SSL_CTX *context = SSL_CTX_new(TLS_method());
	SSL *ssl = SSL_new(context);
	BIO *in = BIO_new(BIO_s_mem());
	BIO *out = BIO_new(BIO_s_mem());
	SSL_set_bio(ssl, in, out);
	SSL_set_connect_state(ssl);
	begin(test_credentials("mux/m"), test_credentials("manager/1"));
	for (int i = 0; i < 4; i++) {
		char *bytes;
		size_t n;
		(void)SSL_do_handshake(ssl);
		long n_out = BIO_get_mem_data(out, &bytes);
		take(&server, (const uint8_t *)bytes, (size_t)n_out);
		(void)BIO_reset(out);
		uint8_t *answer = tls_session_take_output(server.session, &n);
		if (answer != NULL)
			BIO_write(in, answer, (int)n);
		memory_free(answer);
	}
	ck_assert(SSL_is_init_finished(ssl)); // all that it had to do it has done
	ck_assert_int_ne(server.err.code, 0);
	ck_assert(!tls_session_is_ready(server.session));
	end();
	SSL_free(ssl);
	SSL_CTX_free(context);
}
END_TEST

START_TEST(who_seeks_a_leader_is_over_limit_by_others_before_any_certificate)
{
	begin(test_credentials("operator/alice"), test_credentials("manager/1"));
	tls_session_introduce(client.session, &(struct hello){ .seeks_leader = true });
	talk(100000);
	ck_assert(tls_session_is_ready(client.session) && tls_session_is_ready(server.session));
	end();
	begin(test_credentials("operator/alice"), test_credentials("manager/1"));
	tls_session_turn_seekers_away(server.session);
	talk(100000);
	ck_assert(tls_session_is_ready(client.session) && tls_session_is_ready(server.session)); // it seeks none
	end();
	begin(test_credentials("operator/alice"), test_credentials("manager/1"));
	tls_session_introduce(client.session, &(struct hello){ .seeks_leader = true });
	tls_session_turn_seekers_away(server.session);
	talk(100000);
	ck_assert_int_eq(client.err.code, ERR_NOT_LEADER);
	ck_assert_int_eq(server.err.code, ERR_NOT_LEADER);
	end();
}
END_TEST

START_TEST(garbage_and_older_versions_are_no_tls_and_half_a_handshake_is_not_ready)
{
	begin(test_credentials("mux/mux1"), test_credentials("manager/1"));
	take(&server, (const uint8_t *)"GET / HTTP/1.1\r\nHost: ananta\r\n\r\n", 32);
	ck_assert_int_eq(server.err.code, ERR_MALFORMED);
	end();
	begin(test_credentials("mux/mux1"), test_credentials("manager/1"));
	size_t n;
	take(&client, NULL, 0);
	uint8_t *hello = tls_session_take_output(client.session, &n);
	take(&server, hello, n / 2);
	ck_assert_int_eq(server.err.code, 0);
	ck_assert(!tls_session_is_ready(server.session));
	memory_free(hello);
	end();
	SSL_CTX *old = SSL_CTX_new(TLS_method());
	SSL_CTX_set_max_proto_version(old, TLS1_2_VERSION);
	SSL *ssl = SSL_new(old);
	BIO *out = BIO_new(BIO_s_mem());
	char *bytes;
	SSL_set_bio(ssl, BIO_new(BIO_s_mem()), out);
	SSL_set_connect_state(ssl);
	ck_assert_int_lt(SSL_do_handshake(ssl), 1);
	begin(test_credentials("mux/mux1"), test_credentials("manager/1"));
	n = (size_t)BIO_get_mem_data(out, &bytes);
	take(&server, (const uint8_t *)bytes, n);
	ck_assert_int_eq(server.err.code, ERR_MALFORMED);
	end();
	SSL_free(ssl);
	SSL_CTX_free(old);
}
END_TEST

START_TEST(identities_are_read_as_they_are_written)
{
	static const char *const good[] = { "manager/1", "mux/mux1", "agent/h-1.example", "operator/alice",
		                                "viewer/grafana" };
	static const char *const bad[] = { "",          "mux",     "mux/",    "none/x",   "root/x",    "manager/one",
		                               "manager/0", "mux/a b", "mux/a/b", "MUX/mux1", "mux /mux1", "/",
		                               "mux/-a" };
	struct identity identity;
	struct error err;
	char text[IDENTITY_TEXT_BYTES];
	for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
		ck_assert_msg(identity_parse(good[i], &identity, &err) == 0, "%s", good[i]);
		ck_assert_str_eq(identity_format(&identity, text), good[i]);
	}
	for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
		ck_assert_msg(identity_parse(bad[i], &identity, &err) == ERR_INVALID && err.text[0] != '\0', "%s", bad[i]);
	ck_assert(identity_parse_uri("ananta:mux/mux1", 15, &identity));
	ck_assert(identity_parse_uri("ananta:mux/mux1", 14, &identity)); // its end is where it was said to be
	ck_assert_str_eq(identity.name, "mux");
	ck_assert(!identity_parse_uri("ananta:mux/a\0b", 14, &identity));
	ck_assert(!identity_parse_uri("http://mux/mux1", 15, &identity));
}
END_TEST

START_TEST(changed_files_are_read_again_and_bad_ones_change_nothing)
{
	char dir[] = "/tmp/test-tls-XXXXXX";
	char path[64];
	struct credentials *credentials;
	struct error err = { 0 };
	bool is_new;
	ck_assert_ptr_nonnull(mkdtemp(dir));
	ck_assert_int_eq(credentials_load(dir, &credentials, &err), ERR_IO);
	ck_assert_ptr_nonnull(strstr(err.text, "ca.crt: No such file"));
	test_pki_write(dir, "mux/mux1");
	ck_assert_int_eq(credentials_load_for(dir, IDENTITY_MUX, "mux2", &credentials, &err), ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(err.text, "is the certificate of mux/mux1, but this is mux/mux2"));
	ck_assert_msg(credentials_load(dir, &credentials, &err) == 0, "%s", err.text);
	ck_assert(credentials_reload(credentials, &is_new, &err) == 0 && !is_new);
	test_pki_write(dir, "mux/mux2");
	ck_assert(credentials_reload(credentials, &is_new, &err) == 0 && is_new);
	ck_assert_str_eq(credentials_certificate(credentials)->identity.name, "mux2");
	ck_assert(text_format(path, sizeof path, "%s/tls.key", dir));
	FILE *key = fopen(path, "w");
	fputs(test_authority()->key, key); // somebody else's
	fclose(key);
	ck_assert(credentials_reload(credentials, &is_new, &err) == ERR_INVALID && !is_new);
	ck_assert_ptr_nonnull(strstr(err.text, "tls.key: is not the key of the certificate in tls.crt"));
	ck_assert(credentials_reload(credentials, &is_new, &err) == 0 && !is_new); // said once
	ck_assert_str_eq(credentials_certificate(credentials)->identity.name, "mux2");
	credentials_unref(credentials);
	char command[64];
	ck_assert(text_format(command, sizeof command, "rm -r %s", dir) && system(command) == 0);
}
END_TEST

START_TEST(who_expects_a_certificate_waits_until_it_is_right)
{
	char dir[] = "/tmp/test-tls-XXXXXX";
	struct credentials *credentials;
	struct error err = { 0 };
	bool is_new;
	ck_assert_ptr_nonnull(mkdtemp(dir));
	ck_assert_int_eq(credentials_expect(dir, IDENTITY_MUX, "mux1", &credentials, &err), 0);
	ck_assert(!credentials_are_usable(credentials));
	ck_assert_ptr_nonnull(strstr(credentials_problem(credentials), "ca.crt: No such file"));
	test_pki_write(dir, "mux/mux2");
	ck_assert_int_eq(credentials_reload(credentials, &is_new, &err), ERR_INVALID);
	ck_assert(!credentials_are_usable(credentials));
	ck_assert_ptr_nonnull(strstr(credentials_problem(credentials), "is the certificate of mux/mux2"));
	test_pki_write(dir, "mux/mux1");
	ck_assert(credentials_reload(credentials, &is_new, &err) == 0 && is_new);
	ck_assert(credentials_are_usable(credentials));
	ck_assert_ptr_null(credentials_problem(credentials));
	test_pki_write(dir, "mux/mux2"); // a renewal gone wrong: the one before holds
	ck_assert_int_eq(credentials_reload(credentials, &is_new, &err), ERR_INVALID);
	ck_assert(credentials_are_usable(credentials));
	ck_assert_str_eq(credentials_certificate(credentials)->identity.name, "mux1");
	ck_assert_ptr_nonnull(credentials_problem(credentials));
	credentials_unref(credentials);
	test_pki_remove(dir);
}
END_TEST

START_TEST(one_is_warned_of_an_end_in_time)
{
	struct certificate year = { .from_s = 0, .until_s = 365 * DAY_S };
	struct certificate day = { .from_s = 0, .until_s = DAY_S };
	ck_assert_uint_eq(certificate_warn_s(&year), 351 * DAY_S);
	ck_assert_uint_eq(certificate_warn_s(&day), DAY_S - DAY_S / 3);
}
END_TEST

SUITE_MAIN("tls", two_sides_know_each_other_and_what_is_said_arrives,
           certificates_that_do_not_hold_are_refused_and_both_sides_know_why,
           a_certificate_that_signs_itself_or_names_no_role_is_refused,
           of_what_the_authority_signs_one_role_of_ananta_counts, who_shows_no_certificate_is_refused,
           certificates_are_issued_for_what_their_role_needs_and_end_with_their_authority,
           who_seeks_a_leader_is_over_limit_by_others_before_any_certificate,
           garbage_and_older_versions_are_no_tls_and_half_a_handshake_is_not_ready,
           identities_are_read_as_they_are_written, changed_files_are_read_again_and_bad_ones_change_nothing,
           who_expects_a_certificate_waits_until_it_is_right, one_is_warned_of_an_end_in_time)
