#include "manager/gateway/request/sender.h"

#include <inttypes.h>

#include "manager/http/syntax.h"

static bool is_secure(const struct sender *s)
{
	return s->has_tls || strncmp(s->url, "https:", 6) == 0;
}

// Browsers share cookies between the ports of a host, so the name has the port. "__Host-" keeps sister domains from setting it.
static const char *name_cookie(const struct sender *s, char buf[NAME_BYTES])
{
	const char *colon = s->host != NULL ? strrchr(s->host, ':') : NULL;
	uint64_t port = is_secure(s) ? 443 : 80;
	if (colon != NULL)
		(void)text_parse_u64(colon + 1, 1, UINT16_MAX, &port);
	(void)text_format(buf, NAME_BYTES, "%sananta-%" PRIu64, is_secure(s) ? "__Host-" : "", port);
	return buf;
}

const char *sender_format_cookie(const struct sender *s, const char *token, uint64_t max_age_s,
                                 char buf[SENDER_COOKIE_BYTES])
{
	char name[NAME_BYTES];
	(void)text_format(buf, SENDER_COOKIE_BYTES, "%s=%s; Max-Age=%" PRIu64 "; Path=/; HttpOnly; SameSite=Strict%s",
	                  name_cookie(s, name), token, max_age_s, is_secure(s) ? "; Secure" : "");
	return buf;
}

static bool is_own_origin(const struct sender *s)
{
	const char *scheme = is_secure(s) ? "https://" : "http://";
	const size_t n = strlen(s->origin);
	if (strncmp(s->origin, scheme, strlen(scheme)) != 0)
		return false;
	return (s->host != NULL && strcasecmp(s->origin + strlen(scheme), s->host) == 0) ||
	       (strncasecmp(s->url, s->origin, n) == 0 && (s->url[n] == '\0' || s->url[n] == '/'));
}

bool sender_check_origin(const struct sender *s, struct problem *p)
{
	if (s->fetch_site != NULL && strcmp(s->fetch_site, "same-origin") != 0 &&
	    !(s->is_read && strcmp(s->fetch_site, "none") == 0))
		return problem_set(p, 403, "a page of another origin cannot use a session");
	if (s->origin != NULL && !is_own_origin(s))
		return problem_set(p, 403,
		                   "a page of %.200s cannot use a session; if that is this gateway's address, set \"url\" in "
		                   "its configuration",
		                   s->origin);
	return true;
}

bool sender_read_token(const struct sender *s, char ret_token[SENDER_TOKEN_BYTES], struct problem *p)
{
	char name[NAME_BYTES];
	struct span token = span_of(s->authorization);
	// A proxy in front may use Authorization for a scheme of its own.
	if (span_equals_any_case(span_cut(&token, ' '), "Bearer"))
		token = span_cut(&token, '\0');
	else if (!http_find_pair(span_of(s->cookie), ';', name_cookie(s, name), &token))
		return problem_set(p, 401,
		                   "send a token as `Authorization: Bearer TOKEN`; `anantactl access create` makes one");
	else if (!sender_check_origin(s, p))
		return false;
	else if (!s->is_read && s->origin == NULL && s->fetch_site == NULL)
		return problem_set(p, 403, "a change with a session's cookie needs the header field Origin");
	return (token.n > 0 && span_copy(token, ret_token, SENDER_TOKEN_BYTES)) ||
	       problem_set(p, 401, "the token is malformed");
}
