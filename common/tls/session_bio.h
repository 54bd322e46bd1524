// Between credentials.c and session.c: how OpenSSL gets a session's bytes.
#pragma once

#include "common/tls/certificate.h"

struct bio_method_st;

struct bio_method_st *session_bio_method_create(void); // for BIO_meth_free; NULL when memory is short

// A server's answer to what a client wants to speak: SSL_CTX_set_alpn_select_cb.
struct ssl_st;
int session_on_protocols(struct ssl_st *ssl, const unsigned char **ret_chosen, unsigned char *ret_n,
                         const unsigned char *offered, unsigned n_offered, void *unused);

// What a client's peer must be.
enum identity_role session_server_role(const struct ssl_st *ssl);
