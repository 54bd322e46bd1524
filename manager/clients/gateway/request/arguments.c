#include "manager/clients/gateway/request/arguments.h"

#include <inttypes.h>

#include "common/base/scope.h"
#include "common/model/networks/member_name.h"
#include "manager/clients/documents/yaml_tree.h"
#include "manager/clients/gateway/request/route.h"
#include "manager/clients/http/server.h"

const struct argument *arguments_find(const struct operation *op, enum argument_place place)
{
	for (const struct argument *a = op->arguments; a != nullptr && a->name != nullptr; a++)
		if (a->place == place)
			return a;
	return nullptr;
}

// Takes ownership of `value`. A failure must end the request, because a lost argument could turn a dry run into a
// change.
static bool put_argument(json_t *args, const char *name, json_t *value, struct problem *p)
{
	return json_object_set_new(args, name, value) == 0 || problem_set(p, 503, "out of memory");
}

// Text that is not of the argument's type stays a string, for operation_check to describe.
static json_t *make_value(const struct argument *a, const char *text)
{
	uint64_t number;
	if (a->type == ARG_NUMBER && text_parse_u64(text, 0, INT64_MAX, &number))
		return json_integer((json_int_t)number);
	if (a->type == ARG_FLAG && (text[0] == '\0' || strcasecmp(text, "true") == 0 || strcmp(text, "1") == 0))
		return json_true();
	if (a->type == ARG_FLAG && (strcasecmp(text, "false") == 0 || strcmp(text, "0") == 0))
		return json_false();
	return json_string(text);
}

// Returns NULL if the text is not percent-encoded UTF-8.
static json_t *decode_value(const struct argument *a, struct span encoded)
{
	char text[HTTP_HEAD_MAX_BYTES];
	const bool is_decoded =
		a->place == IN_PATH ? route_decode(encoded, text, sizeof text) : http_decode(encoded, true, text, sizeof text);
	return is_decoded ? make_value(a, text) : nullptr;
}

// People paste 10.0.0.2%prod into a URL, and some proxies decode %25 without encoding it again.
static json_t *read_unencoded_member(const struct argument *a, struct span encoded)
{
	char text[ARG_TEXT_MAX];
	struct text_part part;
	struct member_name name;
	const char *percent = memchr(encoded.at, '%', encoded.n);
	const int n_before = percent != nullptr ? (int)(percent - encoded.at) : 0;
	if (percent == nullptr || !text_format(text, sizeof text, "%.*s%%25%.*s", n_before, encoded.at,
	                                       (int)encoded.n - n_before - 1, percent + 1))
		return nullptr;
	json_auto_t *value = decode_value(a, span_of(text));
	if (json_is_string(value) && member_name_find(json_string_value(value), &part, &name))
		return TAKE(value);
	return nullptr;
}

static bool put_encoded(const struct argument *a, struct span encoded, json_t *args, struct problem *p)
{
	if (json_object_get(args, a->name) != nullptr)
		return problem_set_field(p, 400, a->name, "is given twice");
	json_t *value = decode_value(a, encoded);
	if (value == nullptr)
		value = read_unencoded_member(a, encoded);
	if (value == nullptr)
		return problem_set_field(p, 400, a->name, "must be percent-encoded UTF-8 without a zero byte");
	return put_argument(args, a->name, value, p);
}

static bool refuse_name(const struct operation *op, const char *name, enum argument_place place, struct problem *p)
{
	static const char *const misplaced[] = {
		[IN_QUERY] = "belongs in the query",
		[IN_PATH] = "belongs in the path",
		[IN_BODY] = "belongs in the body",
		[AS_BODY] = "is the body itself",
		[IN_IF_MATCH] = "belongs in the header field If-Match",
	};
	const struct argument *known = operation_argument(op, name);
	if (known != nullptr)
		return problem_set_field(p, 400, name, misplaced[known->place]);
	char text[ERROR_TEXT_BYTES];
	const char *separator = "; this operation takes ";
	text_copy(text, sizeof text, place == IN_QUERY ? "unknown query parameter" : "unknown field");
	for (const struct argument *a = op->arguments; a != nullptr && a->name != nullptr; a++) {
		if (a->place != place)
			continue;
		text_format(text + strlen(text), sizeof text - strlen(text), "%s%s", separator, a->name);
		separator = ", ";
	}
	return problem_set_field(p, 400, name, text);
}

bool arguments_read_path(const struct operation *op, struct span path, json_t *args, struct problem *p)
{
	for (struct span pattern = span_of(op->path); pattern.n > 0;) {
		char name[NAME_BYTES];
		const struct span segment = span_cut(&path, '/');
		if (route_parse_placeholder(span_cut(&pattern, '/'), name) &&
		    !put_encoded(operation_argument(op, name), segment, args, p))
			return false;
	}
	return true;
}

// A script with an unset variable sends "take_over=", unlike a deliberate "take_over" alone. So an empty flag counts as
// true only where it cannot cause a change.
static bool may_be_empty(const struct operation *op, const struct argument *a)
{
	return strcmp(op->method, "GET") == 0 || strcmp(a->name, "dry_run") == 0 || strcmp(a->name, "preview") == 0;
}

