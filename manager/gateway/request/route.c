#include "manager/gateway/request/route.h"

static bool fits(const char *pattern, struct span path)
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
	const struct operation *best = NULL;
	method = strcmp(method, "HEAD") == 0 ? "GET" : method;
	for (; *areas != NULL; areas++)
		for (const struct operation *op = (*areas)->operations; op->name != NULL; op++)
			if (fits(op->path, path) && strcmp(op->method, method) == 0 &&
			    (best == NULL || strcmp(op->path, best->path) < 0)) // letters sort before '{'
				best = op;
	return best;
}

const char *route_allow(const struct api_area *const *areas, struct span path, char buf[ROUTE_ALLOW_BYTES])
{
	static const char *const methods[] = { "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE" };
	buf[0] = '\0';
	for (size_t i = 0; i < sizeof methods / sizeof *methods; i++) {
		const size_t n = strlen(buf);
		if (route_lookup(areas, methods[i], path) != NULL)
			(void)text_format(buf + n, ROUTE_ALLOW_BYTES - n, "%s%s", n > 0 ? ", " : "", methods[i]);
	}
	return buf;
}

bool route_parse_placeholder(struct span segment, char ret_name[NAME_BYTES])
{
	return segment.n > 2 && segment.at[0] == '{' &&
	       span_copy((struct span){ segment.at + 1, segment.n - 2 }, ret_name, NAME_BYTES);
}

bool route_locate(const struct api_area *const *areas, const struct operation *op, const json_t *result, char *buf,
                  size_t size)
{
	char name[NAME_BYTES];
	(void)text_format(buf, size, "%s/-", op->path);
	const struct operation *item = route_lookup(areas, "DELETE", span_of(buf));
	if (item == NULL || !route_parse_placeholder(span_of(item->path + strlen(op->path) + 1), name))
		return false;
	const char *key = json_get_text(result, name);
	return key[0] != '\0' && text_format(buf, size, "%s/%s", op->path, key);
}
