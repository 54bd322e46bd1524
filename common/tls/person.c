#include "common/tls/person.h"

#include "common/base/unicode.h"
#include "common/tls/base64.h"

#define COMPACT_MARK "%*"

static_assert(sizeof COMPACT_MARK + (PERSON_NAME_MAX_BYTES + 2) / 3 * 4 <= ACCESS_PERSON_BYTES);

// ---- storing ----

// A run of spaces is encoded, because a name that is cut behind it would look like a shorter one.
static bool percent_encode(const char *name, char stored[ACCESS_PERSON_BYTES])
{
	size_t n = 0;
	for (const char *at = name; *at != '\0'; at++) {
		const bool repeats_space = at > name && at[0] == ' ' && at[-1] == ' ';
		const bool is_plain = *at >= ' ' && *at <= '~' && *at != '%' && !repeats_space;
		if (!text_format(stored + n, ACCESS_PERSON_BYTES - n, is_plain ? "%c" : "%%%02X", (unsigned char)*at))
			return false;
		n += strlen(stored + n);
	}
	return true;
}

bool person_encode(const char *name, char ret_stored[ACCESS_PERSON_BYTES])
{
	ret_stored[0] = '\0';
	if (percent_encode(name, ret_stored))
		return true;
	if (strlen(name) > PERSON_NAME_MAX_BYTES)
		return false;
	memcpy(ret_stored, COMPACT_MARK, sizeof COMPACT_MARK);
	base64_encode(name, ret_stored + strlen(COMPACT_MARK));
	ret_stored[strcspn(ret_stored, "=")] = '\0'; // the stored form has no padding
	return true;
}

// ---- showing ----

// The byte of the %XX at the start of the text. 0: there is none.
static int read_escape(const char *text)
{
	static const char digits[] = "0123456789ABCDEF";
	if (text[0] != '%' || strspn(text + 1, digits) < 2)
		return 0;
	return (int)((strchr(digits, text[1]) - digits) * 16 + (strchr(digits, text[2]) - digits));
}

static bool decode_compact(const char *digits, char name[ACCESS_PERSON_BYTES])
{
	const int n_padding = (int)(4 - strlen(digits) % 4) % 4;
	return text_format(name, ACCESS_PERSON_BYTES, "%s%.*s", digits, n_padding, "==") && base64_decode(name);
}

static void decode(const char *stored, char name[ACCESS_PERSON_BYTES])
{
	const size_t n_mark = strlen(COMPACT_MARK);
	if (strncmp(stored, COMPACT_MARK, n_mark) == 0 && decode_compact(stored + n_mark, name))
		return;
	size_t n = 0;
	for (const char *at = stored; *at != '\0' && n + 1 < ACCESS_PERSON_BYTES; at++) {
		const int byte = read_escape(at);
		name[n++] = (char)(byte != 0 ? byte : *at);
		at += byte != 0 ? 2 : 0;
	}
	name[n] = '\0';
}

static bool is_latin(char c)
{
	return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

// The bytes of the character at `at`. 0: its first byte has to stay encoded.
static size_t measure_shown(const char *name, const char *at)
{
	uint32_t c;
	const size_t n = unicode_read_visible(at, &c);
	const char before = (char)(at > name ? at[-1] : '\0');
	const bool is_greek_or_cyrillic = n > 0 && c >= 0x370 && c < 0x530;
	if (is_greek_or_cyrillic && (is_latin(before) || is_latin(at[n])))
		return 0;
	return c == ' ' && before == ' ' ? 0 : n;
}

const char *person_format(const char *stored, char buf[PERSON_SHOWN_BYTES])
{
	char name[ACCESS_PERSON_BYTES];
	size_t used = 0;
	decode(stored, name);
	buf[0] = '\0';
	for (const char *at = name; *at != '\0'; used += strlen(buf + used)) {
		const size_t n = measure_shown(name, at);
		if (n > 0)
			text_format(buf + used, PERSON_SHOWN_BYTES - used, "%.*s", (int)n, at);
		else
			text_format(buf + used, PERSON_SHOWN_BYTES - used, "%%%02X", (unsigned char)*at);
		at += n > 0 ? n : 1;
	}
	return buf;
}

const char *person_format_author(const char *author, size_t size, char buf[PERSON_SHOWN_BYTES])
{
	char stored[ACCESS_PERSON_BYTES];
	const char *start = strstr(author, " (");
	if (start == nullptr || start[strlen(" (")] == '\0')
		return author;
	start += strlen(" (");
	const bool is_whole = strlen(author) + 1 < size;
	text_format(stored, sizeof stored, "%.*s", (int)strlen(start) - is_whole, start);
	text_format(buf, PERSON_SHOWN_BYTES, "%.*s%s%s", (int)(start - author), author, PERSON_TEXT(stored),
	            is_whole ? ")" : "...");
	return buf;
}
