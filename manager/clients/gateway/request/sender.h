// Finds the token of a request, in Authorization or in the session's cookie. Only the managers can verify it.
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

// Returns true if Authorization carries one of Ananta's access tokens. A proxy in front may use that field for a scheme
// or a token of its own.
bool sender_has_own_token(const struct sender *s);

// Copies the request's token from Authorization or from the session's cookie. On failure, returns false and fills *p
// with 401 or 403.
bool sender_read_token(const struct sender *s, char ret_token[SENDER_TOKEN_BYTES], struct problem *p);

// Checks that no page of another origin has caused the request. If one has, returns false and fills *p with 403.
bool sender_check_origin(const struct sender *s, struct problem *p);

// Checks the origin like sender_check_origin, and also requires a change to prove its origin. This check applies to all
// credentials that a browser adds by itself.
bool sender_check_browser(const struct sender *s, struct problem *p);

// Formats the value of Set-Cookie for a session's token. A `max_age_s` of 0 removes the cookie. Returns buf.
const char *sender_format_cookie(const struct sender *s, const char *token, uint64_t max_age_s,
                                 char buf[SENDER_COOKIE_BYTES]);

// Returns the value of Set-Cookie that removes a cookie with the path "/", or NULL if the request has none. Such a
// cookie also counts under a prefix, where a browser has it from a sign-in that bypassed the proxy.
const char *sender_remove_root_cookie(const struct sender *s, char buf[SENDER_COOKIE_BYTES]);
