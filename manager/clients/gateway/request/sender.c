#include "manager/clients/gateway/request/sender.h"

#include <inttypes.h>

#include "common/model/typed_port.h"
#include "manager/clients/gateway/request/route.h"

enum { HOST_URL_BYTES = 512 };

static bool is_secure(const struct sender *s)
{
	return s->has_tls || strncmp(s->url, "https:", 6) == 0;
}

// Origins are equal if their scheme, host and port are (RFC 6454, section 5), however they are spelled.
static bool is_same_origin(const char *origin, const char *url)
{
	struct typed_host a;
	struct typed_host b;
	struct error err = {};
	if (typed_host_parse(origin, &a, &err) != 0 || a.scheme[0] == '\0' || a.path[0] != '\0' ||
	    typed_host_parse(url, &b, &err) != 0)
		return false;
	return strcmp(a.scheme, b.scheme) == 0 && strcasecmp(a.name, b.name) == 0 && a.has_addr == b.has_addr &&
	       ip_addr_equal(&a.addr, &b.addr) && typed_host_port(&a) == typed_host_port(&b);
}

static bool is_own_origin(const struct sender *s)
{
	char url[HOST_URL_BYTES];
	if (is_same_origin(s->origin, s->url))
		return true;
	return s->host != nullptr && text_format(url, sizeof url, "%s://%s", is_secure(s) ? "https" : "http", s->host) &&
	       is_same_origin(s->origin, url);
}

// Browsers share cookies between the ports of a host, so the name has the port. "__Host-" keeps sister domains from
// setting it, but browsers allow that only with the path "/".
static const char *name_cookie(const struct sender *s, bool has_path, char buf[NAME_BYTES])
{
	const char *colon = s->host != nullptr ? strrchr(s->host, ':') : nullptr;
	const char *secure_mark = has_path ? "__Secure-" : "__Host-";
	uint64_t port = is_secure(s) ? 443 : 80;
	if (colon != nullptr)
		(void)text_parse_u64(colon + 1, 1, UINT16_MAX, &port);
	text_format(buf, NAME_BYTES, "%sananta-%" PRIu64, is_secure(s) ? secure_mark : "", port);
	return buf;
}

static bool cookie_has_path(const struct sender *s)
{
	const bool bypasses_proxy = !s->has_prefix && s->origin != nullptr && !is_same_origin(s->origin, s->url);
	return route_prefix(s->url).n > 0 && !bypasses_proxy;
}

static const char *format_cookie(const struct sender *s, bool has_path, const char *token, uint64_t max_age_s,
                                 char buf[SENDER_COOKIE_BYTES])
{
	char name[NAME_BYTES];
	const struct span path = has_path ? route_prefix(s->url) : span_of("/");
	text_format(buf, SENDER_COOKIE_BYTES, "%s=%s; Max-Age=%" PRIu64 "; Path=%.*s; HttpOnly; SameSite=Strict%s",
	            name_cookie(s, has_path, name), token, max_age_s, (int)path.n, path.at, is_secure(s) ? "; Secure" : "");
	return buf;
}

const char *sender_format_cookie(const struct sender *s, const char *token, uint64_t max_age_s,
                                 char buf[SENDER_COOKIE_BYTES])
{
	return format_cookie(s, cookie_has_path(s), token, max_age_s, buf);
}

const char *sender_remove_root_cookie(const struct sender *s, char buf[SENDER_COOKIE_BYTES])
{
	char name[NAME_BYTES];
	struct span token;
	if (!cookie_has_path(s) || !http_find_pair(span_of(s->cookie), ';', name_cookie(s, false, name), &token))
		return nullptr;
	return format_cookie(s, false, "", 0, buf);
}

static bool find_cookie(const struct sender *s, struct span *ret_token)
{
	char name[NAME_BYTES];
	if (route_prefix(s->url).n > 0 && http_find_pair(span_of(s->cookie), ';', name_cookie(s, true, name), ret_token))
		return true;
	return http_find_pair(span_of(s->cookie), ';', name_cookie(s, false, name), ret_token);
}

bool sender_check_origin(const struct sender *s, struct problem *p)
{
	if (s->fetch_site != nullptr && strcmp(s->fetch_site, "same-origin") != 0 &&
	    !(s->is_read && strcmp(s->fetch_site, "none") == 0))
		return problem_set(p, 403, "a page of another origin cannot use a session");
	if (s->origin != nullptr && !is_own_origin(s))
		return problem_set(p, 403,
		                   "a page of %.200s cannot use a session; if that is this gateway's address, set \"url\" in "
		                   "its configuration",
		                   s->origin);
	return true;
}

bool sender_check_browser(const struct sender *s, struct problem *p)
{
	if (!sender_check_origin(s, p))
		return false;
	return s->is_read || s->origin != nullptr || s->fetch_site != nullptr ||
	       problem_set(p, 403, "a change with a session needs the header field Origin");
}

static bool copy_token(struct span token, char ret_token[SENDER_TOKEN_BYTES], struct problem *p)
{
	return (token.n > 0 && span_copy(token, ret_token, SENDER_TOKEN_BYTES)) ||
	       problem_set(p, 401, "the token is malformed");
}

static bool find_bearer(const struct sender *s, struct span *ret_token)
{
	struct span rest = span_of(s->authorization);
	const bool has_bearer = span_equals_any_case(span_cut(&rest, ' '), "Bearer");
	*ret_token = span_cut(&rest, '\0');
	return has_bearer;
}

bool sender_has_own_token(const struct sender *s)
{
	struct span token;
	return find_bearer(s, &token) && strncmp(token.at, ACCESS_SECRET_PREFIX, strlen(ACCESS_SECRET_PREFIX)) == 0;
}

bool sender_read_token(const struct sender *s, char ret_token[SENDER_TOKEN_BYTES], struct problem *p)
{
	struct span token;
	if (!sender_has_own_token(s) && find_cookie(s, &token))
		return sender_check_browser(s, p) && copy_token(token, ret_token, p);
	if (find_bearer(s, &token))
		return copy_token(token, ret_token, p);
	return problem_set(p, 401, "send a token as `Authorization: Bearer TOKEN`; `anantactl access create` makes one");
}
