#include "manager/clients/http/tls.h"

#include <gnutls/abstract.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/input_file.h"
#include "manager/clients/http/connection.h"

#define PRIORITIES "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2:-RSA:-DHE-RSA:-AES-128-CBC:-AES-256-CBC"

enum { PEM_MAX_BYTES = 1 << 20, CHAIN_MAX = 16 };

struct pem_pair {
	gnutls_datum_t chain;
	gnutls_datum_t key;
};

struct certified {
	struct http_tls tls; // first
	const char *chain_path;
	const char *key_path;
	struct pem_pair pem;
};

static const struct certified *current;

// Each session gets its own copy, which GnuTLS frees, so a reload does not disturb a handshake.
static int on_certificate_wanted(gnutls_session_t session, const struct gnutls_cert_retr_st *info,
                                 gnutls_pcert_st **ret_chain, unsigned *ret_n, gnutls_ocsp_data_st **ret_ocsp,
                                 unsigned *ret_n_ocsp, gnutls_privkey_t *ret_key, unsigned *ret_flags)
{
	unsigned n = CHAIN_MAX;
	gnutls_privkey_t key = nullptr;
	gnutls_pcert_st *chain = gnutls_malloc(n * sizeof *chain);
	if (chain == nullptr || gnutls_privkey_init(&key) < 0 ||
	    gnutls_privkey_import_x509_raw(key, &current->pem.key, GNUTLS_X509_FMT_PEM, nullptr, 0) < 0 ||
	    gnutls_pcert_list_import_x509_raw(chain, &n, &current->pem.chain, GNUTLS_X509_FMT_PEM, 0) < 0) {
		gnutls_privkey_deinit(key);
		gnutls_free(chain);
		return -1;
	}
	*ret_chain = chain;
	*ret_n = n;
	*ret_ocsp = nullptr;
	*ret_n_ocsp = 0;
	*ret_key = key;
	*ret_flags = GNUTLS_CERT_RETR_DEINIT_ALL;
	return 0;
}

// GnuTLS sends nothing if the handshake is unfinished.
static void send_last(struct MHD_Connection *library, const char *bytes, size_t n)
{
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(library, MHD_CONNECTION_INFO_GNUTLS_SESSION);
	if (info != nullptr && gnutls_record_send(info->tls_session, bytes, n) > 0)
		(void)gnutls_bye(info->tls_session, GNUTLS_SHUT_WR);
}

static int read_pem(const char *path, gnutls_datum_t *ret_pem, struct error *err)
{
	char *text;
	size_t n;
	TRY(input_file_read_text(path, PEM_MAX_BYTES, &text, &n, err));
	*ret_pem = (gnutls_datum_t){ (unsigned char *)text, (unsigned)n };
	return 0;
}

static bool is_same(gnutls_datum_t a, gnutls_datum_t b)
{
	return a.data != nullptr && a.size == b.size && memcmp(a.data, b.data, a.size) == 0;
}

static void pem_pair_fini(struct pem_pair *pem)
{
	if (pem->key.data != nullptr)
		explicit_bzero(pem->key.data, pem->key.size);
	memory_free(pem->key.data);
	memory_free(pem->chain.data);
}

static int check_pair(const struct certified *c, const struct pem_pair *pem, struct error *err)
{
	gnutls_certificate_credentials_t trial;
	if (gnutls_certificate_allocate_credentials(&trial) < 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const int code = gnutls_certificate_set_x509_key_mem(trial, &pem->chain, &pem->key, GNUTLS_X509_FMT_PEM);
	gnutls_certificate_free_credentials(trial);
	if (code < 0)
		return error_set(err, ERR_INVALID, "%s and %s must be a certificate and its unencrypted key, in PEM: %s",
		                 c->chain_path, c->key_path, gnutls_strerror(code));
	return 0;
}

int http_tls_reload(struct http_tls *tls, bool *ret_is_new, struct error *err)
{
	struct certified *c = (struct certified *)tls;
	SCOPED(pem_pair_fini) struct pem_pair fresh = {};
	*ret_is_new = false;
	TRY(read_pem(c->chain_path, &fresh.chain, err));
	TRY(read_pem(c->key_path, &fresh.key, err));
	if (is_same(c->pem.chain, fresh.chain) && is_same(c->pem.key, fresh.key))
		return 0;
	TRY(check_pair(c, &fresh, err));
	pem_pair_fini(&c->pem);
	c->pem = TAKE(fresh);
	*ret_is_new = true;
	return 0;
}

int http_tls_create(const char *certificate, const char *key, struct http_tls **ret_tls, struct error *err)
{
	bool is_new;
	CHECK(current == nullptr);
	SCOPED_MEMORY struct certified *c = memory_array(1, sizeof *c);
	if (c == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	c->tls.options[0] = (struct MHD_OptionItem){ MHD_OPTION_HTTPS_CERT_CALLBACK2, 0, on_certificate_wanted };
	c->tls.options[1] = (struct MHD_OptionItem){ MHD_OPTION_HTTPS_PRIORITIES, 0, PRIORITIES };
	c->tls.send = send_last;
	c->chain_path = certificate;
	c->key_path = key;
	TRY(http_tls_reload(&c->tls, &is_new, err));
	*ret_tls = &c->tls;
	current = TAKE(c);
	return 0;
}

void http_tls_destroy(struct http_tls *tls)
{
	if (tls == nullptr)
		return;
	pem_pair_fini(&((struct certified *)tls)->pem);
	memory_free(tls);
	current = nullptr;
}
