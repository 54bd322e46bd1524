// The addresses and domains for which a CA is valid (RFC 5280 section 4.2.1.10), as one text of prefixes and domains:
// "10.0.0.0/8,example.com". A domain includes its subdomains. The empty text allows every name.
//
// Browsers import the site's CA, so without constraints the thief of an issuer could pose as any web site to them.
// Threads: any.
#pragma once

#include "common/tls/server_names.h"

// Every CA that Ananta makes begins with these. No public site can have them, and most gateways need no others.
#define NAME_CONSTRAINTS_PRIVATE "localhost,127.0.0.0/8,::1/128,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7"
#define NAME_CONSTRAINTS_BYTES 2048

// Appends the addresses, subnets and domains of a list that the constraints do not cover yet. `names` may be NULL.
// Fails with ERR_INVALID.
NODISCARD int name_constraints_extend(char constraints[NAME_CONSTRAINTS_BYTES], const char *names, struct error *err);

// Returns true if the constraints allow this address or DNS name.
bool name_constraints_allow(const char *constraints, const char *name);

// Adds the constraints to a CA's certificate, unless they are empty. Returns false if OpenSSL fails.
bool name_constraints_write(const char *constraints, struct x509_st *x509);

// Reads the constraints of the first certificate in `pem`, and returns `buf`. The text is empty if the CA has none, or
// if Ananta has not made them.
const char *name_constraints_read(const char *pem, char buf[NAME_CONSTRAINTS_BYTES]);
#define NAME_CONSTRAINTS_TEXT(pem) name_constraints_read(pem, (char[NAME_CONSTRAINTS_BYTES]){})
