#include "common/io/json/json_text.h"

#include <ctype.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/base/text.h"

#define ENCODING_HINT "; save the file as UTF-8"
#define PATH_BYTES 80
#define SAMPLE_BYTES (256u << 10)

struct cursor {
	const char *text;
	size_t n;
	size_t at;
	document_part_fn take;
	void *user;
	struct error *err;
};

struct size {
	size_t n_values;
	size_t n_bytes;
};

bool json_text_is_bundle_list(const char *key)
{
	return strcmp(key, "vips") == 0 || strcmp(key, "groups") == 0 || strcmp(key, "networks") == 0;
}

bool json_text_is_bundle_key(const char *key)
{
	return json_text_is_bundle_list(key) || strcmp(key, "settings") == 0;
}

// Counts as jansson does: the column is that of the last character read, and 0 behind a line feed.
int json_text_locate(const char *text, size_t n_read, struct error *err)
{
	size_t line = 1;
	size_t column = 0;
	for (size_t i = 0; i < n_read; i++) {
		line += text[i] == '\n';
		column = text[i] == '\n' ? 0 : column + ((text[i] & 0xc0) != 0x80);
	}
	return error_prefix(err, "line %zu, column %zu: ", line, column);
}

// Skips white space, and returns the next byte; 0 at the end.
static char peek_byte(struct cursor *c)
{
	size_t i = c->at;
	while (i < c->n && (c->text[i] == ' ' || c->text[i] == '\n' || c->text[i] == '\r' || c->text[i] == '\t'))
		i++;
	c->at = i;
	return (char)(i < c->n ? c->text[i] : 0);
}

static bool consume_word(struct cursor *c, const char *word)
{
	const size_t n = strlen(word);
	if (peek_byte(c) != word[0] || c->n - c->at < n || memcmp(c->text + c->at, word, n) != 0)
		return false;
	c->at += n;
	return true;
}

static int fail_at(const struct cursor *c, size_t offset, enum error_code code, const char *what)
{
	const bool is_binary = code == ERR_INVALID && memchr(c->text, '\0', c->n) != nullptr;
	error_set(c->err, code, "%s%s", what, is_binary ? ENCODING_HINT : "");
	(void)json_text_locate(c->text, offset < c->n ? offset + 1 : c->n, c->err);
	return code;
}

static int fail_expected(const struct cursor *c, const char *wanted)
{
	char what[128];
	size_t n = 0;
	while (n < 20 && c->at + n < c->n && strchr(" \r\n", c->text[c->at + n]) == nullptr)
		n++;
	if (n > 0)
		text_format(what, sizeof what, "expected %s, got '%.*s'", wanted, (int)n, c->text + c->at);
	else
		text_format(what, sizeof what, "expected %s, got %s", wanted,
		            c->at < c->n ? "a zero byte" : "the end of the file");
	return fail_at(c, c->at, ERR_INVALID, what);
}

static int fail_syntax(const struct cursor *c, size_t offset, const json_error_t *problem)
{
	char what[ERROR_TEXT_BYTES];
	size_t i = offset;
	while (i > 0 && isspace((unsigned char)c->text[i - 1]))
		i--;
	const bool has_comma =
		i > 0 && c->text[i - 1] == ',' && offset < c->n && (c->text[offset] == ']' || c->text[offset] == '}');
	const char *hint = "";
	if (json_error_code(problem) == json_error_invalid_utf8 && memchr(c->text, '\0', c->n) == nullptr)
		hint = ENCODING_HINT;
	else if (has_comma)
		hint = "; remove the comma before it";
	text_format(what, sizeof what, "%s%s", problem->text, hint);
	return fail_at(c, offset, ERR_INVALID, what);
}

static int no_memory(const struct cursor *c)
{
	return error_set(c->err, ERR_NO_MEMORY, "out of memory");
}

// Adds the size of the value at the start of the text to *size, and stops past a limit. It follows only brackets and
// strings, since jansson checks the syntax.
static void measure_value(const char *text, size_t n, struct size *size)
{
	const size_t end = n <= DOCUMENT_BYTES_MAX ? n : DOCUMENT_BYTES_MAX + 1;
	size_t n_values = size->n_values + 1;
	size_t depth = 0;
	size_t i = 0;
	for (bool is_over = false; !is_over && i < end && n_values <= DOCUMENT_VALUES_MAX; i++) {
		if (text[i] == '"') {
			for (i++; i < end && text[i] != '"'; i++)
				i += text[i] == '\\';
			is_over = depth == 0;
		} else if (text[i] == '{' || text[i] == '[') {
			depth++;
			n_values++;
		} else if (text[i] == '}' || text[i] == ']') {
			is_over = depth-- <= 1;
		} else if (text[i] == ',') {
			is_over = depth == 0;
			n_values++;
		}
	}
	*size = (struct size){ n_values, size->n_bytes + i };
}

