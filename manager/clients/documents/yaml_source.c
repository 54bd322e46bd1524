#include "manager/clients/documents/yaml_source.h"

#include <endian.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/bytes.h"
#include "common/io/json/json_text.h"

// Between brackets libyaml takes no plain value that begins or ends with a colon, as ::/0 and 2001:db8:: do. It gets a noncharacter of Unicode in the
// place of such a colon, so columns stay as they are.
#define MASK "\xef\xb7\x90"
#define MASK_BYTES (sizeof MASK - 1)
#define EVENT_BYTES_MAX (4u << 20)
#define EXCERPT_BYTES 60
#define DIRECTIVES_MAX 16
#define DIRECTIVE_BYTES 256
#define DEFAULT_DIRECTIVES 2 // libyaml adds "!" and "!!" to those of a document

// libyaml takes the encoding from the first three bytes.
static bool is_utf16(const struct yaml_source *s)
{
	return s->parser.encoding == YAML_UTF16LE_ENCODING || s->parser.encoding == YAML_UTF16BE_ENCODING;
}

static bool is_masked(const struct yaml_source *in, size_t i)
{
	const char *c = in->text + i;
	if (i == 0 || i + 1 == in->n || c[0] != ':' || c[-1] == '\0' || c[1] == '\0')
		return false;
	return (c[1] == ':' && strchr(" \t\n[{,", c[-1]) != nullptr) || (c[-1] == ':' && strchr(",]}", c[1]) != nullptr);
}

static void unmask(char *text)
{
	for (const char *from = text; *from != '\0'; from++, text++) {
		if (strncmp(from, MASK, MASK_BYTES) == 0) {
			*text = ':';
			from += MASK_BYTES - 1;
		} else {
			*text = *from;
		}
	}
	*text = '\0';
}

static bool has_at(const char *text, size_t n, size_t i, const char *word)
{
	return n - i >= strlen(word) && memcmp(text + i, word, strlen(word)) == 0;
}

// libyaml compares each %TAG directive with all before it, and has no event until it has read them all.
static bool has_too_many_directives(const struct yaml_source *s)
{
	return s->parser.tag_directives.top - s->parser.tag_directives.start > DIRECTIVES_MAX + DEFAULT_DIRECTIVES;
}

// libyaml asks for kilobytes at a time. It gets single bytes until it knows the encoding, since only UTF-8 is masked.
static int read_input(void *data, unsigned char *buffer, size_t room, size_t *ret_n)
{
	struct yaml_source *s = data;
	const size_t n = s->parser.encoding == YAML_ANY_ENCODING && s->at < s->n ? s->at + 1 : s->n;
	unsigned char *end = buffer;
	size_t i = s->at;
	for (; i < n && (size_t)(end - buffer) + MASK_BYTES <= room; i++) {
		if (s->text[i] == ':' && !is_utf16(s) && is_masked(s, i))
			end = mempcpy(end, MASK, MASK_BYTES);
		else
			*end++ = (unsigned char)s->text[i];
	}
	s->at = i;
	*ret_n = (size_t)(end - buffer);
	return !has_too_many_directives(s) && i - s->event_at <= EVENT_BYTES_MAX &&
	       i - s->document_at <= DOCUMENT_BYTES_MAX;
}

int yaml_source_init(struct yaml_source *s, const char *text, size_t n, struct error *err)
{
	*s = (struct yaml_source){ .text = text, .n = n };
	if (!yaml_parser_initialize(&s->parser))
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	yaml_parser_set_input(&s->parser, read_input, s);
	return 0;
}

void yaml_source_fini(struct yaml_source *s)
{
	yaml_parser_delete(&s->parser);
}

void yaml_source_end_document(struct yaml_source *s, yaml_mark_t mark)
{
	s->document_at = s->at;
	s->document_mark = mark;
}

static int refuse_directives(yaml_mark_t mark, struct error *err)
{
	return error_set(err, ERR_LIMIT, "line %zu: a document has at most %d %%TAG directives of %d bytes each",
	                 mark.line + 1, DIRECTIVES_MAX, DIRECTIVE_BYTES);
}

// libyaml copies the prefix of a directive into each tag.
static int check_directives(const yaml_event_t *document, struct error *err)
{
	const yaml_tag_directive_t *first = document->data.document_start.tag_directives.start;
	for (const yaml_tag_directive_t *d = first; d != document->data.document_start.tag_directives.end; d++) {
		const size_t n = strlen("%TAG  ") + strlen((const char *)d->handle) + strlen((const char *)d->prefix);
		if (d - first == DIRECTIVES_MAX || n > DIRECTIVE_BYTES)
			return refuse_directives(document->start_mark, err);
	}
	return 0;
}

// libyaml decodes ahead of its parser, and knows only where the bad character begins in the bytes that it got.
static int explain_bytes(const struct yaml_source *s, struct error *err)
{
	if (s->at - s->event_at > EVENT_BYTES_MAX)
		return error_set(err, ERR_LIMIT, "line %zu: a value or comment is longer than 4 MiB", s->parser.mark.line + 1);
	if (s->at - s->document_at > DOCUMENT_BYTES_MAX)
		return error_set(err, ERR_LIMIT, "line %zu, column %zu: " DOCUMENT_TOO_MANY_BYTES, s->document_mark.line + 1,
		                 s->document_mark.column + 1);
	if (has_too_many_directives(s))
		return refuse_directives(s->parser.mark, err);
	if (is_utf16(s))
		return error_set(err, ERR_INVALID, "%s; save the file as UTF-8", s->parser.problem);
	size_t i = 0;
	for (size_t n_given = 0; i + 1 < s->n && n_given < s->parser.offset; i++)
		n_given += is_masked(s, i) ? MASK_BYTES : 1;
	error_set(err, ERR_INVALID, "%s, got the byte \\x%02x; save the file as UTF-8", s->parser.problem,
	          (unsigned char)s->text[i]);
	return json_text_locate(s->text, i + 1, err);
}

