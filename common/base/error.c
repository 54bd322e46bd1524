#include "common/base/error.h"

#include <stdarg.h>
#include <string.h>

#include "common/base/prose.h"
#include "common/base/reason.h"
#include "common/base/text.h"
#include "common/base/unicode.h"

#define POSITION_BYTES 40

// By the negated code.
static const struct reason_row code_rows[] = {
	{ "ok", ERR_OK, 502, 3, RETRY_NEVER },
	{ "invalid", ERR_INVALID, 422, 1, RETRY_NEVER },
	{ "not-found", ERR_NOT_FOUND, 404, 1, RETRY_NEVER },
	{ "conflict", ERR_CONFLICT, 409, 1, RETRY_NEVER },
	{ "limit", ERR_LIMIT, 409, 1, RETRY_NEVER },
	{ "no-memory", ERR_NO_MEMORY, 503, 3, RETRY_NEVER },
	{ "truncated", ERR_TRUNCATED, 502, 3, RETRY_NEVER },
	{ "malformed", ERR_MALFORMED, 502, 3, RETRY_NEVER },
	{ "io", ERR_IO, 502, 3, RETRY_NEVER },
	{ "not-leader", ERR_NOT_LEADER, 503, 3, RETRY_LATER },
	{ "timeout", ERR_TIMEOUT, 504, 3, RETRY_LATER },
	{ "unavailable", ERR_UNAVAILABLE, 503, 3, RETRY_LATER },
	{ "version", ERR_VERSION, 409, 1, RETRY_NEVER },
	{ "denied", ERR_DENIED, 403, 1, RETRY_NEVER },
	{ "unauthenticated", ERR_UNAUTHENTICATED, 401, 1, RETRY_NEVER },
};
_Static_assert(sizeof code_rows / sizeof *code_rows == 1 - ERR_UNAUTHENTICATED, "each code has a row");

#define X(name, ...) [REASON_##name] = { __VA_ARGS__ },
static const struct reason_row reason_rows[N_REASONS] = { REASONS(X) };
#undef X

#define X(name, ...) { __VA_ARGS__ },
static const char *const option_words[N_ERROR_OPTIONS][2] = { { "", "" }, ERROR_OPTIONS(X) };
#undef X

static const struct reason_row *row_of_code(enum error_code code)
{
	static const struct reason_row unknown = { "unknown", ERR_OK, 502, 3, RETRY_NEVER };
	return code <= 0 && code >= ERR_UNAUTHENTICATED ? &code_rows[-code] : &unknown;
}

const char *error_code_name(enum error_code code)
{
	return row_of_code(code)->word;
}

enum reason error_reason(const struct error *err)
{
	const enum error_code code = reason_rows[err->reason].code;
	return err->code != ERR_OK && (code == ERR_OK || code == err->code) ? err->reason : REASON_NONE;
}

const struct reason_row *error_row(const struct error *err)
{
	const enum reason reason = error_reason(err);
	return reason != REASON_NONE ? &reason_rows[reason] : row_of_code(err->code);
}

enum reason reason_parse(const char *word)
{
	enum reason reason = N_REASONS - 1;
	while (reason > REASON_NONE && strcmp(reason_rows[reason].word, word) != 0)
		reason--;
	return reason;
}

const char *error_option_word(enum error_option option)
{
	return option_words[option][0];
}

enum error_option error_option_parse(const char *word)
{
	enum error_option option = N_ERROR_OPTIONS - 1;
	while (option > ERROR_OPTION_NONE && strcmp(error_option_word(option), word) != 0)
		option--;
	return option;
}

// ---- the text: "change 2 of 3: " "field: " "sentence" ----

static const char *format_position(const struct error *err, char buf[POSITION_BYTES])
{
	(void)text_format(buf, POSITION_BYTES, "change %u of %u: ", err->change_idx + 1, err->n_changes);
	return buf;
}

