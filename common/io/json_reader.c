#include "common/io/json_reader.h"

#include <stdarg.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/input_file.h"

int json_read_text(const char *text, size_t n, json_t **ret_root, struct error *err)
{
	json_error_t where;
	json_t *root = json_loadb(text, n, JSON_REJECT_DUPLICATES, &where);
	if (root == NULL && (where.line < 0 || json_error_code(&where) == json_error_out_of_memory))
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (root == NULL)
		return error_set(err, ERR_INVALID, "line %d, column %d: %s", where.line, where.column, where.text);
	*ret_root = root;
	return 0;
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

void json_reader_init(struct json_reader *r, json_t *object, const char *path, struct error *err)
{
	*r = (struct json_reader){ .object = object, .err = err };
	(void)text_format(r->path, sizeof r->path, "%s", path);
	if (err->code == 0 && !json_is_object(object)) {
		size_t n = strlen(path);
		if (n == 0)
			error_set(err, ERR_INVALID, "must be a JSON object ({...})");
		else
			error_set(err, ERR_INVALID, "%.*s: must be an object ({...})", (int)(n - 1), path);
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

// A field that is there, and may be a typing error of this one; or NULL.
static const char *find_like(const struct json_reader *r, const char *wanted)
{
	const char *field;
	json_t *value;
	json_object_foreach(r->object, field, value)
	{
		if (text_is_like(field, wanted))
			return field;
	}
	return NULL;
}

// Notes that the field is known; NULL when it is absent or something failed before.
static json_t *take(struct json_reader *r, const char *field, bool is_required)
{
	if (r->err->code != 0)
		return NULL;
	CHECK(r->n_seen < JSON_FIELDS_MAX);
	r->seen[r->n_seen++] = field;
	json_t *value = json_object_get(r->object, field);
	if (value == NULL && is_required) {
		const char *other = find_like(r, field);
		if (other != NULL)
			json_reader_fail(r, field, "is missing; there is \"%s\"", other);
		else
			json_reader_fail(r, field, "is missing");
	}
	return value;
}

bool json_reader_has(struct json_reader *r, const char *field)
{
	return r->err->code == 0 && json_object_get(r->object, field) != NULL;
}

static void read_string(struct json_reader *r, const char *field, bool is_required, char *buf, size_t size)
{
	json_t *value = take(r, field, is_required);
	if (value == NULL)
		return;
	if (!json_is_string(value))
		json_reader_fail(r, field, "must be a string");
	else if (strlen(json_string_value(value)) != json_string_length(value) ||
	         !text_copy(buf, size, json_string_value(value)))
		json_reader_fail(r, field, "must be at most %zu characters", size - 1);
}

void json_reader_string(struct json_reader *r, const char *field, char *buf, size_t size)
{
	read_string(r, field, true, buf, size);
}

void json_reader_string_or(struct json_reader *r, const char *field, char *buf, size_t size)
{
	read_string(r, field, false, buf, size);
}

static void read_u64(struct json_reader *r, const char *field, bool is_required, uint64_t min, uint64_t max,
                     uint64_t *ret_value)
{
	json_t *value = take(r, field, is_required);
	if (value == NULL)
		return;
	if (!json_is_integer(value)) {
		json_reader_fail(r, field, "must be a whole number from %llu to %llu", (unsigned long long)min,
		                 (unsigned long long)max);
		return;
	}
	json_int_t n = json_integer_value(value);
	if (n < 0 || (uint64_t)n < min || (uint64_t)n > max)
		json_reader_fail(r, field, "must be %llu to %llu, got %lld", (unsigned long long)min, (unsigned long long)max,
		                 (long long)n);
	else
		*ret_value = (uint64_t)n;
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
		json_reader_fail(r, field, "must be true or false");
	else
		*ret_value = json_is_true(value);
}

json_t *json_reader_array(struct json_reader *r, const char *field, bool is_required)
{
	json_t *value = take(r, field, is_required);
	if (value != NULL && !json_is_array(value)) {
		json_reader_fail(r, field, "must be a list ([...])");
		return NULL;
	}
	return value;
}

json_t *json_reader_object(struct json_reader *r, const char *field, bool is_required)
{
	json_t *value = take(r, field, is_required);
	if (value != NULL && !json_is_object(value)) {
		json_reader_fail(r, field, "must be an object ({...})");
		return NULL;
	}
	return value;
}

const char *json_reader_path(const struct json_reader *r, const char *field, int index, char *buf)
{
	if (index < 0)
		(void)text_format(buf, JSON_PATH_BYTES, "%s%s.", r->path, field);
	else
		(void)text_format(buf, JSON_PATH_BYTES, "%s%s[%d].", r->path, field, index);
	return buf;
}

static bool was_seen(const struct json_reader *r, const char *field)
{
	for (uint32_t i = 0; i < r->n_seen; i++)
		if (strcmp(r->seen[i], field) == 0)
			return true;
	return false;
}

static void fail_unknown(struct json_reader *r, const char *field)
{
	for (uint32_t i = 0; i < r->n_seen; i++) {
		if (text_is_like(field, r->seen[i])) {
			error_set(r->err, ERR_INVALID, "%s%s: is not a field that is known here; did you mean \"%s\"?", r->path,
			          field, r->seen[i]);
			return;
		}
	}
	error_set(r->err, ERR_INVALID, "%s%.60s: is not a field that is known here", r->path, field);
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
