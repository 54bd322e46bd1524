// Finds the token of a request, in Authorization or in the session's cookie. Only the managers can judge it.
//
// A browser adds the cookie by itself, and SameSite does not tell ports or sister domains apart. So the cookie counts only in requests from
// the console's own origin, and a change has to prove that origin. Pure. Fuzz target: tests/fuzz/gateway_request.
#pragma once

#include "manager/clients/gateway/request/reply.h"

#define SENDER_TOKEN_BYTES 256
#define SENDER_COOKIE_BYTES 1536 // with the path of `url`

struct sender {
	const char *url; // of the configuration; may be ""
	bool has_tls;
	bool is_read;
	// Header fields, or NULL:
	const char *authorization;
	const char *cookie;
	const char *host;
	const char *origin;
	const char *fetch_site;
	bool has_prefix; // the path began with that of `url`
};

// Does Authorization have an access token? A proxy in front may use that field for a scheme or a token of its own.
bool sender_has_own_token(const struct sender *s);

// False: 401 or 403.
bool sender_read_token(const struct sender *s, char ret_token[SENDER_TOKEN_BYTES], struct problem *p);

// False, with 403: a page of another origin has caused the request.
bool sender_check_origin(const struct sender *s, struct problem *p);

// The same, and a change has to prove its origin. It applies to all credentials that a browser adds by itself.
bool sender_check_browser(const struct sender *s, struct problem *p);

// The value of Set-Cookie. An age of 0 removes the cookie. Returns buf.
const char *sender_format_cookie(const struct sender *s, const char *token, uint64_t max_age_s,
                                 char buf[SENDER_COOKIE_BYTES]);

// Before 0.4.0 the cookie had the path "/" even under a prefix, and such a cookie still counts. This gives the value of
// Set-Cookie that removes it, or NULL if the request has none.
const char *sender_remove_root_cookie(const struct sender *s, char buf[SENDER_COOKIE_BYTES]);