static int explain_syntax(const struct yaml_source *s, struct error *err)
{
	const char *problem = s->parser.problem;
	const yaml_mark_t mark = s->parser.problem_mark;
	if (is_utf16(s))
		return error_set(err, ERR_INVALID,
		                 "line %zu, column %zu: %s; if that line is right, save the file as UTF-8 instead of UTF-16",
		                 mark.line + 1, mark.column + 1, problem);
	size_t start = 0;
	for (size_t line = 0; start < s->n && line < mark.line; start++)
		line += s->text[start] == '\n';
	if (mark.column > EXCERPT_BYTES && mark.column <= s->n - start)
		start += mark.column - EXCERPT_BYTES / 2;
	const char *near = s->text + start;
	size_t n = 0;
	while (n < EXCERPT_BYTES && start + n < s->n && near[n] != '\n' && near[n] != '\r')
		n++;
	const char *hint = "";
	if (strstr(problem, "mapping values are not allowed") != nullptr)
		hint = " (check the indentation; a value that ends with a colon needs quotes)";
	else if (strstr(problem, "expected ','") != nullptr && memmem(s->text, s->n, ":: ", 3) != nullptr)
		hint = " (a value that ends with a colon needs quotes)";
	else if (strstr(problem, "cannot start any token") != nullptr && memchr(near, '\t', n) != nullptr)
		hint = " (YAML is indented by spaces, not tabs)";
	return error_set(err, ERR_INVALID, "line %zu, column %zu: %s%s%s%.*s%s", mark.line + 1, mark.column + 1, problem,
	                 hint, n > 0 ? " near '" : "", (int)n, n > 0 ? near : "", n > 0 ? "'" : "");
}

int yaml_source_next(struct yaml_source *s, yaml_event_t *ret_event, struct error *err)
{
	s->event_at = s->at;
	if (!yaml_parser_parse(&s->parser, ret_event)) {
		if (s->parser.error == YAML_MEMORY_ERROR)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		return s->parser.error == YAML_READER_ERROR ? explain_bytes(s, err) : explain_syntax(s, err);
	}
	if (ret_event->type == YAML_DOCUMENT_START_EVENT && check_directives(ret_event, err) != 0) {
		yaml_event_delete(ret_event);
		return ERR_LIMIT;
	}
	char *text = ret_event->type == YAML_SCALAR_EVENT ? (char *)ret_event->data.scalar.value : nullptr;
	if (text != nullptr && strchr(text, MASK[0]) != nullptr && strlen(text) == ret_event->data.scalar.length) {
		unmask(text);
		ret_event->data.scalar.length = strlen(text);
	}
	return 0;
}

static int check_utf16_breaks(const struct yaml_source *s, struct error *err)
{
	const bool is_big_endian = s->parser.encoding == YAML_UTF16BE_ENCODING;
	uint16_t before = 0;
	for (size_t i = 0; i + 1 < s->n; i += 2) {
		const uint16_t unit = is_big_endian ? be16toh(load16(s->text + i)) : le16toh(load16(s->text + i));
		const bool follows_break = before == '\r' || before == 0x85 || before == 0x2028 || before == 0x2029;
		if (follows_break && unit != '\n' && unit != '\r')
			return error_set(err, ERR_INVALID, "invisible line break U+%04X; save the file as UTF-8 to find its line",
			                 before);
		before = unit;
	}
	return 0;
}

// A lone carriage return is visible in a file that has no line feeds.
static int check_utf8_breaks(const char *text, size_t n, struct error *err)
{
	static const struct {
		const char *bytes;
		const char *name;
	} breaks[] = {
		{ "\xc2\x85", "U+0085" }, { "\xe2\x80\xa8", "U+2028" }, { "\xe2\x80\xa9", "U+2029" }, { "\r", "U+000D" }
	};
	const size_t n_breaks = countof(breaks) - (memchr(text, '\n', n) == nullptr);
	for (size_t k = 0; k < n_breaks; k++) {
		const char *bytes = breaks[k].bytes;
		const size_t last = strlen(bytes) - 1;
		const char *first = memchr(text, bytes[last], n);
		for (size_t i = first != nullptr ? (size_t)(first - text) : n; i + 1 < n; i++) {
			if (text[i] != bytes[last] || text[i + 1] == '\n' || text[i + 1] == '\r' || i < last ||
			    !has_at(text, n, i - last, bytes))
				continue;
			size_t start = i;
			while (start > 0 && text[start - 1] != '\n' && text[start - 1] != '\r')
				start--;
			if (bytes[0] == '\r' && memchr(text + start, '#', i - start) == nullptr)
				continue;
			error_set(err, ERR_INVALID, "invisible line break %s; remove it, or start a new line", breaks[k].name);
			return json_text_locate(text, i + 1, err);
		}
	}
	return 0;
}

// A break directly before a visible one hides nothing.
int yaml_source_check_breaks(const struct yaml_source *s, struct error *err)
{
	return is_utf16(s) ? check_utf16_breaks(s, err) : check_utf8_breaks(s->text, s->n, err);
}
