// The parts of HTTP's syntax that libmicrohttpd leaves to its user: targets (RFC 3986) and the values of header fields (RFC 9110).
//
// Pure. A field's value may be NULL, for a field that is absent. Fuzz target: tests/fuzz/gateway_request.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// A piece of a text, without a terminator.
struct span {
	const char *at;
	size_t n;
};

struct span span_of(const char *text); // NULL gives an empty span
bool span_equals(struct span s, const char *text);
bool span_equals_any_case(struct span s, const char *text);
bool span_copy(struct span s, char *buf, size_t size); // false: it does not fit
bool span_parse_number(struct span s, uint64_t *ret_value); // decimal, up to INT64_MAX
struct span span_unquote(struct span s);

// Returns what precedes the first separator, without blanks around it. *rest keeps what follows the separator.
struct span span_cut(struct span *rest, char separator);

// The path of a target in origin form or absolute form, and its query. Both are still encoded.
struct span http_target_path(const char *target);
struct span http_target_query(const char *target);

// Decodes %XX, and in a query also '+'. False: an escape is malformed or gives a zero byte, or the text does not fit.
bool http_decode(struct span s, bool is_query, char *buf, size_t size);

// Finds NAME or NAME=VALUE in a list, like that of Cache-Control (',') or Cookie (';').
bool http_find_pair(struct span list, char separator, const char *name, struct span *ret_value);

// Could the text be one item of a list with this separator? Is it among the items of this list, in the same case? Blanks
// around an item are optional in a list with commas, and belong to the item in any other.
bool http_is_list_item(const char *text, char separator);
bool http_list_has(const char *value, char separator, const char *item);

// Does Accept or Accept-Encoding name this choice, with a weight above 0?
bool http_accepts(const char *value, const char *choice);

// The content of an ETag, without quotes and without the marks that a compressing proxy adds: W/"7", "7-gzip".
// Our tags name versions instead of bytes, so these marks make no difference even for If-Match.
struct span http_etag_content(struct span etag);

// Is the value `*`, or does it list this ETag?
bool http_etag_matches(const char *value, const char *etag);
