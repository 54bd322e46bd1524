// Probes over TLS and HTTP/2 against servers in memory: OpenSSL's, and frames that are written out here.
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "common/base/memory.h"
#include "hostagent/io/health/probe_stream.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/support/vip_builder.h"

#define BYTES(literal) (const uint8_t *)(literal), sizeof(literal) - 1

// length (3 bytes), type, flags, stream (4 bytes), payload
#define SETTINGS "\0\0\0\4\0\0\0\0\0"
#define STATUS_200 "\0\0\1\1\4\0\0\0\1\x88"
#define SERVING "\0\0\7\0\0\0\0\0\1\0\0\0\0\2\x08\1"
#define TRAILERS(digit) "\0\0\x0f\1\5\0\0\0\1\0\x0bgrpc-status\1" digit
#define GOAWAY "\0\0\x08\7\0\0\0\0\0\0\0\0\0\0\0\0\0"
#define PING "\0\0\x08\6\0\0\0\0\0pingping"

static struct probe_clients *clients;
static struct probe_stream *stream;
static SSL *server; // NULL: in the clear
static uint8_t heard[4096];
static size_t n_heard;
static bool heard_close_notify;

static void begin(struct probe_what what)
{
	what.dip = test_addr("10.1.1.11");
	what.port = 8443;
	clients = probe_clients_create();
	stream = probe_stream_create(&what, clients);
	ck_assert_ptr_nonnull(stream);
	n_heard = 0;
	heard_close_notify = false;
}

static void end(void)
{
	probe_stream_destroy(stream);
	probe_clients_destroy(clients);
	SSL_free(server);
	server = NULL;
}

static int choose_first(SSL *ssl, const unsigned char **ret_chosen, unsigned char *ret_n, const unsigned char *offered,
                        unsigned n, void *unused)
{
	*ret_chosen = offered + 1;
	*ret_n = offered[0];
	return SSL_TLSEXT_ERR_OK;
}

// Its certificate is of an unknown authority and has none of the probe's names; n_more copies of it follow as its chain.
static void start_tls_server(int version, int n_more)
{
	const struct pki_validity validity = { .until_s = UINT32_MAX };
	struct identity identity;
	struct pki_pair pair;
	ck_assert_int_eq(identity_parse("mux/mux1", &identity, NULL), 0);
	ck_assert_int_eq(pki_issue(test_authority(), &identity, &validity, &pair, NULL), 0);
	BIO *certificate_pem = BIO_new_mem_buf(pair.certificate, -1);
	BIO *key_pem = BIO_new_mem_buf(pair.key, -1);
	X509 *certificate = PEM_read_bio_X509(certificate_pem, NULL, NULL, NULL);
	EVP_PKEY *key = PEM_read_bio_PrivateKey(key_pem, NULL, NULL, NULL);
	SSL_CTX *context = SSL_CTX_new(TLS_server_method());
	SSL_CTX_set_alpn_select_cb(context, choose_first, NULL);
	SSL_CTX_set_max_proto_version(context, version);
	server = SSL_new(context);
	ck_assert(SSL_use_certificate(server, certificate) == 1 && SSL_use_PrivateKey(server, key) == 1);
	for (int i = 0; i < n_more; i++)
		SSL_add1_chain_cert(server, certificate);
	SSL_set_bio(server, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
	SSL_set_accept_state(server);
	SSL_CTX_free(context);
	X509_free(certificate);
	EVP_PKEY_free(key);
	BIO_free(certificate_pem);
	BIO_free(key_pem);
	pki_pair_fini(&pair);
}

static void server_hears(const uint8_t *bytes, size_t n)
{
	if (server == NULL) {
		memcpy(heard + n_heard, bytes, n);
		n_heard += n;
		return;
	}
	BIO_write(SSL_get_rbio(server), bytes, (int)n);
	while (SSL_read_ex(server, heard + n_heard, sizeof heard - n_heard, &n) == 1)
		n_heard += n;
	heard_close_notify = (SSL_get_shutdown(server) & SSL_RECEIVED_SHUTDOWN) != 0;
}

// A byte at a time in both directions, until both are silent.
static void exchange(void)
{
	for (;;) {
		size_t n;
		uint8_t byte;
		const uint8_t *output = probe_stream_output(stream, &n);
		if (n > 0) {
			server_hears(output, 1);
			probe_stream_on_sent(stream, 1);
		} else if (server != NULL && probe_stream_objection(stream) == NULL &&
		           BIO_read(SSL_get_wbio(server), &byte, 1) == 1) {
			ck_assert_int_eq(probe_stream_receive(stream, &byte, 1), 0);
		} else {
			return;
		}
	}
}

static void server_says(const uint8_t *bytes, size_t n)
{
	exchange();
	if (server != NULL)
		ck_assert_int_eq(SSL_write(server, bytes, (int)n), n);
	else
		ck_assert_int_eq(probe_stream_receive(stream, bytes, n), 0);
	exchange();
}

static bool has_heard(const uint8_t *bytes, size_t n)
{
	return memmem(heard, n_heard, bytes, n) != NULL;
}

static void expect(const char *objection)
{
	ck_assert_pstr_eq(probe_stream_objection(stream), objection);
	end();
}

// ---- TLS ----

START_TEST(a_tls_probe_names_the_server_accepts_any_certificate_and_says_goodbye)
{
	for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
		begin((struct probe_what){ .type = PROBE_TLS, .name = "shop.example" });
		start_tls_server(version, 2);
		ck_assert_ptr_null(probe_stream_objection(stream));
		exchange();
		ck_assert_int_eq(SSL_version(server), version);
		ck_assert_str_eq(SSL_get_servername(server, TLSEXT_NAMETYPE_host_name), "shop.example");
		ck_assert(heard_close_notify);
		ck_assert_uint_eq(n_heard, 0);
		expect("");
	}
}
END_TEST

