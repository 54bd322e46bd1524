#include "manager/http/http_request.h"

#include <string.h>
#include <strings.h>

struct span {
	const char *at;
	size_t n;
};

// RFC 9110 section 5.6.2.
static bool is_token_char(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
	       (c != '\0' && strchr("!#$%&'*+-.^_`|~", c) != NULL);
}

static size_t token_bytes(struct span s)
{
	size_t n = 0;
	while (n < s.n && is_token_char(s.at[n]))
		n++;
	return n;
}

static bool is_visible(struct span s)
{
	for (size_t i = 0; i < s.n; i++)
		if (s.at[i] <= ' ' || s.at[i] == 0x7f)
			return false;
	return true;
}

// Takes a line off the front, without its end, CRLF or LF. False: none is complete.
static bool take_line(struct span *rest, struct span *ret_line)
{
	const char *end = rest->n > 0 ? memchr(rest->at, '\n', rest->n) : NULL;
	if (end == NULL)
		return false;
	size_t n = (size_t)(end - rest->at);
	*ret_line = (struct span){ rest->at, n > 0 && end[-1] == '\r' ? n - 1 : n };
	*rest = (struct span){ end + 1, rest->n - n - 1 };
	return true;
}

// "/metrics?x=1", or "http://host/metrics", as a proxy is asked.
static bool parse_target(struct span target, struct http_request *r)
{
	static const char scheme[] = "http://";
	size_t n_scheme = sizeof scheme - 1;
	if (target.n > n_scheme && strncasecmp(target.at, scheme, n_scheme) == 0) {
		const char *slash = memchr(target.at + n_scheme, '/', target.n - n_scheme);
		if (slash == NULL)
			return false;
		target = (struct span){ slash, target.n - (size_t)(slash - target.at) };
	}
	if (target.n == 0 || target.at[0] != '/' || !is_visible(target))
		return false;
	const char *query = memchr(target.at, '?', target.n);
	r->path = target.at;
	r->n_path = query != NULL ? (size_t)(query - target.at) : target.n;
	return true;
}

// method SP request-target SP "HTTP/1." DIGIT
static bool parse_request_line(struct span line, struct http_request *r, bool *ret_needs_host)
{
	static const char version[] = " HTTP/1.";
	size_t n_version = sizeof version; // with its last digit
	size_t n_method = token_bytes(line);
	if (n_method == 0 || line.n < n_method + 1 + n_version || line.at[n_method] != ' ')
		return false;
	const char *end = line.at + line.n - n_version;
	char minor = end[n_version - 1];
	if (memcmp(end, version, n_version - 1) != 0 || minor < '0' || minor > '9')
		return false;
	r->is_get = n_method == 3 && memcmp(line.at, "GET", 3) == 0;
	r->is_head = n_method == 4 && memcmp(line.at, "HEAD", 4) == 0;
	*ret_needs_host = minor != '0';
	const char *target = line.at + n_method + 1;
	return parse_target((struct span){ target, (size_t)(end - target) }, r);
}

// field-name ":" anything without control characters.
static bool check_field(struct span line, int *n_hosts)
{
	size_t n_name = token_bytes(line);
	if (n_name == 0 || n_name == line.n || line.at[n_name] != ':')
		return false;
	for (size_t i = n_name; i < line.n; i++)
		if ((line.at[i] >= 0 && line.at[i] < ' ' && line.at[i] != '\t') || line.at[i] == 0x7f)
			return false;
	*n_hosts += n_name == 4 && strncasecmp(line.at, "Host", 4) == 0;
	return true;
}

enum http_outcome http_request_parse(const char *bytes, size_t n, struct http_request *ret_request)
{
	struct span rest = { bytes, n };
	struct span line;
	struct http_request r = { 0 };
	bool needs_host = false;
	int n_hosts = 0;
	if (n > 0 && !is_token_char(bytes[0]))
		return HTTP_BAD; // TLS, for example
	if (!take_line(&rest, &line))
		return HTTP_MORE;
	if (!parse_request_line(line, &r, &needs_host))
		return HTTP_BAD;
	while (take_line(&rest, &line)) {
		if (line.n == 0) {
			if (n_hosts > 1 || (needs_host && n_hosts == 0))
				return HTTP_BAD; // RFC 9112 section 3.2
			*ret_request = r;
			return HTTP_REQUEST;
		}
		if (!check_field(line, &n_hosts))
			return HTTP_BAD;
	}
	return HTTP_MORE;
}

bool http_request_is_for(const struct http_request *r, const char *path)
{
	return strlen(path) == r->n_path && memcmp(r->path, path, r->n_path) == 0;
}