// Parses the value at the cursor. A missing quote or bracket makes a document look endless. So the start of an
// oversized document is parsed too, and a syntax error there is reported instead of the size.
static int parse_value(struct cursor *c, struct size *size, json_t **ret_value)
{
	json_error_t where;
	(void)peek_byte(c);
	const size_t n_left = c->n - c->at;
	measure_value(c->text + c->at, n_left, size);
	const bool fits = size->n_values <= DOCUMENT_VALUES_MAX && size->n_bytes <= DOCUMENT_BYTES_MAX;
	json_auto_t *value = json_loadb(c->text + c->at, fits || n_left < SAMPLE_BYTES ? n_left : SAMPLE_BYTES,
	                                JSON_REJECT_DUPLICATES | JSON_DISABLE_EOF_CHECK | JSON_DECODE_ANY, &where);
	const size_t n_read = (size_t)where.position;
	if (value == nullptr && (where.line < 0 || json_error_code(&where) == json_error_out_of_memory))
		return no_memory(c);
	if (value == nullptr && (fits || n_read < SAMPLE_BYTES / 2))
		return fail_syntax(c, c->at + n_read - (n_read > 0), &where);
	if (!fits)
		return fail_at(c, c->at, ERR_LIMIT,
		               size->n_values > DOCUMENT_VALUES_MAX ? DOCUMENT_TOO_MANY_VALUES : DOCUMENT_TOO_MANY_BYTES);
	c->at += n_read;
	*ret_value = TAKE(value);
	return 0;
}

static int check_start(struct cursor *c)
{
	return peek_byte(c) == '{' || peek_byte(c) == '[' ? 0 : fail_expected(c, "a JSON object or list");
}

int json_text_parse(const char *text, size_t n, json_t **ret_root, struct error *err)
{
	struct cursor c = { .text = text, .n = n, .err = err };
	json_auto_t *root = nullptr;
	TRY(check_start(&c));
	TRY(parse_value(&c, &(struct size){}, &root));
	(void)peek_byte(&c);
	if (c.at < n)
		return fail_expected(&c, "the end of the file");
	*ret_root = TAKE(root);
	return 0;
}

// ---- streams ----

enum place { IN_STREAM, IN_LIST, IN_BUNDLE };

static int split_value(struct cursor *c, const char *name, enum place place);

// The cursor is behind the opening bracket.
static int split_list(struct cursor *c, const char *name, enum place place)
{
	char element[PATH_BYTES];
	for (size_t i = 0; !consume_word(c, "]"); i++) {
		if (i > 0 && !consume_word(c, ","))
			return fail_expected(c, "',' or ']'");
		text_format(element, sizeof element, "%s[%zu]", name, i);
		TRY(split_value(c, element, place));
	}
	return 0;
}

static int split_member(struct cursor *c, const char *path, const char *key, struct size *size, json_t *bundle)
{
	char text[PATH_BYTES];
	if (json_object_get(bundle, key) != nullptr) {
		text_format(text, sizeof text, "duplicate object key \"%.40s\"", key);
		return fail_at(c, c->at - 1, ERR_INVALID, text);
	}
	if (!consume_word(c, ":"))
		return fail_expected(c, "':'");
	json_t *value = nullptr;
	if (json_text_is_bundle_list(key) && consume_word(c, "[")) {
		text_format(text, sizeof text, "%s%s", path, key);
		TRY(split_list(c, text, IN_BUNDLE));
		value = json_array();
	} else {
		TRY(parse_value(c, size, &value));
	}
	return json_object_set_new(bundle, key, value) == 0 ? 0 : no_memory(c);
}

// The cursor is behind the opening brace.
static int split_bundle(struct cursor *c, const char *path, json_t *bundle)
{
	struct size size = {};
	do {
		json_auto_t *key = nullptr;
		if (peek_byte(c) != '"')
			return fail_expected(c, "a key in quotes");
		TRY(parse_value(c, &size, &key));
		TRY(split_member(c, path, json_string_value(key), &size, bundle));
	} while (consume_word(c, ","));
	return consume_word(c, "}") ? 0 : fail_expected(c, "',' or '}'");
}

static bool is_at_bundle(struct cursor c)
{
	return consume_word(&c, "{") &&
	       (consume_word(&c, "\"vips\"") || consume_word(&c, "\"groups\"") || consume_word(&c, "\"settings\""));
}

// Stray text behind a document usually means a misplaced brace, which explains more than the document's missing fields.
static int check_next(struct cursor *c)
{
	const char next = peek_byte(c);
	return c->at == c->n || next == '{' || next == '[' ? 0
	                                                   : fail_expected(c, "another document or the end of the file");
}

static int split_value(struct cursor *c, const char *name, enum place place)
{
	char path[PATH_BYTES];
	json_auto_t *root = nullptr;
	text_format(path, sizeof path, "%s%s", name, name[0] != '\0' ? "." : "");
	if (place == IN_STREAM && consume_word(c, "[")) {
		root = json_array();
		TRY(split_list(c, name, IN_LIST));
	} else if (place != IN_BUNDLE && is_at_bundle(*c) && consume_word(c, "{")) {
		root = json_object();
		TRY(split_bundle(c, path, root));
	} else {
		TRY(parse_value(c, &(struct size){}, &root));
	}
	if (place == IN_STREAM)
		TRY(check_next(c));
	if (root == nullptr)
		return no_memory(c);
	return c->take(&(struct document_part){ root, path, place == IN_BUNDLE }, c->user, c->err);
}

int json_text_split(const char *text, size_t n, document_part_fn take, void *user, struct error *err)
{
	struct cursor c = { .text = text, .n = n, .take = take, .user = user, .err = err };
	char name[PATH_BYTES] = "";
	TRY(check_start(&c));
	for (size_t i = 1; c.at < n; i++) {
		TRY(split_value(&c, name, IN_STREAM));
		text_format(name, sizeof name, "[%zu]", i);
	}
	return 0;
}
