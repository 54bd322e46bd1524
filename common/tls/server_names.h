// The addresses and DNS names under which browsers accept a server's certificate, as one text: "192.0.2.11,lb.example.com".
// They are subject alternative names (RFC 5280 section 4.2.1.6).
//
// Threads: any.
#pragma once

#include "common/base/error.h"

#define LIMIT_SERVER_NAMES 16
#define SERVER_NAME_BYTES 254 // RFC 1035 section 2.3.4, and a terminator
#define SERVER_NAMES_BYTES (LIMIT_SERVER_NAMES * SERVER_NAME_BYTES)
#define SERVER_NAMES_SPELLED_BYTES (SERVER_NAMES_BYTES + LIMIT_SERVER_NAMES * sizeof "DNS:")

// Checks the names, and writes them for OpenSSL, each after a comma: ",IP:192.0.2.11,DNS:lb.example.com". Fails with
// ERR_INVALID or ERR_LIMIT.
NODISCARD int server_names_spell(const char *names, char buf[SERVER_NAMES_SPELLED_BYTES], struct error *err);

// Writes the host of a URL into `buf`, or "" if no certificate can have that name. Returns `buf`.
const char *server_names_of_url(const char *url, char buf[SERVER_NAME_BYTES]);

// Reads a certificate's server names into `buf`, which is "" if it has none. Returns ERR_INVALID or ERR_LIMIT if
// another CA has signed names that this text cannot hold.
struct x509_st;
NODISCARD int server_names_read(const struct x509_st *x509, char buf[SERVER_NAMES_BYTES], struct error *err);