START_TEST(a_failed_handshake_says_why)
{
	begin((struct probe_what){ .type = PROBE_TLS });
	server_says(BYTES("HTTP/1.1 400 Bad Request\r\n\r\n"));
	expect("the answer is not TLS");

	begin((struct probe_what){ .type = PROBE_TLS });
	server_says(BYTES("\x15\3\3\0\2\2\x70"));
	expect("TLS alert: unrecognized name");

	begin((struct probe_what){ .type = PROBE_TLS });
	start_tls_server(TLS1_3_VERSION, 150);
	exchange();
	expect("the TLS handshake is too large");
}
END_TEST

START_TEST(a_server_cannot_choose_finite_field_diffie_hellman)
{
	begin((struct probe_what){ .type = PROBE_TLS });
	start_tls_server(TLS1_2_VERSION, 0);
	exchange();
	STACK_OF(SSL_CIPHER) *offered = SSL_get_client_ciphers(server);
	ck_assert_int_gt(sk_SSL_CIPHER_num(offered), 0);
	for (int i = 0; i < sk_SSL_CIPHER_num(offered); i++)
		ck_assert_int_ne(SSL_CIPHER_get_kx_nid(sk_SSL_CIPHER_value(offered, i)), NID_kx_dhe);
	expect("");

	begin((struct probe_what){ .type = PROBE_TLS });
	start_tls_server(TLS1_3_VERSION, 0);
	ck_assert_int_eq(SSL_set1_groups_list(server, "ffdhe2048:ffdhe8192"), 1);
	exchange();
	expect("TLS alert: handshake failure");
}
END_TEST

static void begin_https(void)
{
	begin((struct probe_what){
		.type = PROBE_HTTPS, .path = "/up", .name = "shop.example", .expect_min = 200, .expect_max = 299 });
	start_tls_server(TLS1_3_VERSION, 0);
}

