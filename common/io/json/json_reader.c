#include "common/io/json/json_reader.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/quantity.h"
#include "common/base/text.h"
#include "common/io/os/input_file.h"
#include "common/io/json/json_text.h"

#define EXACT_MAX 9007199254740992.0 // 2^53: a double holds each whole number up to it

int json_read_text(const char *text, size_t n, json_t **ret_root, struct error *err)
{
	return json_text_parse(text, n, ret_root, err);
}

int json_read_file(const char *path, size_t max_bytes, json_t **ret_root, struct error *err)
{
	char *text;
	size_t n;
	int code = input_file_read_text(path, max_bytes, &text, &n, err);
	if (code != 0)
		return code;
	code = json_read_text(text, n, ret_root, err);
	memory_free(text);
	return code == 0 ? 0 : error_prefix(err, "%s: ", input_file_name(path));
}

json_t *json_given(const json_t *object, const char *field)
{
	json_t *value = json_object_get(object, field);
	return json_is_null(value) ? NULL : value;
}

// PowerShell writes a value that is nested more than two levels deep as a string.
static bool is_flattened(const char *text)
{
	return strncmp(text, "@{", 2) == 0 || strncmp(text, "System.", 7) == 0;
}

const char *json_describe(const json_t *value, char *buf)
{
	const char *text = json_string_value(value);
	switch (value != NULL ? json_typeof(value) : JSON_NULL) {
	case JSON_OBJECT: return "an object";
	case JSON_ARRAY: return "a list";
	case JSON_TRUE: return "true";
	case JSON_FALSE: return "false";
	case JSON_NULL: return "null";
	case JSON_INTEGER:
		(void)text_format(buf, JSON_DESCRIPTION_BYTES, "the number %lld", (long long)json_integer_value(value));
		break;
	case JSON_REAL: (void)text_format(buf, JSON_DESCRIPTION_BYTES, "the number %.15g", json_real_value(value)); break;
	case JSON_STRING:
		(void)text_format(buf, JSON_DESCRIPTION_BYTES, "the string \"%.60s%s\"%s", text,
		                  json_string_length(value) > 60 ? "..." : "",
		                  is_flattened(text) ? " (in PowerShell, use ConvertTo-Json -Depth 10)" : "");
		break;
	}
	return buf;
}

void json_reader_init(struct json_reader *r, json_t *object, const char *path, struct error *err)
{
	*r = (struct json_reader){ .object = object, .err = err };
	(void)text_format(r->path, sizeof r->path, "%s", path);
	if (err->code == 0 && !json_is_object(object)) {
		char got[JSON_DESCRIPTION_BYTES];
		size_t n = strlen(path);
		if (n == 0)
			error_set(err, ERR_INVALID, "must be a JSON object ({...}), got %s", json_describe(object, got));
		else
			error_set(err, ERR_INVALID, "%.*s: must be an object ({...}), got %s", (int)(n - 1), path,
			          json_describe(object, got));
	}
}

void json_reader_fail(struct json_reader *r, const char *field, const char *format, ...)
{
	if (r->err->code != 0)
		return;
	char text[ERROR_TEXT_BYTES];
	va_list args;
	va_start(args, format);
	text_vformat(text, sizeof text, format, args);
	va_end(args);
	error_set(r->err, ERR_INVALID, "%s%s: %s", r->path, field, text);
}

// Messages end up in logs, so they never quote a password.
static bool is_secret(const char *field)
{
	return strcmp(field, "password") == 0;
}

static void fail_type(struct json_reader *r, const char *field, const char *wanted, const json_t *value,
                      const char *hint)
{
	char got[JSON_DESCRIPTION_BYTES];
	json_reader_fail(r, field, "must be %s, got %s%s", wanted,
	                 is_secret(field) && json_is_number(value) ? "a number" : json_describe(value, got), hint);
}

// Is it the wanted name, apart from case, spaces and characters outside ASCII?
static bool is_disguised(const char *field, const char *wanted)
{
	for (; *field != '\0'; field++)
		if (isgraph((unsigned char)*field) && tolower((unsigned char)*field) != *wanted++)
			return false;
	return *wanted == '\0';
}

