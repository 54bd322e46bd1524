// The parts of HTTP's syntax that libmicrohttpd leaves to its user: targets (RFC 3986) and the values of header fields (RFC 9110).
//
// Pure. A field's value may be NULL, for a field that is absent. Fuzz target: tests/fuzz/gateway_request.
#pragma once

#include <stddef.h>
#include <stdint.h>

// A piece of a text, without a terminator.
struct span {
	const char *at;
	size_t n;
};

// Returns a span that covers the string, or an empty span for NULL.
struct span span_of(const char *text);
bool span_equals(struct span s, const char *text);
bool span_equals_any_case(struct span s, const char *text);
// Copies the span to `buf`, with a terminator. Returns false if it does not fit.
bool span_copy(struct span s, char *buf, size_t size);
// Parses a decimal number up to INT64_MAX. Returns false if the span is anything else.
bool span_parse_number(struct span s, uint64_t *ret_value);
struct span span_unquote(struct span s);

// Returns the part of *rest before the first separator, without blanks around it. *rest keeps the part after the
// separator.
struct span span_cut(struct span *rest, char separator);

// Returns the path of a request target in origin form or absolute form, still percent-encoded.
struct span http_target_path(const char *target);
// Returns the query of a request target, still percent-encoded.
struct span http_target_query(const char *target);

// Percent-decodes the span into `buf`, and in a query also turns '+' into a space. Returns false if an escape is
// malformed or gives a zero byte, or if the text does not fit.
bool http_decode(struct span s, bool is_query, char *buf, size_t size);

// Finds NAME or NAME=VALUE in a list, like that of Cache-Control (',') or Cookie (';').
bool http_find_pair(struct span list, char separator, const char *name, struct span *ret_value);

// Returns true if the text could be a single item of a list with this separator.
bool http_is_list_item(const char *text, char separator);
// Returns true if the list `value` has this item, compared case-sensitively. Blanks around an item are optional in a
// list with commas, and belong to the item in any other list.
bool http_list_has(const char *value, char separator, const char *item);

// Returns true if the value of Accept or Accept-Encoding names this choice with a weight above 0.
bool http_accepts(const char *value, const char *choice);

// Returns the content of an ETag, without quotes and without the marks that a compressing proxy adds: W/"7", "7-gzip".
// Our tags name versions instead of bytes, so these marks make no difference even for If-Match.
struct span http_etag_content(struct span etag);

// Returns true if the header field's value is `*` or lists this ETag.
bool http_etag_matches(const char *value, const char *etag);
