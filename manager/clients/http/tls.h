// The certificate of an HTTPS server, which can change while the server runs. It offers TLS 1.3, and 1.2 with forward secrecy and AEAD.
//
// A process has one at a time, because GnuTLS's callback for certificates has no argument for its user. Threads: the server's.
#pragma once

#include <stdbool.h>

#include "common/base/error.h"

struct http_tls;

// The files are PEM, and their paths are borrowed. ERR_IO and ERR_INVALID name the file.
NODISCARD int http_tls_create(const char *certificate, const char *key, struct http_tls **ret_tls, struct error *err);
void http_tls_destroy(struct http_tls *tls); // NULL is fine

// Reads the files again, for new connections. After a failure the old certificate stays in use.
NODISCARD int http_tls_reload(struct http_tls *tls, bool *ret_is_new, struct error *err);