static size_t measure_position(const struct error *err)
{
	char position[POSITION_BYTES];
	if (err->n_changes == 0)
		return 0;
	const size_t n = strlen(format_position(err, position));
	return strncmp(err->text, position, n) == 0 ? n : 0;
}

// An address or "VIP 203.0.113.1" before the colon is no path.
static size_t measure_field(const char *text)
{
	const size_t n = strcspn(text, " :");
	const bool is_letter = (text[0] >= 'a' && text[0] <= 'z') || (text[0] >= 'A' && text[0] <= 'Z');
	return (is_letter || text[0] == '[') && strncmp(text + n, ": ", 2) == 0 ? n : 0;
}

// Replaces n bytes of the text. The new ones are escaped, since they may quote what a user wrote.
static int splice(struct error *err, size_t at, size_t n, const char *insert)
{
	char raw[ERROR_TEXT_BYTES] = "";
	prose_append(raw, sizeof raw, "%.*s%s%s", (int)at, err->text, insert, err->text + at + n);
	unicode_escape(raw, err->text, sizeof err->text);
	const char *field = err->text + measure_position(err);
	(void)text_format(err->field, sizeof err->field, "%.*s", (int)measure_field(field), field);
	return err->code;
}

static __attribute__((format(printf, 2, 0))) void prepend(struct error *err, const char *format, va_list args)
{
	char head[ERROR_TEXT_BYTES];
	prose_vformat(head, sizeof head, format, args);
	splice(err, 0, 0, head);
}

// The arguments may point into the old error, so the new one is made beside it.
static __attribute__((format(printf, 3, 0))) int replace(struct error *err, struct error *fresh, const char *format,
                                                         va_list args)
{
	prepend(fresh, format, args);
	if (err != NULL)
		*err = *fresh;
	return fresh->code;
}

int error_set(struct error *err, enum error_code code, const char *format, ...)
{
	va_list args;
	if (err == NULL)
		return code;
	va_start(args, format);
	replace(err, &(struct error){ .code = code }, format, args);
	va_end(args);
	return code;
}

int error_because(struct error *err, enum reason reason, const char *format, ...)
{
	va_list args;
	const enum error_code code = reason_rows[reason].code != ERR_OK ? reason_rows[reason].code : ERR_INVALID;
	va_start(args, format);
	replace(err, &(struct error){ .code = code, .reason = (uint8_t)reason }, format, args);
	va_end(args);
	return code;
}

int error_advise(struct error *err, enum error_code code, enum error_option option, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	replace(err, &(struct error){ .code = code, .option = (uint8_t)option }, format, args);
	va_end(args);
	return code;
}

int error_copy(struct error *err, const struct error *from)
{
	if (err != NULL)
		*err = *from;
	return from->code;
}

int error_prefix(struct error *err, const char *format, ...)
{
	va_list args;
	if (err == NULL)
		return ERR_INVALID;
	va_start(args, format);
	prepend(err, format, args);
	va_end(args);
	return err->code;
}

int error_set_change(struct error *err, uint32_t idx, uint32_t n)
{
	char position[POSITION_BYTES];
	if (err == NULL)
		return ERR_INVALID;
	const size_t n_old = measure_position(err);
	err->change_idx = n > 1 ? idx : 0;
	err->n_changes = n > 1 ? n : 0;
	return splice(err, 0, n_old, n > 1 ? format_position(err, position) : "");
}

int error_rename_field(struct error *err, const char *name)
{
	const size_t at = measure_position(err);
	const size_t n = measure_field(err->text + at);
	if (n == 0)
		return err->code;
	return splice(err, at, name[0] != '\0' ? n : n + strlen(": "), name);
}

void error_spell_for_http(struct error *err)
{
	const char *option = error_option_word(err->option);
	const char *at = strstr(err->text, option);
	if (err->option != ERROR_OPTION_NONE && at != NULL)
		splice(err, (size_t)(at - err->text), strlen(option), option_words[err->option][1]);
}