// A field that is there, and may be a typing error of this one; or NULL.
static const char *find_like(const struct json_reader *r, const char *wanted)
{
	const char *field;
	json_t *value;
	json_object_foreach(r->object, field, value)
	{
		if (text_is_like(field, wanted) || is_disguised(field, wanted))
			return field;
	}
	return NULL;
}

static bool was_seen(const struct json_reader *r, const char *field)
{
	for (uint32_t i = 0; i < r->n_seen; i++)
		if (strcmp(r->seen[i], field) == 0)
			return true;
	return false;
}

// Notes that the field is known; NULL when it is absent or something failed before.
static json_t *take(struct json_reader *r, const char *field, bool is_required)
{
	if (r->err->code != 0)
		return NULL;
	json_t *value = json_object_get(r->object, field);
	if (!json_is_null(value) || !was_seen(r, field)) {
		CHECK(r->n_seen < JSON_FIELDS_MAX);
		r->seen[r->n_seen++] = field;
	}
	value = json_is_null(value) ? NULL : value;
	if (value == NULL && is_required) {
		const char *other = find_like(r, field);
		if (json_object_get(r->object, field) != NULL)
			json_reader_fail(r, field, "is required, got null");
		else if (other != NULL)
			json_reader_fail(r, field, "is missing; found \"%.60s\" instead", other);
		else
			json_reader_fail(r, field, "is missing");
	}
	return value;
}

json_t *json_reader_value(struct json_reader *r, const char *field, bool is_required)
{
	return take(r, field, is_required);
}

bool json_reader_has(struct json_reader *r, const char *field)
{
	const json_t *value = json_object_get(r->object, field);
	if (json_is_null(value)) // the caller may not ask for it again, and it is not an unknown field
		value = take(r, field, false);
	return r->err->code == 0 && value != NULL;
}