bool arguments_read_query(const struct operation *op, struct span query, json_t *args, struct problem *p)
{
	while (query.n > 0) {
		char name[JSON_PATH_BYTES];
		struct span pair = span_cut(&query, '&');
		if (pair.n == 0)
			continue;
		const bool has_equals = memchr(pair.at, '=', pair.n) != nullptr;
		if (!http_decode(span_cut(&pair, '='), true, name, sizeof name) || name[0] == '\0')
			return problem_set(p, 400, "the name of a query parameter is malformed");
		const struct argument *a = operation_argument(op, name);
		if (a == nullptr || a->place != IN_QUERY)
			return refuse_name(op, name, IN_QUERY, p);
		if (has_equals && pair.n == 0 && !may_be_empty(op, a))
			return problem_set_field(p, 400, a->name, "is empty; give a value, or leave the parameter out");
		if (!put_encoded(a, pair, args, p))
			return false;
	}
	const bool is_paged = operation_argument(op, "limit") != nullptr && operation_argument(op, "cursor") != nullptr;
	return !is_paged || json_object_get(args, "limit") != nullptr ||
	       put_argument(args, "limit", json_integer(PAGE_ITEMS_DEFAULT), p);
}

bool arguments_read_conditions(const struct operation *op, const char *if_match, const char *if_none_match,
                               json_t *args, bool *ret_needs_etag, struct problem *p)
{
	const struct argument *a = arguments_find(op, IN_IF_MATCH);
	struct span tags = span_of(if_match != nullptr ? if_match : if_none_match);
	const struct span first = span_cut(&tags, ',');
	uint64_t version = 0;
	*ret_needs_etag = false;
	if (strcmp(op->method, "GET") == 0 || (if_match == nullptr && if_none_match == nullptr))
		return true;
	if (a == nullptr)
		return problem_set_field(p, 400, if_match != nullptr ? "If-Match" : "If-None-Match",
		                         "this operation takes no precondition");
	if (if_none_match != nullptr && (if_match != nullptr || !span_equals(first, "*") || tags.n > 0))
		return problem_set_field(p, 400, "If-None-Match", "must be *, and cannot be combined with If-Match");
	*ret_needs_etag = if_match != nullptr && (span_equals(first, "*") || tags.n > 0);
	if (*ret_needs_etag)
		return true;
	if (if_match != nullptr && !span_parse_number(http_etag_content(first), &version))
		return problem_set_field(p, 412, "If-Match", "matches no version: send the ETag as it came, like \"7\"");
	return put_argument(args, a->name, json_integer((json_int_t)version), p);
}

bool arguments_check_range(const char *content_range, uint64_t n_body_bytes, struct problem *p)
{
	char whole[64];
	text_format(whole, sizeof whole, "bytes 0-%" PRIu64 "/%" PRIu64, n_body_bytes - 1, n_body_bytes);
	return content_range == nullptr || strcasecmp(content_range, whole) == 0 ||
	       problem_set_field(p, 400, "Content-Range", "a PUT replaces the whole object, so send all of it");
}

bool arguments_read_format(const char *content_type, const char *content_encoding, bool *ret_is_yaml, struct problem *p)
{
	struct span parameters = span_of(content_type);
	const struct span type = span_cut(&parameters, ';');
	*ret_is_yaml = span_equals_any_case(type, "application/yaml") || span_equals_any_case(type, "application/x-yaml") ||
	               span_equals_any_case(type, "text/yaml");
	if (content_encoding != nullptr && strcasecmp(content_encoding, "identity") != 0)
		return problem_set_field(p, 415, "Content-Encoding", "the body must not be compressed");
	if (*ret_is_yaml || type.n == 0 || span_equals_any_case(type, "application/json") ||
	    span_equals_any_case(type, "application/merge-patch+json"))
		return true;
	return problem_set_field(p, 415, "Content-Type", "must be application/json or application/yaml");
}

static bool put_fields(const struct operation *op, json_t *root, json_t *args, struct problem *p)
{
	const char *name;
	json_t *value;
	if (!json_is_object(root))
		return problem_set(p, 400, "the body must be an object");
	json_object_foreach(root, name, value)
	{
		const struct argument *a = operation_argument(op, name);
		if (a != nullptr && a->place == IN_PATH && json_equal(value, json_object_get(args, name)))
			continue;
		if (a == nullptr || a->place != IN_BODY)
			return refuse_name(op, name, IN_BODY, p);
		if (!put_argument(args, name, json_incref(value), p))
			return false;
	}
	return true;
}

bool arguments_read_body(const struct operation *op, const struct http_body *body, bool is_yaml, json_t *args,
                         struct problem *p)
{
	const struct argument *whole = arguments_find(op, AS_BODY);
	struct error err = {};
	json_auto_t *root = nullptr;
	if (http_body_size(body) == 0)
		return whole == nullptr || !whole->is_required || problem_set(p, 400, "this operation needs a body");
	const size_t n_mark = strncmp(body->bytes, "\xef\xbb\xbf", 3) == 0 ? 3 : 0; // editors on Windows write one
	const int code = (is_yaml ? yaml_tree_read : json_text_parse)(body->bytes + n_mark, body->n - n_mark, &root, &err);
	if (code != 0)
		return problem_set(p, code == ERR_LIMIT ? 413 : 400, "the body cannot be read: %s", err.text);
	return whole != nullptr ? put_argument(args, whole->name, json_incref(root), p) : put_fields(op, root, args, p);
}
