// The certificate of an HTTPS server, which can change while the server runs. It offers TLS 1.3, and 1.2 with forward secrecy and AEAD.
//
// A process has one at a time, because GnuTLS's callback for certificates has no argument for its user. Threads: the server's.
#pragma once

#include "common/base/error.h"

struct http_tls;

// Loads the server's certificate and key from PEM files, whose paths are borrowed. An ERR_IO or ERR_INVALID names the
// file at fault.
NODISCARD int http_tls_create(const char *certificate, const char *key, struct http_tls **ret_tls, struct error *err);
// Frees the certificate and its key. Accepts NULL.
void http_tls_destroy(struct http_tls *tls);

// Reads the certificate and key files again, for use by new connections. After a failure the old certificate stays in
// use.
NODISCARD int http_tls_reload(struct http_tls *tls, bool *ret_is_new, struct error *err);
