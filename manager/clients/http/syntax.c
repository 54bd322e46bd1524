#include "manager/clients/http/syntax.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"

struct span span_of(const char *text)
{
	return text != nullptr ? (struct span){ text, strlen(text) } : (struct span){ "", 0 };
}

bool span_equals(struct span s, const char *text)
{
	return strlen(text) == s.n && memcmp(s.at, text, s.n) == 0;
}

bool span_equals_any_case(struct span s, const char *text)
{
	return strlen(text) == s.n && strncasecmp(s.at, text, s.n) == 0;
}

bool span_copy(struct span s, char *buf, size_t size)
{
	if (s.n >= size)
		return false;
	memcpy(buf, s.at, s.n);
	buf[s.n] = '\0';
	return true;
}

bool span_parse_number(struct span s, uint64_t *ret_value)
{
	char text[24];
	return span_copy(s, text, sizeof text) && text_parse_u64(text, 0, INT64_MAX, ret_value);
}

struct span span_unquote(struct span s)
{
	return s.n >= 2 && s.at[0] == '"' && s.at[s.n - 1] == '"' ? (struct span){ s.at + 1, s.n - 2 } : s;
}

static struct span skip(struct span s, size_t n)
{
	return (struct span){ s.at + n, s.n - n };
}

struct span span_cut(struct span *rest, char separator)
{
	const char *end = memchr(rest->at, separator, rest->n);
	struct span first = { rest->at, end != nullptr ? (size_t)(end - rest->at) : rest->n };
	*rest = skip(*rest, first.n + (end != nullptr));
	while (first.n > 0 && isblank((unsigned char)first.at[0]))
		first = skip(first, 1);
	while (first.n > 0 && isblank((unsigned char)first.at[first.n - 1]))
		first.n--;
	return first;
}

struct span http_target_path(const char *target)
{
	if (strncasecmp(target, "http://", 7) == 0 || strncasecmp(target, "https://", 8) == 0) {
		target += strcspn(target, "/") + 2;
		target += strcspn(target, "/?");
	}
	const size_t n = strcspn(target, "?");
	return n > 0 ? (struct span){ target, n } : span_of("/");
}

struct span http_target_query(const char *target)
{
	struct span rest = span_of(target);
	(void)span_cut(&rest, '?');
	return rest;
}

bool http_decode(struct span s, bool is_query, char *buf, size_t size)
{
	size_t n = 0;
	for (size_t i = 0; i < s.n; i++) {
		char c = s.at[i];
		if (c == '+' && is_query) {
			c = ' ';
		} else if (c == '%') {
			if (s.n - i < 3 || !isxdigit((unsigned char)s.at[i + 1]) || !isxdigit((unsigned char)s.at[i + 2]))
				return false;
			c = (char)strtoul((char[]){ s.at[i + 1], s.at[i + 2], '\0' }, nullptr, 16);
			i += 2;
		}
		if (c == '\0' || n + 1 >= size)
			return false;
		buf[n++] = c;
	}
	buf[n] = '\0';
	return true;
}

bool http_find_pair(struct span list, char separator, const char *name, struct span *ret_value)
{
	while (list.n > 0) {
		struct span pair = span_cut(&list, separator);
		if (span_equals_any_case(span_cut(&pair, '='), name)) {
			*ret_value = span_unquote(pair);
			return true;
		}
	}
	return false;
}

bool http_is_list_item(const char *text, char separator)
{
	struct span rest = span_of(text);
	return text[0] != '\0' && span_equals(span_cut(&rest, separator), text);
}

bool http_list_has(const char *value, char separator, const char *item)
{
	for (struct span list = span_of(value); list.n > 0;) {
		const struct span whole = { list.at, (size_t)(strchrnul(list.at, separator) - list.at) };
		const struct span trimmed = span_cut(&list, separator);
		if (span_equals(separator == ',' ? trimmed : whole, item))
			return true;
	}
	return false;
}

bool http_accepts(const char *value, const char *choice)
{
	for (struct span list = span_of(value); list.n > 0;) {
		struct span item = span_cut(&list, ',');
		struct span weight;
		if (span_equals_any_case(span_cut(&item, ';'), choice))
			return !http_find_pair(item, ';', "q", &weight) || strspn(weight.at, "0.") < weight.n;
	}
	return false;
}

struct span http_etag_content(struct span etag)
{
	if (etag.n > 2 && memcmp(etag.at, "W/", 2) == 0)
		etag = skip(etag, 2);
	etag = span_unquote(etag);
	size_t n_content = etag.n;
	for (size_t i = etag.n; i > 0; i--) {
		const char c = etag.at[i - 1];
		if (c == '-' || c == ';')
			n_content = i - 1;
		else if (!isalpha((unsigned char)c))
			break;
	}
	return (struct span){ etag.at, n_content };
}

bool http_etag_matches(const char *value, const char *etag)
{
	const struct span wanted = http_etag_content(span_of(etag));
	for (struct span list = span_of(value); list.n > 0;) {
		const struct span item = span_cut(&list, ',');
		const struct span content = http_etag_content(item);
		if (span_equals(item, "*") || (content.n == wanted.n && memcmp(content.at, wanted.at, wanted.n) == 0))
			return true;
	}
	return false;
}
