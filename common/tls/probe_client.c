#include "common/tls/probe_client.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/tls/algorithms.h"

#define PROTOCOL_MAX 16

struct probe_clients {
	SSL_CTX *context;
};

struct probe_client {
	SSL *ssl; // owns a memory BIO for each direction
	bool is_ready;
};

// Accepts every certificate, so that OpenSSL does not build a chain whose verdict nobody reads.
static int accept_any(X509_STORE_CTX *store, void *unused)
{
	return 1;
}

struct probe_clients *probe_clients_create(void)
{
	struct probe_clients *clients = memory_array(1, sizeof *clients);
	if (clients == nullptr)
		return nullptr;
	algorithms_begin();
	SSL_CTX *context = clients->context = SSL_CTX_new(TLS_client_method());
	if (context == nullptr || SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) != 1 ||
	    SSL_CTX_set_cipher_list(context, "HIGH:!aNULL:!kDHE:!PSK:!SRP") != 1 ||
	    SSL_CTX_set1_groups_list(context, "X25519:P-256:P-384:P-521") != 1) {
		ERR_clear_error();
		probe_clients_destroy(clients);
		return nullptr;
	}
	SSL_CTX_set_cert_verify_callback(context, accept_any, nullptr);
	SSL_CTX_set_max_cert_list(context, PROBE_CLIENT_CHAIN_BYTES);
	SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_LEGACY_SERVER_CONNECT);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	return clients;
}

void probe_clients_destroy(struct probe_clients *clients)
{
	if (clients != nullptr)
		SSL_CTX_free(clients->context);
	memory_free(clients);
}

static bool offer_protocol(SSL *ssl, const char *protocol)
{
	uint8_t list[1 + PROTOCOL_MAX];
	list[0] = (uint8_t)strnlen(protocol, PROTOCOL_MAX);
	memcpy(list + 1, protocol, list[0]);
	return SSL_set_alpn_protos(ssl, list, 1U + list[0]) == 0;
}

struct probe_client *probe_client_create(struct probe_clients *clients, const char *server_name, const char *protocol)
{
	struct probe_client *c = memory_array(1, sizeof *c);
	if (c == nullptr)
		return nullptr;
	c->ssl = SSL_new(clients->context);
	if (c->ssl != nullptr) {
		SSL_set_bio(c->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
		SSL_set_connect_state(c->ssl);
		if (SSL_get_rbio(c->ssl) != nullptr && SSL_get_wbio(c->ssl) != nullptr &&
		    (server_name[0] == '\0' || SSL_set_tlsext_host_name(c->ssl, server_name) == 1) &&
		    (protocol[0] == '\0' || offer_protocol(c->ssl, protocol)))
			return c;
	}
	ERR_clear_error();
	probe_client_destroy(c);
	return nullptr;
}

void probe_client_destroy(struct probe_client *c)
{
	if (c != nullptr)
		SSL_free(c->ssl);
	memory_free(c);
}

// Turns the result of a failed OpenSSL call into an error. Returns 0 if the call only waits for the server. OpenSSL's
// own error texts are not loaded (algorithms.c).
static int explain_failure(const struct probe_client *c, int result, struct error *err)
{
	int kind = SSL_get_error(c->ssl, result);
	int reason = ERR_GET_REASON(ERR_peek_error());
	ERR_clear_error();
	if (kind == SSL_ERROR_WANT_READ)
		return 0;
	if (kind == SSL_ERROR_ZERO_RETURN)
		return error_set(err, ERR_UNAVAILABLE, "closed by the server");
	switch (reason) {
	case ERR_R_MALLOC_FAILURE: return error_set(err, ERR_NO_MEMORY, "out of memory");
	case SSL_R_WRONG_VERSION_NUMBER:
	case SSL_R_PACKET_LENGTH_TOO_LONG: return error_set(err, ERR_MALFORMED, "the answer is not TLS");
	case SSL_R_UNSUPPORTED_PROTOCOL: return error_set(err, ERR_MALFORMED, "the server's TLS is older than 1.2");
	case SSL_R_EXCESSIVE_MESSAGE_SIZE: return error_set(err, ERR_MALFORMED, "the TLS handshake is too large");
	case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
		return error_set(err, ERR_MALFORMED, "TLS alert: certificate required");
	default: break;
	}
	if (reason >= SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UINT8_MAX)
		return error_set(err, ERR_MALFORMED, "TLS alert: %s",
		                 SSL_alert_desc_string_long(reason - SSL_AD_REASON_OFFSET));
	return error_set(err, ERR_MALFORMED, "TLS fails with OpenSSL's reason %d", reason);
}

int probe_client_receive(struct probe_client *c, const uint8_t *bytes, size_t n, struct error *err)
{
	size_t n_taken;
	ERR_clear_error();
	if (n > 0 && BIO_write_ex(SSL_get_rbio(c->ssl), bytes, n, &n_taken) != 1)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (c->is_ready)
		return 0;
	int result = SSL_do_handshake(c->ssl);
	c->is_ready = result == 1;
	return c->is_ready ? 0 : explain_failure(c, result, err);
}

bool probe_client_is_ready(const struct probe_client *c)
{
	return c->is_ready;
}

int probe_client_read(struct probe_client *c, uint8_t *buf, size_t size, size_t *ret_n, struct error *err)
{
	ERR_clear_error();
	*ret_n = 0;
	return SSL_read_ex(c->ssl, buf, size, ret_n) == 1 ? 0 : explain_failure(c, 0, err);
}

int probe_client_write(struct probe_client *c, const uint8_t *bytes, size_t n, struct error *err)
{
	size_t n_written;
	ERR_clear_error();
	return SSL_write_ex(c->ssl, bytes, n, &n_written) == 1 ? 0 : explain_failure(c, 0, err);
}

void probe_client_close(struct probe_client *c)
{
	(void)SSL_shutdown(c->ssl);
	ERR_clear_error();
}

size_t probe_client_take_output(struct probe_client *c, uint8_t *buf, size_t size)
{
	size_t n;
	return BIO_read_ex(SSL_get_wbio(c->ssl), buf, size, &n) == 1 ? n : 0;
}
