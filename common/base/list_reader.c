#include "common/base/list_reader.h"

#include <string.h>

#include "common/base/text.h"

#define SPACES " \t\r\n"
#define SEPARATORS "," SPACES
#define RANGE_HYPHEN " - "
#define QUOTES "\"'"

// The length of "[2001:db8::1]", or of "[10.0.0.1]" before a port. 0 if the text begins otherwise.
static size_t measure_bracketed_address(const char *text)
{
	const size_t n = text[0] == '[' ? 1 + strspn(text + 1, "0123456789abcdefABCDEF:.") : 0;
	if (n == 0 || text[n] != ']')
		return 0;
	return memchr(text, ':', n) != nullptr || text[n + 1] == ':' ? n + 1 : 0;
}

// Removes the list's own brackets and quotes from the ends of a word.
static void trim_word(const char **first, const char **end)
{
	while (*first < *end && strchr("[" QUOTES, **first) != nullptr && measure_bracketed_address(*first) == 0)
		++*first;
	const char *kept = *first;
	for (const char *at = *first; at < *end; at++)
		if (measure_bracketed_address(at) > 0)
			kept = at + measure_bracketed_address(at);
	while (*end > kept && strchr("]" QUOTES, (*end)[-1]) != nullptr)
		--*end;
}

static size_t measure_word(const char *text, bool has_ranges)
{
	const size_t n = strcspn(text, SEPARATORS);
	if (!has_ranges || strncmp(text + n, RANGE_HYPHEN, strlen(RANGE_HYPHEN)) != 0)
		return n;
	return n + strlen(RANGE_HYPHEN) + strcspn(text + n + strlen(RANGE_HYPHEN), SEPARATORS);
}

bool list_next(struct list_reader *l)
{
	const char *start = l->rest + strspn(l->rest, SEPARATORS);
	const char *first = start;
	const char *end = start;
	if (l->n_items == 0)
		l->is_enclosed = strspn(start, "[" QUOTES) > 0;
	for (l->rest = start; first == end && *l->rest != '\0'; l->rest += strspn(l->rest, SEPARATORS)) {
		first = l->rest;
		end = l->rest += measure_word(l->rest, l->has_ranges);
		if (l->is_enclosed)
			trim_word(&first, &end);
	}
	if (first == end && l->n_items == 0) {
		first = start;
		end = l->rest;
	}
	const size_t n = (size_t)(end - first);
	text_format(l->item, sizeof l->item, "%.*s", n < sizeof l->item ? (int)n : (int)sizeof l->item, first);
	l->n_items += n > 0;
	return n > 0;
}

size_t list_count(const char *text)
{
	struct list_reader l = { .rest = text };
	while (list_next(&l))
		continue;
	return l.n_items;
}

int list_check_complete(const char *text, struct error *err)
{
	for (const char *at = text;; at++) {
		const size_t n = strcspn(at, ",");
		if (strspn(at, SPACES QUOTES "[]") >= n)
			return error_set(err, ERR_INVALID, "an item of the list is empty");
		at += n;
		if (*at == '\0')
			return 0;
	}
}

bool list_is_none(const char *text)
{
	return text != nullptr && (strcmp(text, "none") == 0 || strcmp(text, "[]") == 0);
}
