#include "manager/clients/gateway/request/route.h"

#include <stdcountof.h>

static bool matches_pattern(const char *pattern, struct span path)
{
	size_t i = 0;
	for (; *pattern != '\0' && i < path.n; pattern++) {
		if (*pattern == '{' && path.at[i] != '/') {
			pattern += strcspn(pattern, "}");
			while (i < path.n && path.at[i] != '/')
				i++;
		} else if (*pattern != path.at[i++]) {
			return false;
		}
	}
	return *pattern == '\0' && i == path.n;
}

const struct operation *route_lookup(const struct api_area *const *areas, const char *method, struct span path)
{
	const struct operation *best = nullptr;
	method = strcmp(method, "HEAD") == 0 ? "GET" : method;
	for (; *areas != nullptr; areas++)
		for (const struct operation *op = (*areas)->operations; op->name != nullptr; op++)
			if (matches_pattern(op->path, path) && strcmp(op->method, method) == 0 &&
			    (best == nullptr || strcmp(op->path, best->path) < 0)) // letters sort before '{'
				best = op;
	return best;
}

const char *route_allow(const struct api_area *const *areas, struct span path, char buf[ROUTE_ALLOW_BYTES])
{
	static const char *const methods[] = { "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE" };
	buf[0] = '\0';
	for (size_t i = 0; i < countof(methods); i++) {
		const size_t n = strlen(buf);
		if (route_lookup(areas, methods[i], path) != nullptr)
			text_format(buf + n, ROUTE_ALLOW_BYTES - n, "%s%s", n > 0 ? ", " : "", methods[i]);
	}
	return buf;
}

bool route_parse_placeholder(struct span segment, char ret_name[NAME_BYTES])
{
	return segment.n > 2 && segment.at[0] == '{' &&
	       span_copy((struct span){ segment.at + 1, segment.n - 2 }, ret_name, NAME_BYTES);
}

void route_replace_escaped_slashes(char *path)
{
	for (char *at = strcasestr(path, "%2F"); at != nullptr; at = strcasestr(at, "%2F")) {
		*at = '~';
		memmove(at + 1, at + 3, strlen(at + 3) + 1);
	}
}

bool route_locate(const struct api_area *const *areas, const struct operation *op, struct span path,
                  const json_t *result, char *buf, size_t size)
{
	char name[NAME_BYTES];
	if (strcmp(op->method, "POST") != 0)
		return span_copy(path, buf, size);
	text_format(buf, size, "%s/-", op->path);
	const struct operation *item = route_lookup(areas, "DELETE", span_of(buf));
	if (item == nullptr || !route_parse_placeholder(span_of(item->path + strlen(op->path) + 1), name))
		return false;
	const char *key = json_get_text(result, name);
	const char *percent = strchr(key, '%'); // of ADDRESS%NETWORK
	if (percent != nullptr)
		return text_format(buf, size, "%s/%.*s%%25%s", op->path, (int)(percent - key), key, percent + 1);
	return key[0] != '\0' && text_format(buf, size, "%s/%s", op->path, key);
}

bool route_decode(struct span segment, char *buf, size_t size)
{
	if (!http_decode(segment, false, buf, size))
		return false;
	for (char *at = strchr(buf, '~'); at != nullptr; at = strchr(at, '~'))
		*at = '/';
	return true;
}

bool route_read_vip_name(struct span path, struct vip_reference *ret_reference)
{
	char text[ARG_TEXT_MAX];
	if (!route_skip_prefix(span_of("/v1/vips"), &path))
		return false;
	(void)span_cut(&path, '/');
	return route_decode(span_cut(&path, '/'), text, sizeof text) && strchr(text, '/') == nullptr &&
	       vip_reference_parse(text, ret_reference, &(struct error){}) == 0 && ret_reference->name[0] != '\0';
}

bool route_next_vip_name(const struct api_area *const *areas, const char *method, struct span path,
                         char ret_name[VIP_NAME_BYTES])
{
	char other_path[ARG_TEXT_MAX];
	if (!route_skip_prefix(span_of("/v1/vips"), &path) || path.n == 0)
		return false;
	const char *name = path.at + 1;
	const size_t n_all = path.n - 1;
	for (size_t n = strlen(ret_name) + 1; n <= n_all; n++) {
		if (n < n_all && name[n] != '/')
			continue;
		// An address, a tenant, an escape or a `~` shows what the caller means.
		if (!span_copy((struct span){ name, n }, ret_name, VIP_NAME_BYTES) || !label_is_word(ret_name) ||
		    !vip_name_is_safe_in_urls(ret_name))
			return false;
		if (strchr(ret_name, '/') != nullptr && vip_name_is_valid(ret_name) &&
		    text_format(other_path, sizeof other_path, "/v1/vips/-%.*s", (int)(n_all - n), name + n) &&
		    route_lookup(areas, method, span_of(other_path)) != nullptr)
			return true;
	}
	return false;
}

// Merges slashes and resolves dot segments. The result is no longer than the path.
static void normalise_path(struct span path, char *buf)
{
	size_t n = 0;
	while (path.n > 0) {
		const struct span segment = span_cut(&path, '/');
		if (span_equals(segment, "..")) {
			const char *last = memrchr(buf, '/', n);
			n = last != nullptr ? (size_t)(last - buf) : 0;
		} else if (segment.n > 0 && !span_equals(segment, ".")) {
			buf[n++] = '/';
			memcpy(buf + n, segment.at, segment.n);
			n += segment.n;
		}
	}
	buf[n] = '\0';
}

bool route_may_come_from(const struct api_area *const *areas, const char *method, struct span path, const char *name)
{
	char sent[ARG_TEXT_MAX];
	char arrived[ARG_TEXT_MAX];
	text_format(sent, sizeof sent, "/v1/vips/%s", name);
	normalise_path(span_of(sent), arrived);
	const size_t n_arrived = strlen(arrived);
	for (size_t n = 0; n <= path.n && n <= n_arrived; n++) {
		if ((n == 0 && n_arrived > 0) || memcmp(arrived + n_arrived - n, path.at, n) != 0)
			continue;
		// The caller may have added @TENANT, and the rest of a VIP's path.
		if (text_format(sent, sizeof sent, "/v1/vips/-%.*s", (int)(path.n - n), path.at + n) &&
		    (n == path.n || path.at[n] == '/' || path.at[n] == '@') &&
		    route_lookup(areas, method, span_of(sent)) != nullptr)
			return true;
	}
	return false;
}

struct span route_prefix(const char *url)
{
	struct span prefix = http_target_path(url);
	while (prefix.n > 0 && prefix.at[prefix.n - 1] == '/')
		prefix.n--;
	return prefix;
}

bool route_skip_prefix(struct span prefix, struct span *path)
{
	if (prefix.n == 0 || path->n < prefix.n || memcmp(path->at, prefix.at, prefix.n) != 0 ||
	    (path->n > prefix.n && path->at[prefix.n] != '/'))
		return false;
	*path = (struct span){ path->at + prefix.n, path->n - prefix.n };
	return true;
}