void json_reader_skip_retired(struct json_reader *r, enum retired_place place)
{
#define SKIP(where, key)             \
	if (place == RETIRED_IN_##where) \
		take(r, key, false);
	RETIRED_KEYS(SKIP)
#undef SKIP
}

static void read_string(struct json_reader *r, const char *field, bool is_required, char *buf, size_t size)
{
	char got[JSON_DESCRIPTION_BYTES];
	json_t *value = take(r, field, is_required);
	if (value == NULL)
		return;
	if (!json_is_string(value))
		fail_type(r, field, "a string", value,
		          json_is_number(value) || json_is_boolean(value) ? "; put it in quotes" : "");
	else if (strlen(json_string_value(value)) != json_string_length(value) ||
	         !text_copy(buf, size, json_string_value(value)))
		json_reader_fail(r, field, "must be at most %zu characters, got %s", size - 1,
		                 is_secret(field) ? "more" : json_describe(value, got));
}

void json_reader_string(struct json_reader *r, const char *field, char *buf, size_t size)
{
	read_string(r, field, true, buf, size);
}

void json_reader_string_or(struct json_reader *r, const char *field, char *buf, size_t size)
{
	read_string(r, field, false, buf, size);
}

// YAML's floats arrive as strings, because 1e5 and 1.0 are valid names too.
static bool read_whole(const json_t *value, json_int_t *ret_n)
{
	const double real = json_real_value(value);
	uint64_t n;
	*ret_n = json_integer_value(value);
	if (json_is_string(value) && quantity_parse(json_string_value(value), UNIT_PLAIN, 0, INT64_MAX, &n, NULL) == 0) {
		*ret_n = (json_int_t)n;
		return true;
	}
	if (!json_is_real(value) || real < -EXACT_MAX || real > EXACT_MAX)
		return json_is_integer(value);
	*ret_n = (json_int_t)real;
	return (double)*ret_n == real;
}

bool json_is_zero(const json_t *value)
{
	const char *text = json_string_value(value);
	json_int_t n;
	if (text != NULL && text[0] == '0' && strpbrk(text, "123456789") == NULL) // also "0s"
		return true;
	return read_whole(value, &n) && n == 0;
}

// Why this string is not taken as a number, though it may look like one. NULL: nothing speaks against it.
static const char *check_number_text(const json_t *value, enum unit unit)
{
	const char *text = json_string_value(value);
	uint64_t n;
	if (text == NULL)
		return NULL;
	if (strlen(text) != json_string_length(value))
		return "";
	if (!text_parse_u64(text, 0, INT64_MAX, &n))
		return NULL;
	if (text[0] == '0' && text[1] != '\0') // octal in YAML 1.1
		return "; remove the leading zero";
	return unit == UNIT_PLAIN ? "; remove the quotes" : NULL;
}

static void read_u64(struct json_reader *r, const char *field, bool is_required, uint64_t min, uint64_t max,
                     uint64_t *ret_value)
{
	json_t *value = take(r, field, is_required);
	if (value == NULL)
		return;
	const enum unit unit = quantity_unit_of(field);
	const char *hint = check_number_text(value, unit);
	json_int_t n;
	if (json_is_string(value) && hint == NULL && unit != UNIT_PLAIN) {
		struct error why;
		if (quantity_parse(json_string_value(value), unit, min, max, ret_value, &why) != 0)
			json_reader_fail(r, field, "%s", why.text);
	} else if (hint != NULL || !read_whole(value, &n)) {
		char wanted[80];
		(void)text_format(wanted, sizeof wanted, "a whole number from %llu to %llu", (unsigned long long)min,
		                  (unsigned long long)max);
		fail_type(r, field, wanted, value, hint != NULL ? hint : "");
	} else if (n < 0 || (uint64_t)n < min || (uint64_t)n > max) {
		json_reader_fail(r, field, "must be %llu to %llu, got %lld", (unsigned long long)min, (unsigned long long)max,
		                 (long long)n);
	} else {
		*ret_value = (uint64_t)n;
	}
}

void json_reader_u64(struct json_reader *r, const char *field, uint64_t min, uint64_t max, uint64_t *ret_value)
{
	read_u64(r, field, true, min, max, ret_value);
}

void json_reader_u64_or(struct json_reader *r, const char *field, uint64_t min, uint64_t max, uint64_t *ret_value)
{
	read_u64(r, field, false, min, max, ret_value);
}

void json_reader_bool_or(struct json_reader *r, const char *field, bool *ret_value)
{
	json_t *value = take(r, field, false);
	if (value == NULL)
		return;
	if (!json_is_boolean(value))
		fail_type(r, field, "true or false", value, "");
	else
		*ret_value = json_is_true(value);
}

json_t *json_reader_array(struct json_reader *r, const char *field, bool is_required)
{
	json_t *value = take(r, field, is_required);
	if (value != NULL && !json_is_array(value)) {
		fail_type(r, field, "a list ([...])", value, "");
		return NULL;
	}
	return value;
}

json_t *json_reader_object(struct json_reader *r, const char *field, bool is_required)
{
	json_t *value = take(r, field, is_required);
	if (value != NULL && !json_is_object(value)) {
		fail_type(r, field, "an object ({...})", value, "");
		return NULL;
	}
	return value;
}

const char *json_reader_element(struct json_reader *r, const char *field, const json_t *list, size_t index)
{
	char name[JSON_PATH_BYTES];
	const json_t *element = json_array_get(list, index);
	if (!json_is_string(element)) {
		(void)text_format(name, sizeof name, "%s[%zu]", field, index);
		fail_type(r, name, "a string", element, "");
	}
	return json_string_value(element);
}

const char *json_reader_path(const struct json_reader *r, const char *field, int index, char *buf)
{
	if (index < 0)
		(void)text_format(buf, JSON_PATH_BYTES, "%s%s.", r->path, field);
	else
		(void)text_format(buf, JSON_PATH_BYTES, "%s%s[%d].", r->path, field, index);
	return buf;
}

static void fail_unknown(struct json_reader *r, const char *field)
{
	for (uint32_t i = 0; i < r->n_seen; i++) {
		if (text_is_like(field, r->seen[i]) || is_disguised(field, r->seen[i])) {
			error_set(r->err, ERR_INVALID, "%s%.60s: unknown field; did you mean \"%s\"?", r->path, field, r->seen[i]);
			return;
		}
	}
	error_set(r->err, ERR_INVALID, "%s%.60s: unknown field", r->path, field);
}

int json_reader_finish(struct json_reader *r)
{
	const char *field;
	json_t *value;
	if (r->err->code == 0) {
		json_object_foreach(r->object, field, value)
		{
			if (!was_seen(r, field)) {
				fail_unknown(r, field);
				break;
			}
		}
	}
	return r->err->code;
}