START_TEST(interim_responses_are_skipped_wherever_the_bytes_are_cut)
{
	static const char *const rows[][2] = {
		{ "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\n", "" },
		{ "HTTP/1.1 100\n\nHTTP/1.1 102\r\n\r\nHTTP/1.1 503 \r\n", "status 503, not 200-299" },
		{ "HTTP/1.1 103 \r\nHTTP/1.1 200 OK\r\n\r\nhello", "the answer is not HTTP" },
		{ "HTTP/1.1 101 \r\n\r\nHTTP/1.1 200 OK\r\n", "status 101, not 200-299" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const uint8_t *bytes = (const uint8_t *)rows[i][0];
		const size_t n = strlen(rows[i][0]);
		for (size_t cut = 1; cut < n; cut++) {
			begin((struct probe_what){
				.type = PROBE_HTTP, .path = "/", .name = "shop.example", .expect_min = 200, .expect_max = 299 });
			exchange();
			ck_assert_ptr_nonnull(memmem(heard, n_heard, BYTES("\r\nHost: shop.example\r\n")));
			server_says(bytes, cut);
			server_says(bytes + cut, n - cut);
			expect(rows[i][1]);
		}
	}
}
END_TEST

START_TEST(an_https_probe_judges_the_status)
{
	begin_https();
	server_says(BYTES("HTTP/1.1 2"));
	ck_assert(has_heard(BYTES("GET /up HTTP/1.1\r\nHost: shop.example\r\n")));
	ck_assert_ptr_null(probe_stream_objection(stream));
	server_says(BYTES("04 No Content\r\n\r\n"));
	ck_assert(!heard_close_notify); // the server may have more to send
	expect("");

	begin_https();
	server_says(BYTES("HTTP/1.1 503 Busy\r\n\r\n"));
	expect("status 503, not 200-299");

	begin_https();
	exchange();
	(void)SSL_shutdown(server);
	exchange();
	expect("closed without an answer");

	begin_https();
	SSL_set_verify(server, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	exchange();
	expect("TLS alert: certificate required");
}
END_TEST

// ---- gRPC ----

START_TEST(a_health_check_waits_for_the_trailers_and_ends_with_goaway)
{
	for (enum probe_type type = PROBE_GRPC; type <= PROBE_GRPCS; type++) {
		begin((struct probe_what){ .type = type, .service = "shop" });
		if (type == PROBE_GRPCS)
			start_tls_server(TLS1_3_VERSION, 0);
		server_says(BYTES(SETTINGS STATUS_200 SERVING));
		ck_assert(has_heard(BYTES("PRI * HTTP/2.0\r\n")));
		ck_assert(has_heard(BYTES("\0\0\x0b\0\1\0\0\0\1\0\0\0\0\6\x0a\4shop")));
		ck_assert_ptr_null(probe_stream_objection(stream));
		server_says(BYTES(TRAILERS("0")));
		ck_assert(has_heard(BYTES(GOAWAY)));
		if (type == PROBE_GRPCS) {
			const unsigned char *protocol;
			unsigned n;
			SSL_get0_alpn_selected(server, &protocol, &n);
			ck_assert(n == 2 && memcmp(protocol, "h2", 2) == 0);
			ck_assert(heard_close_notify);
		}
		expect("");
	}
}
END_TEST

static void expect_grpc(const uint8_t *bytes, size_t n, const char *objection)
{
	begin((struct probe_what){ .type = PROBE_GRPC });
	server_says(bytes, n);
	expect(objection);
}

START_TEST(a_failed_health_check_says_why)
{
	expect_grpc(BYTES(SETTINGS STATUS_200 TRAILERS("5")), "the server does not know this service");
	expect_grpc(BYTES(SETTINGS "\0\0\1\1\5\0\0\0\1\x8d"), "HTTP status 404");
	expect_grpc(BYTES(SETTINGS "\0\0\4\3\0\0\0\0\1\0\0\0\x0b"), "HTTP/2: stream reset, ENHANCE_YOUR_CALM");
	expect_grpc(BYTES(SETTINGS GOAWAY), "HTTP/2: stream reset, REFUSED_STREAM");
	expect_grpc(BYTES(SETTINGS "\0\0\1\6\0\0\0\0\0x"), "HTTP/2: connection error, FRAME_SIZE_ERROR");
	expect_grpc(BYTES("HTTP/1.1 400 Bad Request\r\n\r\n"), "the answer is not HTTP/2");
}
END_TEST

START_TEST(a_server_that_talks_without_end_has_failed)
{
	static const uint8_t unknown_frame[9 + 1024] = "\0\4\0\x7f";
	size_t n = 0;
	begin((struct probe_what){ .type = PROBE_GRPC });
	server_says(BYTES(SETTINGS));
	for (; n <= PROBE_STREAM_INPUT_MAX && probe_stream_objection(stream) == NULL; n += sizeof unknown_frame)
		server_says(unknown_frame, sizeof unknown_frame);
	ck_assert_uint_gt(n, PROBE_STREAM_INPUT_MAX);
	expect("the server sends too much");

	begin((struct probe_what){ .type = PROBE_GRPC }); // and does not read what it asks for
	server_says(BYTES(SETTINGS));
	for (int i = 0; i < 200 && probe_stream_objection(stream) == NULL; i++)
		ck_assert_int_eq(probe_stream_receive(stream, BYTES(PING)), 0);
	expect("the server sends too much");
}
END_TEST

START_TEST(without_memory_no_probe_begins)
{
	const struct probe_what what = { .dip = test_addr("10.1.1.11"), .type = PROBE_GRPCS };
	uint64_t n = 0;
	clients = probe_clients_create();
	do {
		memory_fail_after(n++);
		stream = probe_stream_create(&what, clients);
	} while (stream == NULL);
	memory_fail_after(UINT64_MAX);
	ck_assert_uint_eq(n, 4); // the stream, gRPC and TLS have failed
	expect(NULL);
}
END_TEST

SUITE_MAIN("probe stream", a_tls_probe_names_the_server_accepts_any_certificate_and_says_goodbye,
           a_failed_handshake_says_why, a_server_cannot_choose_finite_field_diffie_hellman,
           interim_responses_are_skipped_wherever_the_bytes_are_cut, an_https_probe_judges_the_status,
           a_health_check_waits_for_the_trailers_and_ends_with_goaway, a_failed_health_check_says_why,
           a_server_that_talks_without_end_has_failed, without_memory_no_probe_begins)
